// SPDX-License-Identifier: Apache-2.0

internal import ClientText
public import NIOCore

/// A protocol error in a MySQL peer's input. Every case ends the connection.
public enum MySQLWireError: Error, Equatable {
    /// The body ends before its fields do, or a length in it is impossible.
    case malformed
    /// A packet number that does not follow its predecessor's.
    case outOfOrder(expected: UInt8, got: UInt8)
    case tooLong(Int)
    case authentication(String)
}

/// Packets: three bytes of length, one of sequence, payload.
///
/// <https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_basic_packets.html>. A payload of 2^24 - 1 bytes
/// or more is cut into packets of that size, the last of which is shorter and may be empty.
public enum MySQLPacket {
    public static let headerLength = 4
    public static let largestPayload = 0xff_ffff

    /// Length and sequence number at `index`; nil when fewer than four bytes are there.
    @inline(__always)
    public static func header(_ buffer: ByteBuffer, at index: Int) -> (length: Int, sequence: UInt8)? {
        guard buffer.writerIndex - index >= 4,
            let word = buffer.getInteger(at: index, endianness: .little, as: UInt32.self)
        else { return nil }
        return (Int(word & 0xff_ffff), UInt8(word >> 24))
    }

    /// Writes `payload` in as many packets as it takes; returns the number of the next packet.
    @discardableResult
    public static func write(_ payload: ByteBuffer, sequence: UInt8, to out: inout ByteBuffer) -> UInt8 {
        var rest = payload
        var sequence = sequence
        while true {
            let count = min(rest.readableBytes, largestPayload)
            out.writeInteger(UInt32(sequence) << 24 | UInt32(count), endianness: .little)
            if let slice = rest.readSlice(length: count) { out.writeImmutableBuffer(slice) }
            sequence &+= 1
            if count < largestPayload { return sequence }
        }
    }

    /// The packets of the payload that `body` writes. Advances `sequence` past them.
    public static func make(sequence: inout UInt8, _ body: (inout ByteBuffer) -> Void) -> ByteBuffer {
        var payload = ByteBuffer()
        body(&payload)
        var bytes = ByteBuffer()
        sequence = write(payload, sequence: sequence, to: &bytes)
        return bytes
    }

    /// The packets of a command, whose arguments `body` writes.
    public static func command(_ command: MySQLCommand, _ body: (inout ByteBuffer) -> Void) -> ByteBuffer {
        var sequence: UInt8 = 0
        return make(sequence: &sequence) { payload in
            payload.writeInteger(command.rawValue)
            body(&payload)
        }
    }
}

/// Reassembles the payloads that must be read whole from their packets. The proxy does not use it for forwarded rows.
public struct MySQLPayloadReader {
    private var partial: ByteBuffer?
    private var expected: UInt8?
    private let limit: Int

    /// `limit` is the longest payload accepted.
    public init(limit: Int) { self.limit = limit }

    /// Takes one payload off the front of `buffer`; `sequence` is that of its last packet. Nil until it is complete.
    public mutating func read(
        from buffer: inout ByteBuffer
    ) throws(MySQLWireError) -> (payload: ByteBuffer, sequence: UInt8)? {
        while let (length, sequence) = MySQLPacket.header(buffer, at: buffer.readerIndex) {
            if let expected, expected != sequence { throw .outOfOrder(expected: expected, got: sequence) }
            let total = (partial?.readableBytes ?? 0) + length
            guard total <= limit else { throw .tooLong(total) }
            guard buffer.readableBytes >= MySQLPacket.headerLength + length else { return nil }
            buffer.moveReaderIndex(forwardBy: MySQLPacket.headerLength)
            guard let slice = buffer.readSlice(length: length) else { throw .malformed }
            if length == MySQLPacket.largestPayload {
                if partial == nil { partial = slice } else { partial?.writeImmutableBuffer(slice) }
                expected = sequence &+ 1
                continue
            }
            defer {
                partial = nil
                expected = nil
            }
            guard var whole = partial else { return (slice, sequence) }
            whole.writeImmutableBuffer(slice)
            return (whole, sequence)
        }
        return nil
    }
}

/// Field types of payloads.
///
/// <https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_basic_dt_integers.html>.
extension ByteBuffer {
    /// A length-encoded integer; nil when it is cut off or the byte does not begin one.
    public mutating func readLengthEncoded() -> UInt64? {
        guard let first = getInteger(at: readerIndex, as: UInt8.self) else { return nil }
        let width: Int
        switch first {
        case 0...0xfa:
            moveReaderIndex(forwardBy: 1)
            return UInt64(first)
        case 0xfc: width = 2
        case 0xfd: width = 3
        case 0xfe: width = 8
        default: return nil
        }
        guard readableBytes >= 1 + width else { return nil }
        var value: UInt64 = 0
        for offset in 0..<width {
            guard let byte = getInteger(at: readerIndex + 1 + offset, as: UInt8.self) else { return nil }
            value |= UInt64(byte) << (8 * UInt64(offset))
        }
        moveReaderIndex(forwardBy: 1 + width)
        return value
    }

    public mutating func writeLengthEncoded(_ value: UInt64) {
        switch value {
        case 0...0xfa: writeInteger(UInt8(value))
        case 0...0xffff:
            writeInteger(UInt8(0xfc))
            writeInteger(UInt16(value), endianness: .little)
        case 0...0xff_ffff:
            writeInteger(UInt8(0xfd))
            for shift in [0, 8, 16] as [UInt64] { writeInteger(UInt8(value >> shift & 255)) }
        default:
            writeInteger(UInt8(0xfe))
            writeInteger(value, endianness: .little)
        }
    }

    /// Reads bytes prefixed with their length as a length-encoded integer.
    public mutating func readLengthEncodedBytes() -> ByteBuffer? {
        let start = readerIndex
        guard let length = readLengthEncoded(), length <= UInt64(readableBytes) else {
            moveReaderIndex(to: start)
            return nil
        }
        return readSlice(length: Int(length))
    }

    public mutating func readLengthEncodedString() -> String? {
        readLengthEncodedBytes().map { String(buffer: $0).boundingMarks }
    }

    public mutating func writeLengthEncodedString(_ text: String) {
        writeLengthEncoded(UInt64(text.utf8.count))
        writeString(text)
    }

    /// A string that ends with a zero byte.
    public mutating func readMySQLString() -> String? { readNullTerminatedString()?.boundingMarks }
}
