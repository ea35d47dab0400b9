// SPDX-License-Identifier: Apache-2.0

internal import LayerCore
internal import LayerStore
internal import ObjectStore
package import VolumeModel

/// Objects can vanish from a store, through a bucket's lifecycle rule for example. Because backups are incremental, one
/// missing layer would otherwise spoil every later restore point.
extension BackupCatalog {
    /// Whether the store has every manifest and layer of a restore point. Layers are listed, not read.
    package func isWhole(_ point: RestorePoint, of volume: VolumeID) throws -> Bool {
        try point.groups.allSatisfy { try salvage(GroupID($0.group), of: volume, from: $0).isWhole }
    }

    /// The part of an archived group that the next backup can build on. Layers are listed, not read.
    ///
    /// That backup will overwrite no layer in the store: a later restore point may be lost, and be put back.
    ///
    /// - Parameter entry: the group in the newest restore point, if it is there
    func salvage(
        _ group: GroupID, of volume: VolumeID, from entry: RestorePoint.Group?
    ) throws -> (segment: ArchivedSegment, isWhole: Bool) {
        if let entry, var segment = try segmentIfReadable(volume, group, manifest: entry.manifest) {
            let (count, present) = (segment.layers.count, try layers(volume, group, around: segment))
            segment.keepLayers(present)
            segment.reserve(present)
            return (segment, segment.layers.count == count)
        }
        var segment = ArchivedSegment(volume, group)
        segment.reserve(try layers(volume, group, around: segment))
        for manifest in try Self.numbers(in: store.list("\(volume)/\(group)/manifest-")) as [UInt64] {
            segment.reserve(Set(try segmentIfReadable(volume, group, manifest: manifest)?.layers.map(\.number) ?? []))
        }
        return (segment, false)
    }

    /// The numbers of layers that are in the store: at least the segment's own, and all later ones. One of its own
    /// counts only if it has the right size.
    ///
    /// Weeks of history can be a million layers. Their names are listed in runs of 4,096 that share a prefix, and runs
    /// that only older restore points use are skipped.
    func layers(_ volume: VolumeID, _ group: GroupID, around segment: ArchivedSegment) throws -> Set<UInt32> {
        var runs = Set(segment.layers.map { String(Self.name(volume, group, layer: $0.number).dropLast(3)) }).sorted()
        var listed = try store.objects("\(volume)/\(group)/layer-", after: runs.popLast() ?? "")
        for run in runs { listed += try store.objects(run, after: "") }
        var sizes: [String: UInt64] = [:]
        for layer in segment.layers { sizes[Self.name(volume, group, layer: layer.number)] = layer.bytes }
        listed.removeAll { object in
            guard let found = object.bytes, let expected = sizes[object.name] else { return false }
            return found != expected
        }
        return Set(Self.numbers(in: listed.map(\.name)))
    }

    private static func numbers<Number: FixedWidthInteger>(in names: [String]) -> [Number] {
        names.compactMap { $0.split(separator: "-").last.flatMap { Number($0, radix: 16) } }
    }
}
