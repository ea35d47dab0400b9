// SPDX-License-Identifier: Apache-2.0

package import MySQLWire
package import NIOCore

/// A column's definition: <https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_com_query_response.html>.
package struct MySQLColumn {
    private static let binaryCharset: UInt16 = 63
    /// The maximum size of a utf8mb4 character.
    private static let characterBytesMax = 4

    /// The column's name in the statement.
    let label: String
    private let name: String
    private let table: String
    private let charset: UInt16
    private let length: Int
    let type: UInt8
    private let flags: UInt16
    let decimals: Int

    var isUnsigned: Bool { flags & 32 != 0 }
    /// MySQL uses `TINYINT(1)` and `BIT(1)` in place of a boolean type.
    var isBoolean: Bool { (type == 1 || type == 16) && length == 1 }
    var isBinary: Bool { charset == Self.binaryCharset }

    package init(reading payload: ByteBuffer) throws(MySQLWireError) {
        var rest = payload
        // Catalog, schema, table alias, table name, column alias, column name, and a length.
        guard rest.readLengthEncodedBytes() != nil, rest.readLengthEncodedBytes() != nil,
            let table = rest.readLengthEncodedString(), rest.readLengthEncodedBytes() != nil,
            let label = rest.readLengthEncodedString(), let name = rest.readLengthEncodedString(),
            rest.readLengthEncoded() != nil, let charset = rest.readInteger(endianness: .little, as: UInt16.self),
            let length = rest.readInteger(endianness: .little, as: UInt32.self),
            let type = rest.readInteger(as: UInt8.self),
            let flags = rest.readInteger(endianness: .little, as: UInt16.self),
            let decimals = rest.readInteger(as: UInt8.self)
        else { throw .malformed }
        self.label = label
        self.name = name
        self.table = table
        self.charset = charset
        self.length = Int(length)
        self.type = type
        self.flags = flags
        self.decimals = Int(decimals)
    }

    var described: SQLColumn {
        let (typeName, number) = jdbcType
        let isNumber = [0, 1, 2, 3, 4, 5, 8, 9, 246].contains(type)
        let precision: Int
        switch type {
        // The length includes the sign and the decimal point.
        case 0, 246: precision = length - (isUnsigned ? 0 : 1) - (decimals == 0 ? 0 : 1)
        case 15, 247, 248, 253, 254: precision = isBinary ? length : length / Self.characterBytesMax
        default: precision = length
        }
        return SQLColumn(
            label: label, name: name.isEmpty ? label : name, table: table,
            typeName: isNumber && isUnsigned ? "\(typeName) UNSIGNED" : typeName, type: number, precision: precision,
            scale: type == 0 || type == 246 ? decimals : 0, isNullable: flags & 1 == 0,
            isSigned: isNumber && !isUnsigned, isCaseSensitive: false, isAutoIncrement: flags & 512 != 0)
    }

    /// The JDBC driver's name for the type, and its java.sql.Types code.
    private var jdbcType: (String, Int) {
        switch type {
        case _ where isBoolean: (type == 1 ? "BOOLEAN" : "BIT", -7)
        case 0, 246: ("DECIMAL", 3)
        case 1: ("TINYINT", -6)
        case 2: ("SMALLINT", 5)
        case 3: ("INT", 4)
        case 4: ("FLOAT", 7)
        case 5: ("DOUBLE", 8)
        case 6: ("NULL", 0)
        case 7: ("TIMESTAMP", 93)
        case 8: ("BIGINT", -5)
        case 9: ("MEDIUMINT", 4)
        case 10: ("DATE", 91)
        case 11: ("TIME", 92)
        case 12: ("DATETIME", 93)
        case 13: ("YEAR", 91)
        case 16: ("BIT", -3)
        case 245: ("JSON", -1)
        case 249...252: isBinary ? ("BLOB", -4) : ("TEXT", -1)
        case 254: isBinary ? ("BINARY", -2) : ("CHAR", 1)
        case 255: ("GEOMETRY", -2)
        default: isBinary ? ("VARBINARY", -3) : ("VARCHAR", 12)
        }
    }
}
