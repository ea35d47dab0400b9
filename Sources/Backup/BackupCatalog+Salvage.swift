// SPDX-License-Identifier: Apache-2.0

internal import LayerCore
internal import LayerStore
internal import ObjectStore
internal import VolumeModel

/// Objects can vanish from a store, through a bucket's lifecycle rule for example. Because backups are incremental, one
/// missing layer would otherwise spoil every later restore point.
extension BackupCatalog {
    /// The part of an archived group that the next backup can build on. Layers are listed, not read.
    ///
    /// That backup will overwrite no layer in the store: a later restore point may be lost, and be put back.
    ///
    /// - Parameter entry: the group in the newest restore point, if it is there
    func salvage(
        _ group: GroupID, of volume: VolumeID, from entry: RestorePoint.Group?
    ) throws -> (segment: ArchivedSegment, isWhole: Bool) {
        let present = try layers(volume, group)
        if let entry, var segment = try segmentIfReadable(volume, group, manifest: entry.manifest) {
            let count = segment.layers.count
            segment.keepLayers(present)
            segment.reserve(present)
            return (segment, segment.layers.count == count)
        }
        var segment = ArchivedSegment(volume, group)
        segment.reserve(present)
        for manifest in try numbers(after: "\(volume)/\(group)/manifest-") as [UInt64] {
            segment.reserve(Set(try segmentIfReadable(volume, group, manifest: manifest)?.layers.map(\.number) ?? []))
        }
        return (segment, false)
    }

    /// The numbers of the group's layers that are in the store.
    func layers(_ volume: VolumeID, _ group: GroupID) throws -> Set<UInt32> {
        Set(try numbers(after: "\(volume)/\(group)/layer-") as [UInt32])
    }

    private func numbers<Number: FixedWidthInteger>(after prefix: String) throws -> [Number] {
        try store.list(prefix).compactMap { Number($0.dropFirst(prefix.count), radix: 16) }
    }
}
