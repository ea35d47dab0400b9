// SPDX-License-Identifier: Apache-2.0

internal import LogWire
public import NIOCore
public import SegmentCore
public import VolumeModel

/// A request to a storage process that is answered once: reads, inspection, copying of layers. Not on the commit path.
public enum ServiceCall: Hashable, Sendable {
    /// Blocks of a file as of an LSN, from a node whose chain is complete to `complete`.
    case blocks(
        volume: VolumeID, group: GroupID, node: NodeID, file: FileID, first: UInt64, count: UInt32, at: LSN,
        complete: LSN)
    /// The namespace as of an LSN.
    case namespace(volume: VolumeID, node: NodeID, at: LSN, complete: LSN)
    /// CRC32C of each block, to compare copies without moving them; answered with u32s, 0 for an all-zero block.
    case digests(
        volume: VolumeID, group: GroupID, node: NodeID, file: FileID, first: UInt64, count: UInt32, at: LSN,
        complete: LSN)
    /// The log parts that a node retains after an LSN, oldest first, opened.
    case log(volume: VolumeID, group: GroupID, node: NodeID, after: LSN, limit: UInt32)
    /// JSON about the process's nodes and segments: all, or only group 0 of one volume.
    case inventory(namespaceOf: VolumeID? = nil)
    /// Begins to copy a segment's layers, which must hold everything up to `atLeast`: answered with a u64 number for
    /// the copy, the segment's floor, and the description of its layers.
    case layers(volume: VolumeID, group: GroupID, node: NodeID, atLeast: LSN)
    /// Opened content of a layer of a copy that was begun.
    case layerContent(copy: UInt64, layer: UInt32, offset: UInt64, count: UInt32)
    /// (microseconds, LSN) pairs of the volume's timestamps, u64s: all, or some on both sides of an LSN.
    case timeline(volume: VolumeID, node: NodeID, around: LSN? = nil)
    /// Leases an LSN that a mount reads at; 0 seconds releases the lease. The answer is empty.
    case pin(volume: VolumeID, node: NodeID, holder: UInt64, at: LSN, seconds: UInt32)
    /// Checks the node's journal for a volume's parts that are not yet in layers: answered with a u32 number of parts
    /// that are there and sound, and a u32 number of those that are not.
    case audit(volume: VolumeID, node: NodeID)
    /// Authenticates some of a segment's layers as they are on disk, from a chunk of a layer on: answered with a u64
    /// number of bytes, a u32 number of damaged layers, a u8 (1: there is more), and the u32 layer and u32 chunk to
    /// resume from.
    case scrub(volume: VolumeID, group: GroupID, node: NodeID, layer: UInt32, chunk: UInt32)
    /// How far the node has the volume's history, and where each group's last part ends there: answered with a `Floor`.
    case tail(volume: VolumeID, node: NodeID)
    /// Creates the node's segment of `clone`, a new volume with the same data key, from its segment of the group as of
    /// an LSN. The group's last part ends at `end`. The empty answer follows once the segment is on disk. Idempotent.
    case clone(volume: VolumeID, group: GroupID, node: NodeID, end: LSN, at: LSN, clone: VolumeID, tenure: Tenure)
    /// The caller's lineage: answered with the callee's.
    case lineage(Lineage)

    private var code: UInt8 {
        switch self {
        case .blocks: 1
        case .namespace: 2
        case .digests: 3
        case .log: 4
        case .inventory: 5
        case .layers: 6
        case .layerContent: 7
        case .timeline: 8
        case .pin: 9
        case .audit: 10
        case .scrub: 11
        case .tail: 12
        case .clone: 13
        case .lineage: 14
        }
    }

    /// Layout: u8 code, then the case's values in order, little-endian: u64 for volumes, files, LSNs and block numbers,
    /// u32 for groups and counts, u16 for nodes; a tenure as in messages.
    public func write(to buffer: inout ByteBuffer) {
        buffer.writeInteger(code)
        switch self {
        case .blocks(let volume, let group, let node, let file, let first, let count, let at, let complete),
            .digests(let volume, let group, let node, let file, let first, let count, let at, let complete):
            buffer.writeMultipleIntegers(
                volume.value, group.value, node.value, file.value, first, count, at.value, complete.value,
                endianness: .little)
        case .namespace(let volume, let node, let at, let complete):
            buffer.writeMultipleIntegers(volume.value, node.value, at.value, complete.value, endianness: .little)
        case .log(let volume, let group, let node, let after, let limit):
            buffer.writeMultipleIntegers(volume.value, group.value, node.value, after.value, limit, endianness: .little)
        case .inventory(let volume): if let volume { buffer.writeInteger(volume.value, endianness: .little) }
        case .layers(let volume, let group, let node, let atLeast):
            buffer.writeMultipleIntegers(volume.value, group.value, node.value, atLeast.value, endianness: .little)
        case .layerContent(let copy, let layer, let offset, let count):
            buffer.writeMultipleIntegers(copy, layer, offset, count, endianness: .little)
        case .timeline(let volume, let node, let around):
            buffer.writeMultipleIntegers(volume.value, node.value, endianness: .little)
            if let around { buffer.writeInteger(around.value, endianness: .little) }
        case .audit(let volume, let node), .tail(let volume, let node):
            buffer.writeMultipleIntegers(volume.value, node.value, endianness: .little)
        case .scrub(let volume, let group, let node, let layer, let chunk):
            buffer.writeMultipleIntegers(volume.value, group.value, node.value, layer, chunk, endianness: .little)
        case .pin(let volume, let node, let holder, let at, let seconds):
            buffer.writeMultipleIntegers(volume.value, node.value, holder, at.value, seconds, endianness: .little)
        case .clone(let volume, let group, let node, let end, let at, let clone, let tenure):
            buffer.writeMultipleIntegers(
                volume.value, group.value, node.value, end.value, at.value, clone.value, endianness: .little)
            tenure.write(to: &buffer)
        case .lineage(let lineage): lineage.write(to: &buffer)
        }
    }

    /// Nil if the bytes are not a call.
    public init?(readingFrom buffer: inout ByteBuffer) {
        guard let code: UInt8 = buffer.readInteger() else { return nil }
        switch code {
        case 1, 3:
            guard
                let (volume, group, node, file, first, count, at, complete) = buffer.readMultipleIntegers(
                    endianness: .little, as: (UInt64, UInt32, UInt16, UInt64, UInt64, UInt32, UInt64, UInt64).self)
            else { return nil }
            let v = VolumeID(volume)
            let g = GroupID(group)
            let n = NodeID(node)
            self =
                code == 1
                ? .blocks(
                    volume: v, group: g, node: n, file: FileID(file), first: first, count: count, at: LSN(at),
                    complete: LSN(complete))
                : .digests(
                    volume: v, group: g, node: n, file: FileID(file), first: first, count: count, at: LSN(at),
                    complete: LSN(complete))
        case 2:
            guard
                let (volume, node, at, complete) = buffer.readMultipleIntegers(
                    endianness: .little, as: (UInt64, UInt16, UInt64, UInt64).self)
            else { return nil }
            self = .namespace(volume: VolumeID(volume), node: NodeID(node), at: LSN(at), complete: LSN(complete))
        case 4:
            guard
                let (volume, group, node, after, limit) = buffer.readMultipleIntegers(
                    endianness: .little, as: (UInt64, UInt32, UInt16, UInt64, UInt32).self)
            else { return nil }
            self = .log(
                volume: VolumeID(volume), group: GroupID(group), node: NodeID(node), after: LSN(after), limit: limit)
        case 5: self = .inventory(namespaceOf: buffer.readInteger(endianness: .little).map { VolumeID($0) })
        case 6:
            guard
                let (volume, group, node, atLeast) = buffer.readMultipleIntegers(
                    endianness: .little, as: (UInt64, UInt32, UInt16, UInt64).self)
            else { return nil }
            self = .layers(
                volume: VolumeID(volume), group: GroupID(group), node: NodeID(node), atLeast: LSN(atLeast))
        case 7:
            guard
                let (copy, layer, offset, count) = buffer.readMultipleIntegers(
                    endianness: .little, as: (UInt64, UInt32, UInt64, UInt32).self)
            else { return nil }
            self = .layerContent(copy: copy, layer: layer, offset: offset, count: count)
        case 8, 10, 12:
            guard let (volume, node) = buffer.readMultipleIntegers(endianness: .little, as: (UInt64, UInt16).self)
            else { return nil }
            let v = VolumeID(volume)
            let n = NodeID(node)
            switch code {
            case 8: self = .timeline(volume: v, node: n, around: buffer.readInteger(endianness: .little).map(LSN.init))
            case 10: self = .audit(volume: v, node: n)
            default: self = .tail(volume: v, node: n)
            }
        case 9:
            guard
                let (volume, node, holder, at, seconds) = buffer.readMultipleIntegers(
                    endianness: .little, as: (UInt64, UInt16, UInt64, UInt64, UInt32).self)
            else { return nil }
            self = .pin(
                volume: VolumeID(volume), node: NodeID(node), holder: holder, at: LSN(at), seconds: seconds)
        case 11:
            guard
                let (volume, group, node, layer, chunk) = buffer.readMultipleIntegers(
                    endianness: .little, as: (UInt64, UInt32, UInt16, UInt32, UInt32).self)
            else { return nil }
            self = .scrub(
                volume: VolumeID(volume), group: GroupID(group), node: NodeID(node), layer: layer, chunk: chunk)
        case 13:
            guard
                let (volume, group, node, end, at, clone) = buffer.readMultipleIntegers(
                    endianness: .little, as: (UInt64, UInt32, UInt16, UInt64, UInt64, UInt64).self),
                let tenure = Tenure(readingFrom: &buffer)
            else { return nil }
            self = .clone(
                volume: VolumeID(volume), group: GroupID(group), node: NodeID(node), end: LSN(end), at: LSN(at),
                clone: VolumeID(clone), tenure: tenure)
        case 14:
            guard let lineage = Lineage(readingFrom: &buffer) else { return nil }
            self = .lineage(lineage)
        default: return nil
        }
    }
}

/// Blocks in an answer: for each a u32 checksum (0 = all zeros, no bytes follow), then 8,192 bytes.
public enum BlockAnswer {
    public static let blockBytes = 8192

    /// A block's CRC32C, or 1 should that be 0, which stands for a block that is all zeros.
    public static func checksum(of block: ByteBuffer?) -> UInt32 { block.map { max(1, $0.checksum) } ?? 0 }

    public static func write(_ block: ByteBuffer?, to buffer: inout ByteBuffer) {
        buffer.writeLittle(checksum(of: block))
        if let block { buffer.writeImmutableBuffer(block) }
    }
}
