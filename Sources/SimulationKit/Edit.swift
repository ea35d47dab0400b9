// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import LayerCore
internal import LogWire
internal import NIOCore
internal import VolumeModel

/// A part's change to its group's files. It is derived from the part's payload, so only that number is sent.
///
/// There are few blocks, and only their first words are written, so that versions overlap all the time.
struct Edit {
    static let files = [FileID(1), FileID(2)]
    /// Blocks per file, and 8-byte words used per block.
    static let blocks = 2
    static let words = 8

    var lsn: LSN
    var file: FileID
    var block: Int
    var word: Int
    /// The value written at this position, or nil if the file is truncated here.
    var value: UInt64?

    /// Nil for a part that has no record.
    init?(_ part: Oracle.Part) {
        var random = SimulationRandom(seed: part.payload)
        guard part.header.end > LSN(100), random.chance(1, in: 2) else { return nil }
        // At the end of its batch, or within it.
        lsn = LSN(part.header.end.value - UInt64(random.pick(0...1)))
        // The second file is cold: a round often leaves its images alone.
        file = Self.files[random.chance(1, in: 12) ? 1 : 0]
        block = random.pick(0...(Self.blocks - 1))
        word = random.pick(0...(Self.words - 1))
        value = random.chance(1, in: 16) ? nil : part.payload
    }

    /// The edit as a log record.
    var record: ByteBuffer {
        var encoder = RecordEncoder(reusing: ByteBufferAllocator().buffer(capacity: 64))
        let offset = UInt64(block * BlockKey.blockBytes + word * 8)
        func start(body: Int) -> LSN { LSN(lsn.value - UInt64(RecordHeader.bytes + body)) }
        let end =
            if let value {
                [bx_range(at: 0, length: 8)].withUnsafeBufferPointer { ranges in
                    withUnsafeBytes(of: value.littleEndian) { data in
                        encoder.write(
                            file: file, offset: offset, ranges: ranges, data: data, flags: 0, epoch: .none,
                            position: start(body: 24))
                    }
                }
            } else {
                encoder.zero(file: file, offset: offset, length: 0, flags: 0, epoch: .none, position: start(body: 16))
            }
        precondition(end == lsn)
        return encoder.finished()
    }
}

extension Oracle.Part {
    var records: ByteBuffer { Edit(self)?.record ?? ByteBuffer() }
}
