// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
internal import Foundation
package import SQLClient

/// The client-facing representation of Data API parameters and results.
///
/// <https://docs.aws.amazon.com/AmazonRDS/latest/AuroraUserGuide/data-api-operations.html> has the mapping of types.
package struct DataAPIFormat: Sendable {
    /// The size limit for a result that is formatted as JSON.
    private static let jsonBytesMax = 10 << 20

    /// Whether the result is returned as a single JSON string.
    package var isJSON = false
    /// Whether decimals are converted to longs or doubles, which may lose precision.
    package var roundsDecimals = false
    package var hasLongsAsText = false

    package init() {}

    private static func fault(_ shape: String, _ message: String) -> AWSError { AWSError(.rdsData, shape, message) }

    // MARK: - Parameters

    /// The value of a `SqlParameter`.
    package static func parameter(_ parameter: AWSValue) throws -> SQLParameter {
        guard let type = SQLParameter.TextType(rawValue: parameter["typeHint"]?.string ?? "") else {
            throw fault("ValidationException", "typeHint must be DATE, DECIMAL, JSON, TIME, TIMESTAMP or UUID.")
        }
        let name = parameter["name"]?.string ?? ""
        let fields = (parameter["value"]?.structure ?? [:]).filter { $0.key != "isNull" || $0.value.boolean == true }
        guard let field = fields.first else {
            throw fault("ValidationException", "Parameter \"\(name)\" has value not set")
        }
        guard fields.count == 1 else { throw fault("ValidationException", "Parameter \"\(name)\" has several values.") }
        switch (field.key, field.value) {
        case ("isNull", _): return .null
        case (_, .boolean(let flag)): return .boolean(flag)
        case (_, .integer(let number)): return .integer(number)
        case (_, .double(let number)): return .double(number)
        case (_, .blob(let bytes)): return .bytes(bytes)
        case (_, .string(let text)):
            guard type != .decimal || isDecimal(text) else {
                throw fault("ValidationException", "Parameter \"\(name)\" is not a decimal.")
            }
            guard type != .timestamp && type != .time || !hasOffset(text) else {
                throw fault("ValidationException", "Parameter \"\(name)\" has a time zone offset: give it in UTC.")
            }
            return .text(text, type)
        default: throw fault("ValidationException", "Array parameters are not supported.")
        }
    }

    /// Whether a time ends in an offset other than zero, which PostgreSQL would silently ignore.
    private static func hasOffset(_ text: String) -> Bool {
        let offset = text.utf8.drop { $0 != UInt8(ascii: ":") }.drop { !"+-".utf8.contains($0) }
        return offset.contains { "123456789".utf8.contains($0) }
    }

    /// MariaDB would silently ignore whatever follows the leading digits, as in `1,5`.
    private static func isDecimal(_ text: String) -> Bool {
        var rest = Array(text.utf8)[...]
        func skip(oneOf bytes: String) -> Bool { rest.first.map(bytes.utf8.contains) == true && rest.popFirst() != nil }
        func skipDigits() -> Bool {
            let count = rest.count
            while skip(oneOf: "0123456789") {}
            return rest.count < count
        }
        _ = skip(oneOf: "+-")
        let hasWhole = skipDigits()
        let hasFraction = skip(oneOf: ".") && skipDigits()
        guard hasWhole || hasFraction else { return false }
        guard skip(oneOf: "eE") else { return rest.isEmpty }
        _ = skip(oneOf: "+-")
        return skipDigits() && rest.isEmpty
    }

    // MARK: - Results

    /// The maximum size of a result as the engine sends it.
    var bytesMax: Int { isJSON ? Self.jsonBytesMax : 1 << 20 }

    /// A `Field`.
    package func field(_ value: SQLValue) throws -> AWSValue {
        switch value {
        case .null: return ["isNull": true]
        case .boolean(let flag): return ["booleanValue": .boolean(flag)]
        case .integer(let number):
            return hasLongsAsText ? ["stringValue": .string("\(number)")] : ["longValue": .integer(number)]
        case .double(let number): return ["doubleValue": try Self.finite(number)]
        case .decimal(let text):
            guard roundsDecimals else { return ["stringValue": .string(text)] }
            if let number = Int64(text) { return ["longValue": .integer(number)] }
            return ["doubleValue": try Self.finite(Double(text) ?? .nan)]
        case .text(let text): return ["stringValue": .string(text)]
        case .moment(let text): return ["stringValue": .string(Self.universal(text))]
        case .bytes(let bytes): return ["blobValue": .blob(bytes)]
        case .array(let elements, of: let kind): return ["arrayValue": try Self.array(elements, kind)]
        }
    }

    private static func finite(_ number: Double) throws -> AWSValue {
        guard number.isFinite else {
            throw fault("UnsupportedResultException", "NaN and Infinity values are not supported")
        }
        return .double(number)
    }

    private static func array(_ elements: [SQLValue], _ kind: SQLValue.ElementKind) throws -> AWSValue {
        // Arrays ignore the client's format options: integers are always numbers, and decimals are strings.
        let format = DataAPIFormat()
        let values = try elements.map { element in
            guard element != .null, let value = try format.field(element).structure?.values.first else {
                throw fault("UnsupportedResultException", "The result contains an array with NULL. Cast it to TEXT.")
            }
            return value
        }
        switch kind {
        case .boolean: return ["booleanValues": .list(values)]
        case .integer: return ["longValues": .list(values)]
        case .double: return ["doubleValues": .list(values)]
        case .text: return ["stringValues": .list(values)]
        }
    }

    /// AWS returns timestamps in UTC, without a zone suffix.
    private static func universal(_ text: String) -> String {
        // PostgreSQL omits the minutes of whole-hour offsets, and adds seconds to those of local mean time.
        guard let sign = text.dropFirst(19).firstIndex(where: "+-".contains), !text.hasSuffix("BC"),
            let local = Timestamp(iso8601: text[..<sign])
        else { return text }
        let parts = text[sign...].dropFirst().split(separator: ":").map { Int64(UInt8($0) ?? 0) }
        let offset = zip(parts, [3600, 60, 1]).reduce(0) { $0 + $1.0 * $1.1 }
        let moment = Timestamp(seconds: local.seconds + (text[sign] == "+" ? -offset : offset))
        let fraction = text.dropFirst(19).prefix { $0 == "." || $0.isNumber }
        return "\(moment.iso8601.prefix { !".Z".contains($0) }.replacing("T", with: " "))\(fraction)"
    }

    /// A `ColumnMetadata`.
    func column(_ column: SQLColumn) -> AWSValue {
        [
            "name": .string(column.name), "label": .string(column.label), "tableName": .string(column.table),
            "schemaName": "", "type": .integer(Int64(column.type)), "typeName": .string(column.typeName),
            "arrayBaseColumnType": .integer(Int64(column.elementType)), "nullable": .integer(column.isNullable ? 1 : 0),
            "precision": .integer(Int64(column.precision)), "scale": .integer(Int64(column.scale)),
            "isSigned": .boolean(column.isSigned), "isCaseSensitive": .boolean(column.isCaseSensitive),
            "isAutoIncrement": .boolean(column.isAutoIncrement), "isCurrency": false,
        ]
    }

    // MARK: - JSON

    /// A list with an object for each row.
    package func json(_ rows: [[SQLValue]], _ labels: [String]) throws -> String {
        var bytes = Array("[".utf8)
        for (index, row) in rows.enumerated() {
            bytes += (index == 0 ? "{" : ",{").utf8
            for (place, (label, value)) in zip(labels, row).enumerated() {
                if place > 0 { bytes.append(UInt8(ascii: ",")) }
                JSONCodec.quote(label, into: &bytes)
                bytes.append(UInt8(ascii: ":"))
                Self.write(try field(value), into: &bytes)
            }
            bytes.append(UInt8(ascii: "}"))
            guard bytes.count < Self.jsonBytesMax else { throw SQLFailure.tooLarge }
        }
        bytes.append(UInt8(ascii: "]"))
        return String(decoding: bytes, as: UTF8.self)
    }

    /// Writes a field's value or array as JSON.
    private static func write(_ value: AWSValue, into bytes: inout [UInt8]) {
        switch value {
        case .structure(let members):
            guard let member = members.first, member.key != "isNull" else {
                bytes += "null".utf8
                return
            }
            write(member.value, into: &bytes)
        case .list(let elements):
            bytes.append(UInt8(ascii: "["))
            for (index, element) in elements.enumerated() {
                if index > 0 { bytes.append(UInt8(ascii: ",")) }
                write(element, into: &bytes)
            }
            bytes.append(UInt8(ascii: "]"))
        case .boolean(let flag): bytes += "\(flag)".utf8
        case .integer(let number): bytes += "\(number)".utf8
        case .double(let number): bytes += "\(number)".utf8
        case .string(let text): JSONCodec.quote(text, into: &bytes)
        case .blob(let data): JSONCodec.quote(Data(data).base64EncodedString(), into: &bytes)
        case .timestamp(let moment): JSONCodec.quote(moment.iso8601, into: &bytes)
        }
    }
}
