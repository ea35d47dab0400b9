// SPDX-License-Identifier: Apache-2.0

public import VolumeModel

/// Raw values are on disk.
public enum LayerKind: UInt8, Sendable {
    /// What the records of an LSN range did.
    case delta = 1
    /// The blocks of a key range, whole.
    case image = 2
    /// The namespace at an LSN; group 0 only.
    case namespace = 3
}

/// What is known of a layer without opening its chunks.
///
/// The images of a segment tile the key space: where one ends the next begins, from `BlockKey.lowest` to `.highest`.
/// An image answers
/// - every LSN from `end` on, together with the deltas above `through`, and
/// - the LSNs in `points`, alone.
///
/// A merged delta likewise answers only the LSNs in `points`, and every LSN from the last of them on.
public struct LayerDescriptor: Hashable, Sendable {
    /// Unique in the segment, never reused.
    public var number: UInt32
    public var kind: LayerKind
    /// Delta: holds the records in (`start`, `end`]. Image, namespace: equal to `end`.
    public var start: LSN
    /// Image: the LSN it was made at.
    public var end: LSN
    /// Image: deltas up to here have no further changes in its key range; `end` or later. Otherwise equal to `end`.
    public var through: LSN
    /// Image: the keys it is responsible for, both ends included. Delta: first and last key of its entries.
    public var first: BlockKey
    public var last: BlockKey
    /// Image: older LSNs, ascending, at which it can be read. Delta: empty if it can be read at any.
    public var points: [LSN]
    /// Length of the file.
    public var bytes: UInt64

    public init(
        number: UInt32, kind: LayerKind, start: LSN, end: LSN, through: LSN? = nil, first: BlockKey = .lowest,
        last: BlockKey = .highest, points: [LSN] = [], bytes: UInt64 = 0
    ) {
        self.number = number
        self.kind = kind
        self.start = start
        self.end = end
        self.through = through ?? end
        self.first = first
        self.last = last
        self.points = points
        self.bytes = bytes
    }

    /// The image of everything before the first record: no file behind it.
    public static let nothing = LayerDescriptor(number: 0, kind: .image, start: .zero, end: .zero)

    /// Whether the layer can be read at an LSN, or is a delta that is irrelevant there.
    public func answers(_ lsn: LSN) -> Bool {
        let isWhole = kind == .delta ? lsn <= start || lsn >= points.last ?? .zero : lsn >= end
        return isWhole || points.contains(lsn)
    }

    /// Whether this layer can serve every read that `other` can, a layer of the same group on any node. A layer's
    /// content is determined by the log and by where it was cut and merged.
    public func covers(_ other: LayerDescriptor) -> Bool {
        kind == other.kind && start == other.start && end == other.end && first == other.first && last == other.last
            && (kind != .delta || points.last == other.points.last) && other.points.allSatisfy { points.contains($0) }
    }

    /// The points of the delta that results from merging `run`, coalescing the versions between adjacent `points`.
    ///
    /// - Parameter points: ascending; from the last one on, every version is kept
    public static func points(merging run: [LayerDescriptor], at points: [LSN]) -> [LSN] {
        guard let start = run.first?.start, let end = run.last?.end, let horizon = points.last else { return [] }
        let whole = max(min(horizon, end), run.compactMap(\.points.last).max() ?? .zero)
        guard whole > start else { return [] }
        let older = Set(points + run.flatMap(\.points)).filter { point in
            point > start && point < whole && (point >= horizon || points.contains(point))
                && run.allSatisfy { $0.answers(point) }
        }
        return older.sorted() + [whole]
    }
}

extension [LayerDescriptor] {
    /// Whether every key belongs to exactly one image, or there are no images. Reads and merges rely on it.
    public var imagesTileKeySpace: Bool {
        let images = filter { $0.kind == .image }.sorted { $0.first < $1.first }
        guard let first = images.first, let last = images.last else { return true }
        return first.first == .lowest && last.last == .highest && images.allSatisfy { $0.first <= $0.last }
            && zip(images, images.dropFirst()).allSatisfy { $0.last.successor == $1.first }
    }

    /// Whether a segment that consists of these layers can be read at an LSN.
    ///
    /// - Parameter retired: deltas up to here are gone, and with them their namespace records
    public func answer(_ lsn: LSN, in group: GroupID, retired: LSN) -> Bool {
        let isNamed = lsn >= retired || group != .namespace || contains { $0.kind == .namespace && $0.end == lsn }
        return isNamed && allSatisfy { $0.kind == .namespace || $0.answers(lsn) }
    }
}
