// SPDX-License-Identifier: Apache-2.0

public import VolumeModel

/// The layers of a segment at one moment. A value type: a reader keeps the map that it began with.
///
/// `File` holds a layer's chunks: on disk in a storage node, in memory in the simulator. Only a `LayerReader` looks
/// into it.
public struct LayerMap<File: AnyObject & Sendable>: Sendable {
    /// A live layer and its file.
    public struct Listed: Sendable {
        public var layer: LayerDescriptor
        public var file: File

        public init(layer: LayerDescriptor, file: File) {
            self.layer = layer
            self.file = file
        }
    }

    /// Ascending by end; consecutive.
    public var deltas: [Listed] = []
    /// Ascending by first key; empty, or tiling the key space.
    public var images: [Listed] = []
    /// Namespace snapshots, ascending by LSN.
    public var namespaces: [Listed] = []
    public var layeredLSN = LSN.zero
    public var previousEnd = LSN.zero
    public var retiredLSN = LSN.zero
    public var timelineBase: TimelinePoint?
    /// Volumes whose layer files this segment may share.
    public var origins: [VolumeID] = []

    public init() {}

    public mutating func add(_ live: Listed) {
        switch live.layer.kind {
        case .delta: deltas.append(live)
        case .image: images.append(live)
        case .namespace: namespaces.append(live)
        }
    }

    public mutating func sort() {
        deltas.sort { $0.layer.end < $1.layer.end }
        images.sort { $0.layer.first < $1.layer.first }
        namespaces.sort { $0.layer.end < $1.layer.end }
    }

    public mutating func remove(_ numbers: Set<UInt32>) {
        deltas.removeAll { numbers.contains($0.layer.number) }
        images.removeAll { numbers.contains($0.layer.number) }
        namespaces.removeAll { numbers.contains($0.layer.number) }
    }

    /// Advances `through` for images that the deltas up to `target` do not change.
    public mutating func note(advanced numbers: Set<UInt32>, through target: LSN) {
        for index in images.indices where numbers.contains(images[index].layer.number) {
            images[index].layer.through = target
        }
    }

    public var all: [Listed] { deltas + images + namespaces }

    /// All but the deltas that end after an LSN.
    public func all(through end: LSN) -> [Listed] { deltas.filter { $0.layer.end <= end } + images + namespaces }

    /// The images that are responsible for a range of keys, in order; empty if there are no images at all.
    func images(in range: ClosedRange<BlockKey>) -> ArraySlice<Listed> {
        let first = images.partitioningIndex { $0.layer.last >= range.lowerBound }
        let end = images[first...].firstIndex { $0.layer.first > range.upperBound } ?? images.count
        return images[first..<end]
    }

    /// Whether every block, and in group 0 the namespace, can be read at an LSN.
    public func isReadable(at lsn: LSN, in group: GroupID) -> Bool {
        all.map(\.layer).answer(lsn, in: group, retired: retiredLSN)
    }

    /// Whether one of the pins, readable in an earlier map, is not readable in this one.
    public func loses(_ pins: [LSN], of old: LayerMap, in group: GroupID) -> Bool {
        pins.contains { old.isReadable(at: $0, in: group) && !isReadable(at: $0, in: group) }
    }
}
