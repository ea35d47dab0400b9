// SPDX-License-Identifier: Apache-2.0

internal import LayerCore
internal import LayerStore
internal import ObjectStore
internal import VolumeModel

/// Objects can vanish from a store, through a bucket's lifecycle rule for example. Because backups are incremental, one
/// missing layer would otherwise spoil every later restore point.
extension BackupCatalog {
    /// The part of an archived group that the next backup can build on. Layers are listed, not read.
    func salvage(_ entry: RestorePoint.Group, of volume: VolumeID) throws -> (segment: ArchivedSegment, isWhole: Bool) {
        let group = GroupID(entry.group)
        let present = try layers(volume, group)
        if var segment = try segmentIfReadable(volume, group, manifest: entry.manifest) {
            let count = segment.layers.count
            segment.keepLayers(present)
            return (segment, segment.layers.count == count)
        }
        // Start over, with numbers that no other restore point uses.
        var used = present
        for manifest in try numbers(after: "\(volume)/\(group)/manifest-") as [UInt64] {
            used.formUnion(try segmentIfReadable(volume, group, manifest: manifest)?.layers.map(\.number) ?? [])
        }
        // A stray object with a huge number must not use up the numbers.
        return (ArchivedSegment(volume, group, numberingAfter: used.filter { $0 < .max / 2 }.max() ?? 0), false)
    }

    /// The numbers of the group's layers that are in the store.
    func layers(_ volume: VolumeID, _ group: GroupID) throws -> Set<UInt32> {
        Set(try numbers(after: "\(volume)/\(group)/layer-") as [UInt32])
    }

    private func numbers<Number: FixedWidthInteger>(after prefix: String) throws -> [Number] {
        try store.list(prefix).compactMap { Number($0.dropFirst(prefix.count), radix: 16) }
    }
}
