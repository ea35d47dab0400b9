// SPDX-License-Identifier: Apache-2.0

internal import MySQLWire
internal import NIOCore

extension SQLParameter {
    /// The type code, as used in column definitions.
    var mysqlType: UInt16 {
        switch self {
        case .null: 6
        case .boolean: 1
        case .integer: 8
        case .double: 5
        case .bytes: 252
        case .text(_, .decimal): 246
        case .text: 253
        }
    }

    /// Writes the value for COM_STMT_EXECUTE. Writes nothing for NULL.
    func writeMySQL(to payload: inout ByteBuffer) {
        switch self {
        case .null: break
        case .boolean(let flag): payload.writeInteger(UInt8(flag ? 1 : 0))
        case .integer(let number): payload.writeInteger(number, endianness: .little)
        case .double(let number): payload.writeInteger(number.bitPattern, endianness: .little)
        case .bytes(let bytes):
            payload.writeLengthEncoded(UInt64(bytes.count))
            payload.writeBytes(bytes)
        case .text(let text, _): payload.writeLengthEncodedString(text)
        }
    }
}
