// SPDX-License-Identifier: Apache-2.0

/// Parses RFC 8949 data items of definite or indefinite length.
///
/// `null` and `undefined` become nil and are omitted from lists and maps. Integers that do not fit in `Int64` become
/// doubles. Tag 1 turns its number into a timestamp. Other tags are ignored and yield their content.
struct CBORParser {
    private static let depthMax = 64
    /// A map may take one byte in the request, and a hundred in memory.
    private static let mapsMax = 100_000

    /// What an item begins with.
    private struct Head {
        /// The major type, 0 to 7: unsigned, negative, bytes, text, array, map, tag, and simple value or float.
        var type: UInt8
        /// The first byte's other five bits.
        var detail: UInt8
        /// A number, a length or a float's bits. Nil for an indefinite-length item, which ends with a break.
        var argument: UInt64?
    }

    private var rest: ArraySlice<UInt8>
    private var maps = 0

    init(_ bytes: [UInt8]) { rest = bytes[...] }

    /// The one item of a body. Throws `SerializationException` for anything else.
    mutating func document() throws(AWSError) -> AWSValue? {
        let value = try item(depth: 0)
        guard rest.isEmpty else { throw Self.malformed("unexpected data after the first item") }
        return value
    }

    private static func malformed(_ what: String) -> AWSError {
        AWSError("SerializationException", "The request is not valid CBOR: \(what).")
    }

    private mutating func take(_ count: UInt64) throws(AWSError) -> ArraySlice<UInt8> {
        guard count <= UInt64(rest.count) else { throw Self.malformed("unexpected end of input") }
        let taken = rest.prefix(Int(count))
        rest = rest.dropFirst(Int(count))
        return taken
    }

    private mutating func head() throws(AWSError) -> Head {
        guard let first = rest.popFirst() else { throw Self.malformed("unexpected end of input") }
        var head = Head(type: first >> 5, detail: first & 31)
        switch head.detail {
        case 0..<24: head.argument = UInt64(head.detail)
        case 24..<28:
            var number: UInt64 = 0
            for byte in try take(1 << UInt64(head.detail - 24)) { number = number << 8 | UInt64(byte) }
            head.argument = number
        case 31: break
        default: throw Self.malformed("an item has an invalid initial byte")
        }
        return head
    }

    private mutating func item(depth: Int) throws(AWSError) -> AWSValue? {
        guard depth < Self.depthMax else { throw Self.malformed("it is nested too deeply") }
        let start = try head()
        switch (start.type, start.argument) {
        case (0, let number?): return Self.number(number)
        case (1, let number?): return Self.negative(number)
        case (2, _): return .blob(try string(start))
        case (3, _):
            guard let text = try String(received: string(start)) else {
                throw Self.malformed("a text string is not valid UTF-8")
            }
            return .string(text)
        case (4, let count): return .list(try list(count, depth: depth + 1))
        case (5, let count): return .structure(try map(count, depth: depth + 1))
        case (6, let tag?):
            let value = try item(depth: depth + 1)
            guard tag == 1 else { return value }
            return try Self.time(value)
        case (7, let bits?): return try Self.simple(start.detail, bits)
        default: throw Self.malformed("unexpected indefinite length or break code")
        }
    }

    /// A string's bytes, which may come in chunks of its own type.
    private mutating func string(_ start: Head) throws(AWSError) -> [UInt8] {
        if let length = start.argument { return Array(try take(length)) }
        var bytes: [UInt8] = []
        while !takeBreak() {
            let chunk = try head()
            guard chunk.type == start.type, let length = chunk.argument else {
                throw Self.malformed("a string contains an invalid chunk")
            }
            bytes += try take(length)
        }
        return bytes
    }

    private mutating func list(_ count: UInt64?, depth: Int) throws(AWSError) -> [AWSValue] {
        var left = count
        var values: [AWSValue] = []
        while hasMore(&left) {
            if let value = try item(depth: depth) { values.append(value) }
        }
        return values
    }

    private mutating func map(_ count: UInt64?, depth: Int) throws(AWSError) -> [String: AWSValue] {
        maps += 1
        guard maps <= Self.mapsMax else { throw Self.malformed("it has too many maps") }
        var left = count
        var entries: [String: AWSValue] = [:]
        while hasMore(&left) {
            guard case .string(let key)? = try item(depth: depth) else { throw Self.malformed("a key is not a string") }
            entries[key] = try item(depth: depth)
        }
        return entries
    }

    /// Whether another element follows.
    ///
    /// - Parameter left: the number of remaining elements, or nil if a break follows the last one
    private mutating func hasMore(_ left: inout UInt64?) -> Bool {
        guard let count = left else { return !takeBreak() }
        guard count > 0 else { return false }
        left = count - 1
        return true
    }

    private mutating func takeBreak() -> Bool {
        guard rest.first == 0xff else { return false }
        rest = rest.dropFirst()
        return true
    }

    private static func number(_ number: UInt64) -> AWSValue {
        guard let integer = Int64(exactly: number) else { return .double(Double(number)) }
        return .integer(integer)
    }

    /// Decodes a negative integer, whose value is -1 - `distance`.
    private static func negative(_ distance: UInt64) -> AWSValue {
        guard let integer = Int64(exactly: distance) else { return .double(-1 - Double(distance)) }
        return .integer(-1 - integer)
    }

    private static func time(_ value: AWSValue?) throws(AWSError) -> AWSValue {
        let seconds: Double? =
            switch value {
            case .integer(let number): Double(number)
            case .double(let number): number
            default: nil
            }
        guard let moment = seconds.flatMap({ Timestamp(epochSeconds: $0) }) else {
            throw malformed("a timestamp is not a number of seconds")
        }
        return .timestamp(moment)
    }

    private static func simple(_ detail: UInt8, _ bits: UInt64) throws(AWSError) -> AWSValue? {
        switch detail {
        case 20: return .boolean(false)
        case 21: return .boolean(true)
        case 22, 23: return nil
        case 25: return .double(Double(Float16(bitPattern: UInt16(truncatingIfNeeded: bits))))
        case 26: return .double(Double(Float(bitPattern: UInt32(truncatingIfNeeded: bits))))
        case 27: return .double(Double(bitPattern: bits))
        default: throw malformed("unknown simple value")
        }
    }
}
