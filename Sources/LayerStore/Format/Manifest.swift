// SPDX-License-Identifier: Apache-2.0

internal import LayerCore
internal import LogWire
internal import NIOCore
internal import VolumeModel

/// What a segment's directory holds: written to `MANIFEST.tmp`, synced, renamed to `MANIFEST`, directory synced.
///
/// | offset | size | field |
/// | --- | --- | --- |
/// | 0 | 8 | magic `BXMANIF1` |
/// | 8 | 4 | version: 2 if there are volumes in the end, else 1 |
/// | 12 | 4 | group |
/// | 16 | 8 | volume |
/// | 24 | 2 | node |
/// | 26 | 2 | zero |
/// | 28 | 4 | layer numbers below this may have been used |
/// | 32 | 8 | layered LSN |
/// | 40 | 8 | end of the group's last part in the layers |
/// | 48 | 8 | retired LSN: deltas up to here are gone |
/// | 56 | 8 | time, microseconds, at or before the retired LSN; 0 = none |
/// | 64 | 8 | its LSN |
/// | 72 | 4 | number of layers |
///
/// Then per layer: u32 number, u8 kind, 3 zero bytes, u64 start, end, through, first file, first block, last file, last
/// block, bytes, u32 number of points, u64 each point. In version 2 then u32 number of volumes, u64 each: the volumes
/// whose layer files the segment shares. Last, the u32 CRC32C of everything before. Little-endian.
struct Manifest: Hashable, Sendable {
    static let name = "MANIFEST"
    static let temporaryName = "MANIFEST.tmp"
    private static let magic: UInt64 = 0x3146_494e_414d_5842
    /// Used only if there are `origins`, so that versions that predate clones can still read all other segments.
    private static let version: UInt32 = 2

    var numbersBelow: UInt32 = 1
    var layeredLSN = LSN.zero
    var previousEnd = LSN.zero
    var retiredLSN = LSN.zero
    var timelineBase: TimelinePoint?
    var layers: [LayerDescriptor] = []
    /// Volumes whose layer files the segment may have besides its own: those that it is a clone of.
    var origins: [VolumeID] = []

    func encode(_ identity: SegmentID) -> ByteBuffer {
        var bytes = ByteBuffer()
        bytes.writeMultipleIntegers(
            Self.magic, origins.isEmpty ? 1 : Self.version, identity.group.value, identity.volume.value,
            identity.node.value, UInt16(0), numbersBelow, endianness: .little)
        bytes.writeMultipleIntegers(
            layeredLSN.value, previousEnd.value, retiredLSN.value, timelineBase?.microseconds ?? 0,
            timelineBase?.lsn.value ?? 0, UInt32(layers.count), endianness: .little)
        for layer in layers { layer.encode(into: &bytes) }
        if !origins.isEmpty {
            bytes.writeInteger(UInt32(origins.count), endianness: .little)
            for origin in origins { bytes.writeInteger(origin.value, endianness: .little) }
        }
        bytes.writeInteger(bytes.checksum, endianness: .little)
        return bytes
    }

    /// Replaces the directory's manifest. Durable once the directory is synced.
    func write(to directory: StoreDirectory, _ identity: SegmentID) throws {
        try stage(in: directory, identity)
        try Self.install(in: directory)
    }

    /// The first half of `write`. A failure changes nothing.
    func stage(in directory: StoreDirectory, _ identity: SegmentID, onStep: LayerStore.StepHook? = nil) throws {
        do {
            let file = try directory.open(Self.temporaryName, .create)
            try file.write(encode(identity), at: 0)
            try onStep?(.manifestWritten)
            try file.sync()
            try onStep?(.manifestSynced)
        } catch {
            directory.remove(Self.temporaryName)
            throw error
        }
    }

    /// The second half. It may have taken effect even if it fails: rename(2) in POSIX, on `EIO`.
    static func install(in directory: StoreDirectory) throws(LayerStoreError) {
        try directory.rename(temporaryName, to: name)
    }

    init() {}

    init(readingFrom directory: String, on disk: any Disk, _ identity: SegmentID) throws(LayerStoreError) {
        let file = try StoreFile.open("\(directory)/\(Self.name)", on: disk)
        let length = try file.length
        guard length < 1 << 30 else { throw .badManifest("file is too long") }
        guard let bytes = try file.read(at: 0, count: Int(length)) else { throw .badManifest("file is truncated") }
        try self.init(decoding: bytes, identity)
        // Unlike a segment on disk, an unfinished backup may have only some of its images.
        guard layers.imagesTileKeySpace else { throw .badManifest("images do not tile the key space") }
    }

    init(decoding bytes: ByteBuffer, _ identity: SegmentID) throws(LayerStoreError) {
        var bytes = bytes
        let length = bytes.readableBytes - 4
        guard length > 0, let front = bytes.getSlice(at: bytes.readerIndex, length: length),
            bytes.getInteger(at: bytes.readerIndex + length, endianness: .little, as: UInt32.self)
                == front.checksum
        else { throw .badManifest("checksum mismatch") }
        guard
            let (magic, version, group, volume, node, _, numbers) = bytes.readMultipleIntegers(
                endianness: .little, as: (UInt64, UInt32, UInt32, UInt64, UInt16, UInt16, UInt32).self),
            let (layered, previous, retired, time, timeLSN, count) = bytes.readMultipleIntegers(
                endianness: .little, as: (UInt64, UInt64, UInt64, UInt64, UInt64, UInt32).self),
            magic == Self.magic, (1...Self.version).contains(version)
        else { throw .badManifest("malformed header") }
        guard identity == SegmentID(volume: VolumeID(volume), group: GroupID(group), node: NodeID(node)) else {
            throw .badManifest("it belongs to another segment")
        }
        numbersBelow = numbers
        layeredLSN = LSN(layered)
        previousEnd = LSN(previous)
        retiredLSN = LSN(retired)
        timelineBase = time == 0 ? nil : TimelinePoint(microseconds: time, lsn: LSN(timeLSN))
        for _ in 0..<count {
            guard let layer = LayerDescriptor(decoding: &bytes) else { throw .badManifest("malformed layer list") }
            layers.append(layer)
        }
        guard Set(layers.map(\.number)).count == layers.count, layers.allSatisfy({ $0.number < numbers }) else {
            throw .badManifest("inconsistent layer numbers")
        }
        if version > 1 {
            guard let count = bytes.readInteger(endianness: .little, as: UInt32.self),
                Int(count) * 8 <= bytes.readableBytes
            else { throw .badManifest("malformed volume list") }
            for _ in 0..<count {
                guard let origin = bytes.readInteger(endianness: .little, as: UInt64.self) else { break }
                origins.append(VolumeID(origin))
            }
        }
        guard bytes.readableBytes == 4 else { throw .badManifest("bytes left over") }
    }
}

extension LayerDescriptor {
    /// Far beyond any real layer, and small enough that a sum of lengths cannot overflow.
    private static let bytesMax: UInt64 = 1 << 40

    func encode(into bytes: inout ByteBuffer) {
        bytes.writeMultipleIntegers(
            number, kind.rawValue, UInt8(0), UInt16(0), start.value, end.value, through.value, endianness: .little)
        bytes.writeMultipleIntegers(
            first.file.value, first.block, last.file.value, last.block, self.bytes, UInt32(points.count),
            endianness: .little)
        for point in points { bytes.writeInteger(point.value, endianness: .little) }
    }

    init?(decoding bytes: inout ByteBuffer) {
        guard
            let (number, kind, _, _, start, end, through) = bytes.readMultipleIntegers(
                endianness: .little, as: (UInt32, UInt8, UInt8, UInt16, UInt64, UInt64, UInt64).self),
            let (firstFile, firstBlock, lastFile, lastBlock, length, count) = bytes.readMultipleIntegers(
                endianness: .little, as: (UInt64, UInt64, UInt64, UInt64, UInt64, UInt32).self),
            let kind = LayerKind(rawValue: kind), Int(count) * 8 <= bytes.readableBytes, length <= Self.bytesMax,
            kind != .image || (firstFile, firstBlock) <= (lastFile, lastBlock)
        else { return nil }
        var points: [LSN] = []
        for _ in 0..<count {
            guard let point = bytes.readInteger(endianness: .little, as: UInt64.self) else { return nil }
            points.append(LSN(point))
        }
        self.init(
            number: number, kind: kind, start: LSN(start), end: LSN(end), through: LSN(through),
            first: BlockKey(file: FileID(firstFile), block: firstBlock),
            last: BlockKey(file: FileID(lastFile), block: lastBlock), points: points, bytes: length)
    }
}
