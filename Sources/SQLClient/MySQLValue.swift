// SPDX-License-Identifier: Apache-2.0

internal import ClientText
package import MySQLWire
package import NIOCore

/// Values in the binary form:
/// <https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_binary_resultset.html>.
package enum MySQLValue {
    private static let momentBytesMax = 12

    /// Throws if the row is truncated.
    package static func read(_ row: ByteBuffer, _ columns: [MySQLColumn]) throws(MySQLWireError) -> [SQLValue] {
        var rest = row
        // A zero byte is followed by the NULL bitmap, whose first two bits are unused.
        guard rest.readInteger(as: UInt8.self) == 0, let nulls = rest.readBytes(length: (columns.count + 9) / 8) else {
            throw .malformed
        }
        var values: [SQLValue] = []
        for (index, column) in columns.enumerated() {
            let bit = index + 2
            if nulls[bit / 8] >> (bit % 8) & 1 == 1 {
                values.append(.null)
                continue
            }
            guard let value = read(&rest, column) else { throw .malformed }
            values.append(value)
        }
        return values
    }

    /// Reads a row of the text protocol, whatever the types of its columns.
    static func readText(_ row: ByteBuffer, count: Int) throws(MySQLWireError) -> [SQLValue] {
        var rest = row
        return try (0..<count).map { _ throws(MySQLWireError) in
            if rest.getInteger(at: rest.readerIndex, as: UInt8.self) == 0xfb {
                rest.moveReaderIndex(forwardBy: 1)
                return .null
            }
            guard let text = rest.readLengthEncodedString() else { throw .malformed }
            return .text(text)
        }
    }

    private static func read(_ row: inout ByteBuffer, _ column: MySQLColumn) -> SQLValue? {
        switch column.type {
        case 1: return integer(&row, 1, column)
        case 2, 13: return integer(&row, 2, column)
        case 3, 9: return integer(&row, 4, column)
        case 8: return integer(&row, 8, column)
        case 4:
            // Convert through decimal text, so that widening adds no spurious digits.
            return row.readInteger(endianness: .little, as: UInt32.self).map { bits in
                let number = Float(bitPattern: bits)
                return SQLValue.double(Double("\(number)") ?? Double(number))
            }
        case 5:
            return row.readInteger(endianness: .little, as: UInt64.self).map { SQLValue.double(Double(bitPattern: $0)) }
        case 7, 10, 12: return date(&row, column)
        case 11: return time(&row, column)
        case 0, 246: return row.readLengthEncodedString().map(SQLValue.decimal)
        case 16:
            guard let bits = row.readLengthEncodedBytes().map({ Array($0.readableBytesView) }) else { return nil }
            // The result of an expression such as MAX(b) is the digit '0' or '1'.
            return column.isBoolean ? .boolean(bits.last.map { $0 & 1 == 1 } ?? false) : .bytes(bits)
        case 245: return row.readLengthEncodedBytes().map { .text(String(buffer: $0)) }
        default:
            guard column.isBinary else { return row.readLengthEncodedBytes().map { .text(String(buffer: $0)) } }
            return row.readLengthEncodedBytes().map { SQLValue.bytes(Array($0.readableBytesView)) }
        }
    }

    private static func integer(_ row: inout ByteBuffer, _ size: Int, _ column: MySQLColumn) -> SQLValue? {
        guard let bytes = row.readBytes(length: size) else { return nil }
        let bits = bytes.reversed().reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
        if column.isBoolean { return .boolean(bits != 0) }
        // An unsigned value that does not fit in `Int64` becomes a decimal.
        if column.isUnsigned { return Int64(exactly: bits).map(SQLValue.integer) ?? .decimal("\(bits)") }
        let unused = 64 - 8 * size
        return .integer(Int64(bitPattern: bits << unused) >> unused)
    }

    /// Reads a date or time and restores the trailing zero fields that the server omits.
    private static func fields(_ row: inout ByteBuffer) -> [Int]? {
        guard let length = row.readInteger(as: UInt8.self), length <= momentBytesMax,
            let bytes = row.readBytes(length: Int(length))
        else { return nil }
        return bytes.map { Int($0) } + [Int](repeating: 0, count: momentBytesMax - bytes.count)
    }

    private static func date(_ row: inout ByteBuffer, _ column: MySQLColumn) -> SQLValue? {
        guard let parts = fields(&row) else { return nil }
        let year = parts[0] | parts[1] << 8
        let date = "\(year.zeroPadded(to: 4))-\(parts[2].zeroPadded(to: 2))-\(parts[3].zeroPadded(to: 2))"
        guard column.type != 10 else { return .text(date) }
        return .text("\(date) \(clock(parts[4], parts[5...], column))")
    }

    private static func time(_ row: inout ByteBuffer, _ column: MySQLColumn) -> SQLValue? {
        guard let parts = fields(&row) else { return nil }
        let days = parts[1...4].reversed().reduce(0) { $0 << 8 | $1 }
        return .text("\(parts[0] == 1 ? "-" : "")\(clock(days * 24 + parts[5], parts[6...], column))")
    }

    /// - Parameter rest: minutes, seconds, and the four bytes of microseconds
    private static func clock(_ hours: Int, _ rest: ArraySlice<Int>, _ column: MySQLColumn) -> String {
        let rest = Array(rest)
        let microseconds = rest[2...5].reversed().reduce(0) { $0 << 8 | $1 }
        let digits = column.decimals <= 6 ? column.decimals : microseconds == 0 ? 0 : 6
        let fraction = digits == 0 ? "" : ".\(microseconds.zeroPadded(to: 6).prefix(digits))"
        return [hours, rest[0], rest[1]].map { $0.zeroPadded(to: 2) }.joined(separator: ":") + fraction
    }
}
