// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
internal import Foundation

/// A snapshot of a cluster.
package struct SnapshotRecord: StateRecord {
    package static let kind = "clusterSnapshot"
    /// How the names of automated ones begin, and no others.
    private static let automatedPrefix = "rds:"

    package var id: String
    /// Its name in the data plane, where others make snapshots as well: the same if that was free.
    package var planeID: String
    /// What it is a copy of, and the name that this had; nil: it is made of its cluster.
    package var origin: ClusterOrigin?
    package var source: String?
    /// As it was when the snapshot was asked for; it may be gone.
    package var cluster: ClusterRecord
    package var status = ResourceStatus.creating
    /// What it has: the cluster as it was then; until it is there, when it was asked for.
    package var created: Timestamp
    package var tags: [Tag]

    init(id: String, of cluster: ClusterRecord, created: Timestamp, tags: [Tag]) {
        self.id = id
        planeID = id
        self.cluster = cluster
        self.cluster.password = nil
        self.created = created
        self.tags = tags
    }

    /// The automated one of a day: nothing is stored of it, as it is a moment that can be restored.
    init(automaticallyOf cluster: ClusterRecord, at moment: Timestamp) {
        let time = String(moment.iso8601.prefix(16).map { "T:".contains($0) ? "-" : $0 })
        self.init(
            id: "\(Self.automatedPrefix)\(cluster.id)-\(time)", of: cluster, created: moment,
            tags: cluster.copiesTagsToSnapshots ? cluster.tags : [])
        planeID = cluster.planeID
        status = .available
    }

    var isAutomated: Bool { id.hasPrefix(Self.automatedPrefix) }
    var type: String { isAutomated ? "automated" : "manual" }

    /// Where clusters and copies that are made of it have their data from.
    var content: ClusterOrigin { isAutomated ? .backups(of: planeID, at: created.date) : .snapshot(planeID) }

    /// Whether the data plane has made that one for this record: not another cluster's, and none that is older than the request.
    func isMeant(by found: ObservedBackups.Snapshot) -> Bool {
        let time = Timestamp(found.time)
        return found.cluster == cluster.planeID && (origin == nil ? time >= created : time == created)
    }

    /// Takes a name that nobody has, for what the cluster has from now on.
    mutating func takeAnotherName() {
        let words = id.prefix(54).split(separator: "-").joined(separator: "-")
        planeID = "\(words)-\(String(UInt32.random(in: .min ... .max), radix: 16))"
        if origin == nil { created = .now }
    }
}

/// The backups that a deleted cluster has left.
package struct RetainedBackupRecord: StateRecord {
    package static let kind = "retainedBackup"

    /// As it was last.
    package var cluster: ClusterRecord
    /// Whether somebody has deleted them: no client sees them any more, and the record stays until the data plane
    /// knows. Nil: nobody has.
    package var isDeleted: Bool?

    package var id: String { cluster.resourceID }

    /// What can be restored still: moments expire as if the cluster were there. Nil: none.
    var window: RestoreWindow? {
        guard var window = cluster.restorable else { return nil }
        let oldest = Date.now.addingTimeInterval(-86400 * Double(cluster.backupRetentionDays))
        window.earliest = max(window.earliest, oldest)
        return window.earliest <= window.latest ? window : nil
    }
}

extension ClusterRecord {
    /// Whether it cannot go yet: its backups, which are retained, have not got all of it.
    var lacksLastBackup: Bool { keepsBackups == true && hasLastBackup != true }
}

extension ClusterOrigin {
    /// Whose data they are, unless they are a snapshot's.
    var source: String? {
        switch self {
        case .snapshot: nil
        case .backups(let name, _), .clone(let name): name
        }
    }
}

extension DesiredState {
    /// One a day of each cluster, from the beginning of its backup window, as long as that can be restored.
    var automatedSnapshots: [SnapshotRecord] {
        clusters.values.flatMap { cluster -> [SnapshotRecord] in
            guard cluster.status != .deleting, let restorable = cluster.restorable,
                let window = TimeWindow(cluster.backupWindow)
            else { return [] }
            return window.beginnings(from: Timestamp(restorable.earliest), to: Timestamp(restorable.latest))
                .map { SnapshotRecord(automaticallyOf: cluster, at: $0) }
        }
    }

    /// Whether a snapshot or another cluster is being made of a cluster, which has to stay for so long.
    func isInUse(_ cluster: ClusterRecord) -> Bool {
        snapshots.values.contains { $0.status == .creating && $0.cluster.planeID == cluster.planeID }
            || isRestoringBackups(of: cluster.planeID)
    }

    /// Whether a cluster is being made of backups, or of what a cluster has.
    ///
    /// - Parameter source: the data plane's name of the cluster that they are of, or of the volume that it has left
    func isRestoringBackups(of source: String) -> Bool {
        clusters.values.contains { $0.status == .creating && $0.origin?.source == source }
    }

    /// Whether a cluster or a copy is being made of a snapshot.
    func isInUse(_ snapshot: SnapshotRecord) -> Bool {
        clusters.values.contains { $0.status == .creating && $0.origin == .snapshot(snapshot.planeID) }
            || snapshots.values.contains { $0.status == .creating && $0.origin == .snapshot(snapshot.planeID) }
    }
}
