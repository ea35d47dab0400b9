// SPDX-License-Identifier: Apache-2.0

internal import Backup
internal import Foundation
internal import Keyring
internal import ObjectStore
internal import VolumeModel

/// Checks that an object store and a key ring hold everything that restores need. It does not need a region.
package struct BackupCheck {
    /// What `borealis backup verify --json` prints for each volume.
    package struct Volume: Encodable, Sendable {
        package let cluster: String
        package let volume: String
        package let restorePoints: Int
        package let snapshots: [String]
        /// The total size of the layers that were read and are intact.
        package var bytes: UInt64 = 0
        /// What is wrong with each object, by name.
        package var problems: [String: String] = [:]
        package var affectedSnapshots: [String] = []
        /// Whether a restore to the latest time is affected.
        package var isLatestAffected = false
    }

    private static let unknown = "(unknown)"

    private let catalog: BackupCatalog
    private let keys: LocalKeyring

    package init(store: String, keyring: String, environment: [String: String]) throws {
        catalog = BackupCatalog(try openObjectStore(store, environment: environment))
        keys = try LocalKeyring(path: keyring, create: false)
    }

    /// - Parameters:
    ///   - cluster: nil for all
    ///   - staging: an existing directory with room for one layer
    ///   - progress: called with a cluster and the number of bytes read of its volume
    /// - Throws: if there is nothing to check, or the store's catalog cannot be read
    package func run(cluster: String?, staging: String, progress: (String, UInt64) -> Void) throws -> [Volume] {
        // A damaged document must not hide the state of the other backups.
        var unreadable = Volume(cluster: Self.unknown, volume: Self.unknown, restorePoints: 0, snapshots: [])
        let readable = try catalog.snapshots { unreadable.problems[BackupCatalog.name(snapshot: $0)] = "\($1)" }
        let snapshots = Dictionary(grouping: readable, by: \.volume)
        let withPoints = cluster == nil ? try catalog.volumesWithPoints() : []
        let names = Set(try withPoints.union(catalog.volumes()).map { "\($0)" }).union(snapshots.keys)
        var results: [Volume] = []
        for id in names.sorted().compactMap({ VolumeID(text: $0) }) {
            do {
                if let result = try check(id, snapshots["\(id)"] ?? [], ifOf: cluster, staging, progress) {
                    results.append(result)
                }
            } catch let error as ObjectStoreError where error.isDamage { unreadable.problems["\(id)"] = "\(error)" }
        }
        if !unreadable.problems.isEmpty { results.append(unreadable) }
        guard results.contains(where: { $0.restorePoints > 0 || !$0.problems.isEmpty }) else {
            throw RegionError(
                "there are no backups\(cluster.map { " of \($0)" } ?? "") in \(catalog.store.address)",
                remedy: "see `borealis backup list`")
        }
        return results
    }

    /// - Returns: nil if the volume is not `cluster`'s, or has nothing left to check
    private func check(
        _ id: VolumeID, _ snapshots: [Snapshot], ifOf cluster: String?, _ staging: String,
        _ progress: (String, UInt64) -> Void
    ) throws -> Volume? {
        let note = try catalog.note(of: id)
        // Some may have been deleted while earlier volumes were read.
        let own = try snapshots.filter { try catalog.snapshot($0.name) == $0 }
        guard let named = note ?? own.first?.cluster else {
            // Only the lost note could tell whose restore points these are.
            guard cluster == nil, try !catalog.points(of: id).isEmpty else { return nil }
            return try check(id, of: Self.unknown, nil, [], staging) { _ in }
        }
        if let cluster, !ClusterChoice.isName(cluster, of: named.cluster, apiName: named.apiName) { return nil }
        return try check(id, of: named.cluster, note, own, staging) { progress(named.cluster, $0) }
    }

    private func check(
        _ id: VolumeID, of cluster: String, _ note: ClusterNote?, _ snapshots: [Snapshot], _ staging: String,
        _ progress: (UInt64) -> Void
    ) throws -> Volume {
        var points = try catalog.points(of: id)
        var result = Volume(
            cluster: cluster, volume: "\(id)", restorePoints: points.count, snapshots: snapshots.map(\.name))
        var key: BackupKey?
        for (name, note) in Self.neededNotes(of: id, note, snapshots, points) {
            do {
                if let note { key = try open(note, of: id) } else { result.problems[name] = "missing" }
            } catch { result.problems[name] = "\(error)" }
        }
        var damaged: Set<UInt64> = []
        if let key {
            var verifier = BackupVerifier(id, key: key, in: catalog, staging: staging)
            for (lsn, damage) in try verifier.damage(in: &points, progress: progress) {
                result.problems[damage.object] = damage.reason
                damaged.insert(lsn)
            }
            result.bytes = verifier.bytes
        }
        for snapshot in snapshots {
            let name = BackupCatalog.name(snapshot: snapshot.name)
            if let key, result.problems[name] == nil {
                result.problems[name] = try problem(with: snapshot, key, among: points)
            }
            if result.problems[name] != nil || damaged.contains(snapshot.lsn) {
                result.affectedSnapshots.append(snapshot.name)
            }
        }
        result.isLatestAffected =
            result.problems[BackupCatalog.name(id)] != nil || points.last.map { damaged.contains($0.lsn) } == true
        return result
    }

    private func problem(with snapshot: Snapshot, _ key: BackupKey, among points: [RestorePoint]) throws -> String? {
        do {
            guard try catalog.confirm(snapshot, signedBy: key) else { return nil }
        } catch let error as ObjectStoreError where error.isDamage { return "changed in the store" }
        return points.contains { $0.lsn == snapshot.lsn } ? nil : "its restore point is missing"
    }

    /// By object name. Each snapshot has its own sealed copy of the data key. If only copies under other master keys
    /// are left of a volume, its own master key may rightly have been deleted.
    private static func neededNotes(
        of id: VolumeID, _ note: ClusterNote?, _ snapshots: [Snapshot], _ points: [RestorePoint]
    ) -> [String: ClusterNote?] {
        let copies = snapshots.filter { $0.cluster.dataKey.masterKey != note?.dataKey.masterKey }
        var notes = Set(points.map(\.lsn)).isSubset(of: copies.map(\.lsn)) ? [:] : [BackupCatalog.name(id): note]
        for snapshot in snapshots { notes[BackupCatalog.name(snapshot: snapshot.name)] = snapshot.cluster }
        return notes
    }

    /// A restore needs both of a note's secrets.
    private func open(_ note: ClusterNote, of volume: VolumeID) throws -> BackupKey {
        _ = try keys.unwrapText(note.password, context: WrapContext.password(of: note.cluster))
        return try note.backupKey(of: volume, keys)
    }
}
