// SPDX-License-Identifier: Apache-2.0

internal import ClientText

/// Decodes PostgreSQL's text values by type OID (pg_type.dat).
package enum PostgresValue {
    /// Types that AWS's Data API refuses to return, with its names for them.
    static let unsupported: [UInt32: String] = [
        18: "\"CHAR\"", 600: "POINT", 601: "LSEG", 602: "PATH", 603: "BOX", 604: "POLYGON", 628: "LINE", 718: "CIRCLE",
        790: "MONEY", 1186: "INTERVAL",
    ]
    /// Maps array types to their element types. Other arrays are returned as text.
    static let elements: [UInt32: UInt32] = [
        199: 114, 1000: 16, 1003: 19, 1005: 21, 1007: 23, 1009: 25, 1014: 1042, 1015: 1043, 1016: 20, 1021: 700,
        1022: 701, 1115: 1114, 1182: 1082, 1183: 1083, 1185: 1184, 1231: 1700, 1561: 1560, 2951: 2950, 3807: 3802,
    ]

    package static func read(_ text: String?, of type: UInt32) throws -> SQLValue {
        guard let text else { return .null }
        switch type {
        case 16: return .boolean(text == "t")
        case 17: return .bytes(try bytes(text))
        case 20, 21, 23: return Int64(text).map(SQLValue.integer) ?? .text(text)
        case 700, 701: return Double(text).map(SQLValue.double) ?? .text(text)
        case 1184: return .moment(text)
        case 1700: return .decimal(text)
        default:
            guard let element = elements[type] else { return .text(text) }
            return .array(try split(text).map { try read($0, of: element) }, of: kind(of: element))
        }
    }

    private static func kind(of type: UInt32) -> SQLValue.ElementKind {
        switch type {
        case 16: .boolean
        case 20, 21, 23: .integer
        case 700, 701: .double
        default: .text
        }
    }

    /// Decodes the hex format, `\x00ff`. A transaction that changes `bytea_output` gets another format.
    private static func bytes(_ text: String) throws -> [UInt8] {
        guard text.hasPrefix("\\x"), let bytes = [UInt8](hexadecimal: text.utf8.dropFirst(2)) else {
            throw SQLFailure.unsupported("a BYTEA that is not hexadecimal: set bytea_output to hex")
        }
        return bytes
    }

    /// The elements of `{1,NULL,"a b"}`: <https://www.postgresql.org/docs/current/arrays.html#ARRAYS-IO>.
    private static func split(_ text: String) throws -> [String?] {
        var rest = Array(text.utf8)[...]
        // Bounds that do not start at 1 appear as a prefix: `[0:1]={…}`.
        if rest.first == UInt8(ascii: "[") { rest = rest.drop { $0 != UInt8(ascii: "{") } }
        rest = rest.dropFirst().dropLast()
        guard rest.first != UInt8(ascii: "{") else { throw SQLFailure.unsupported("a multidimensional array") }
        var found: [String?] = []
        while !rest.isEmpty {
            let isQuoted = rest.first == UInt8(ascii: "\"")
            var element: [UInt8] = []
            if isQuoted {
                rest.removeFirst()
                while let byte = rest.popFirst(), byte != UInt8(ascii: "\"") {
                    // A backslash escapes the next byte.
                    element.append(byte == UInt8(ascii: "\\") ? rest.popFirst() ?? byte : byte)
                }
            } else {
                element = Array(rest.prefix { $0 != UInt8(ascii: ",") })
                rest.removeFirst(element.count)
            }
            let value = String(decoding: element, as: UTF8.self)
            found.append(value == "NULL" && !isQuoted ? nil : value)
            // The comma.
            rest = rest.dropFirst()
        }
        return found
    }
}
