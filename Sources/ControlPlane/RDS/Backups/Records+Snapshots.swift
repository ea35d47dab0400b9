// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
internal import Foundation

/// A snapshot of a cluster.
package struct SnapshotRecord: StateRecord {
    package static let kind = "clusterSnapshot"
    /// The name prefix reserved for automated snapshots.
    private static let automatedPrefix = "rds:"

    package var id: String
    /// The name in the data plane, which also has snapshots created outside the API. Equals `id` if that was free.
    package var planeID: String
    /// For a copy, its origin and the source snapshot's name; nil for a snapshot taken directly from a cluster.
    package var origin: ClusterOrigin?
    package var source: String?
    /// The cluster's record when the snapshot was requested. The cluster may have been deleted since.
    package var cluster: ClusterRecord
    package var status = ResourceStatus.creating
    /// The point in time that the snapshot captures or, until it is available, the time of the request.
    package var created: Timestamp
    /// Whether it was available when its deletion was requested; nil means false.
    package var wasAvailable: Bool?
    /// As in `ObservedBackups.Snapshot`; nil means false.
    package var isForeign: Bool?
    package var tags: [Tag]

    init(id: String, of cluster: ClusterRecord, created: Timestamp, tags: [Tag]) {
        self.id = id
        planeID = id
        self.cluster = cluster
        self.created = created
        self.tags = tags
    }

    /// A daily automated snapshot. It is only a restorable point in time, so nothing is stored for it.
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

    /// The origin for clusters and copies created from this snapshot.
    var content: ClusterOrigin { isAutomated ? .backups(of: planeID, at: created.date) : .snapshot(planeID) }

    /// Whether `found` was created for this record: it must be of the same cluster and not predate the request. If
    /// the exact time is known, a later snapshot of the same name does not count.
    func isMeant(by found: ObservedBackups.Snapshot) -> Bool {
        let time = Timestamp(found.time)
        let isExact = origin != nil || wasAvailable == true
        return found.cluster == cluster.planeID && (isExact ? time == created : time >= created)
    }

    /// Picks a new random data plane name. Unless this is a copy, also resets the request time to now.
    mutating func takeAnotherName() {
        let words = id.prefix(54).split(separator: "-").joined(separator: "-")
        planeID = "\(words)-\(String(UInt32.random(in: .min ... .max), radix: 16))"
        if origin == nil { created = .now }
    }
}

/// The retained backups of a deleted cluster.
package struct RetainedBackupRecord: StateRecord {
    package static let kind = "retainedBackup"

    /// The cluster's final record.
    package var cluster: ClusterRecord
    /// Whether deletion was requested; nil means false. The backups are then hidden from clients, but the record stays
    /// until the data plane has been told.
    package var isDeleted: Bool?

    package var id: String { cluster.resourceID }

    /// The window that is still restorable, if any. Backups expire as if the cluster still existed.
    var window: RestoreWindow? {
        guard var window = cluster.restorable else { return nil }
        let oldest = Timestamp.now.forExpiry.date.addingTimeInterval(-86400 * Double(cluster.backupRetentionDays))
        window.earliest = max(window.earliest, oldest)
        return window.earliest <= window.latest ? window : nil
    }
}

extension ClusterRecord {
    /// Whether deletion must wait because the backups to be retained do not have all of the cluster's data yet.
    var lacksLastBackup: Bool { keepsBackups == true && hasLastBackup != true }
}

extension ClusterOrigin {
    /// The source cluster or volume; nil for a snapshot.
    var source: String? {
        switch self {
        case .snapshot: nil
        case .backups(let name, _), .clone(let name): name
        }
    }
}

extension DesiredState {
    /// One snapshot per cluster and day, at the start of the backup window, for as long as that time is restorable.
    var automatedSnapshots: [SnapshotRecord] {
        clusters.values.flatMap { cluster -> [SnapshotRecord] in
            guard cluster.status != .deleting, let restorable = cluster.restoreWindow,
                let window = TimeWindow(cluster.backupWindow)
            else { return [] }
            return window.beginnings(from: Timestamp(restorable.earliest), to: Timestamp(restorable.latest))
                .map { SnapshotRecord(automaticallyOf: cluster, at: $0) }
        }
    }

    /// Whether a snapshot or another cluster is being created from this cluster, which must exist until that is done.
    func isInUse(_ cluster: ClusterRecord) -> Bool {
        // A copy of a manual snapshot needs no cluster, and another may have the name by now.
        let isSnapshotted = snapshots.values.contains { snapshot in
            snapshot.status == .creating
                && snapshot.origin.map { $0.source == cluster.planeID } ?? (snapshot.cluster.planeID == cluster.planeID)
        }
        return isSnapshotted || isRestoringBackups(of: cluster.planeID)
    }

    /// Whether a cluster is being restored or cloned from `source`.
    ///
    /// - Parameter source: the data plane's name for the source cluster, or for a deleted cluster's volume
    func isRestoringBackups(of source: String) -> Bool {
        clusters.values.contains { $0.status == .creating && $0.origin?.source == source }
    }

    /// Whether the snapshot is being restored or copied.
    func isInUse(_ snapshot: SnapshotRecord) -> Bool {
        clusters.values.contains { $0.status == .creating && $0.origin == .snapshot(snapshot.planeID) }
            || snapshots.values.contains { $0.status == .creating && $0.origin == .snapshot(snapshot.planeID) }
    }
}
