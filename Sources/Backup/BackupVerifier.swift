// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import Keyring
internal import LayerCore
internal import LayerStore
internal import ObjectStore
package import VolumeModel

/// Reads and authenticates the objects of a volume's restore points. Restore points share most of their objects, and
/// each is read once. Nothing in the store is changed.
package struct BackupVerifier {
    package struct Damage: Hashable, Sendable {
        package let object: String
        package let reason: String
    }

    /// The total size of the layers that were read and are intact.
    package private(set) var bytes: UInt64 = 0

    private let volume: VolumeID
    private let catalog: BackupCatalog
    private let dataKey: DataKey
    private let staging: String
    /// For each object that was checked, the damage in it and in the objects that it refers to.
    private var checked: [String: [Damage]] = [:]

    /// - Parameter staging: an existing directory with room for one layer
    package init(_ volume: VolumeID, key: BackupKey, in catalog: BackupCatalog, staging: String) {
        self.volume = volume
        self.catalog = catalog.authenticated(by: key)
        dataKey = key.dataKey
        self.staging = staging
    }

    /// - Parameters:
    ///   - points: ascending. If the newest expires meanwhile, its successors are added, since they inherit its layers.
    ///   - progress: called with `bytes` after each layer
    /// - Returns: each damaged object once for every restore point that needs it
    /// - Throws: if the store cannot be reached
    package mutating func damage(in points: inout [RestorePoint], progress: (UInt64) -> Void) throws
        -> [(point: UInt64, damage: Damage)]
    {
        var result: [(point: UInt64, damage: Damage)] = []
        var pending = points
        while let newest = pending.last {
            for point in pending.reversed() {
                let found = try damage(inPoint: point.lsn, progress)
                // Expiry removes a point before its objects.
                if !found.isEmpty, try exists(point) { result += found.map { (point.lsn, $0) } }
            }
            pending = try exists(newest) ? [] : catalog.points(of: volume).filter { $0.lsn > newest.lsn }
            points += pending
        }
        return result
    }

    private func exists(_ point: RestorePoint) throws -> Bool {
        try catalog.store.get(BackupCatalog.name(volume, point: point.lsn)) != nil
    }

    private mutating func damage(inPoint lsn: UInt64, _ progress: (UInt64) -> Void) throws -> [Damage] {
        let point: RestorePoint?
        do { point = try catalog.point(lsn, of: volume) } catch let error as ObjectStoreError where error.isDamage {
            return [Damage(object: BackupCatalog.name(volume, point: lsn), reason: "changed in the store")]
        }
        return try point?.groups.flatMap { try damage(in: $0, progress) } ?? []
    }

    private mutating func damage(in entry: RestorePoint.Group, _ progress: (UInt64) -> Void) throws -> [Damage] {
        let group = GroupID(entry.group)
        let name = BackupCatalog.name(volume, group, manifest: entry.manifest)
        if let known = checked[name] { return known }
        let found = try catalog.segmentIfReadable(volume, group, manifest: entry.manifest)?.layers.flatMap { layer in
            defer { progress(bytes) }
            return try damage(in: layer, of: group)
        }
        let result = found ?? [Damage(object: name, reason: "missing or damaged")]
        checked[name] = result
        return result
    }

    private mutating func damage(in layer: LayerDescriptor, of group: GroupID) throws -> [Damage] {
        let name = BackupCatalog.name(volume, group, layer: layer.number)
        if let known = checked[name] { return known }
        let file = "\(staging)/\(ArchivedSegment.fileName(layer.number))"
        defer { try? FileManager.default.removeItem(atPath: file) }
        var found: [Damage] = []
        do {
            try catalog.store.get(name, file: file)
            try ArchivedSegment.verify(layer, of: volume, group, dataKey: dataKey, directory: staging)
            bytes += layer.bytes
        } catch LayerStoreError.damaged(_, _, let what) {
            found = [Damage(object: name, reason: "damaged: \(what)")]
        } catch {
            let isPresent = try catalog.store.list(name).contains(name)
            found = [Damage(object: name, reason: isPresent ? "not checked: \(error)" : "missing")]
        }
        checked[name] = found
        return found
    }
}
