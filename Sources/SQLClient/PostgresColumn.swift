// SPDX-License-Identifier: Apache-2.0

internal import NIOCore
internal import PostgresWire

/// A result column from a RowDescription message.
struct PostgresColumn {
    /// How the JDBC driver describes a type: its java.sql.Types code, and its size in digits or characters.
    private typealias Traits = (type: Int, precision: Int, scale: Int)

    private static let unlimited = Int(Int32.max)
    private static let enumeration = 12
    private static let array = 2003
    private static let serials = ["int2": "smallserial", "int4": "serial", "int8": "bigserial"]

    /// The column's name in the statement.
    let name: String
    /// The table's OID, or 0 for a computed column.
    let table: UInt32
    /// The column's attribute number in that table.
    let attribute: Int16
    let type: UInt32
    /// The type modifier, such as a declared length, or -1 if there is none.
    let modifier: Int32

    static func read(_ message: ByteBuffer) throws -> [PostgresColumn] {
        var rest = message
        rest.moveReaderIndex(forwardBy: 5)
        guard let count = rest.readInteger(as: UInt16.self) else {
            throw PostgresWireError.malformed(kind: BackendMessage.rowDescription)
        }
        var columns: [PostgresColumn] = []
        for _ in 0..<count {
            // Skip the type size before the modifier, and the format code after it.
            guard let name = rest.readNullTerminatedString(), let table = rest.readInteger(as: UInt32.self),
                let attribute = rest.readInteger(as: Int16.self), let type = rest.readInteger(as: UInt32.self),
                rest.readInteger(as: Int16.self) != nil, let modifier = rest.readInteger(as: Int32.self),
                rest.readInteger(as: Int16.self) != nil
            else { throw PostgresWireError.malformed(kind: BackendMessage.rowDescription) }
            columns.append(
                PostgresColumn(name: name, table: table, attribute: attribute, type: type, modifier: modifier))
        }
        return columns
    }

    /// Describes the column, adding details from the catalog.
    ///
    /// - Parameter name: the column's name in its table, or nil for a computed column
    func described(
        typeName: String, isEnum: Bool, table: String, name: String?, isNullable: Bool, isAutoIncrement: Bool
    ) -> SQLColumn {
        let traits = traits(of: type)
        let element = PostgresValue.elements[type]
        return SQLColumn(
            label: self.name, name: name ?? self.name, table: table,
            typeName: isAutoIncrement ? Self.serials[typeName] ?? typeName : typeName,
            type: isEnum ? Self.enumeration : element == nil ? traits.type : Self.array,
            elementType: element.map { self.traits(of: $0).type } ?? 0, precision: traits.precision,
            scale: traits.scale, isNullable: isNullable, isSigned: [20, 21, 23, 700, 701, 1700].contains(type),
            isCaseSensitive: [19, 25, 1042, 1043].contains(type) || isEnum, isAutoIncrement: isAutoIncrement)
    }

    private func traits(of type: UInt32) -> Traits {
        // The modifier stores the length or precision plus 4.
        let declared = Int(modifier) - 4
        switch type {
        case 16: return (-7, 1, 0)
        case 17: return (-2, Self.unlimited, 0)
        case 19, 25: return (12, Self.unlimited, 0)
        case 20: return (-5, 19, 0)
        case 21: return (5, 5, 0)
        case 23: return (4, 10, 0)
        case 700: return (7, 8, 8)
        case 701: return (8, 17, 17)
        case 1042: return (1, declared < 0 ? Self.unlimited : declared, 0)
        case 1043: return (12, declared < 0 ? Self.unlimited : declared, 0)
        case 1082: return (91, 13, 0)
        case 1083: return (92, 15, 6)
        case 1114: return (93, 29, 6)
        case 1184: return (1111, 35, 6)
        // The scale is a signed number of 11 bits.
        case 1700: return declared < 0 ? (2, 0, 0) : (2, declared >> 16, (declared & 0x7ff ^ 0x400) - 0x400)
        default: return (1111, Self.unlimited, 0)
        }
    }
}
