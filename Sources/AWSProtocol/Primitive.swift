// SPDX-License-Identifier: Apache-2.0

internal import ClientText

/// The text encoding of primitive values in forms and XML.
enum Primitive {
    /// Throws `MalformedInput`; `path` is the parameter's name for its message.
    static func read(_ text: String, as shape: Shape, at path: String) throws(AWSError) -> AWSValue {
        switch shape {
        case .string: return .string(text)
        case .integer:
            if let value = Int32(text) { return .integer(Int64(value)) }
        case .long:
            if let value = Int64(text) { return .integer(value) }
        case .boolean:
            switch text.lowercased() {
            case "true": return .boolean(true)
            case "false": return .boolean(false)
            default: break
            }
        case .timestamp:
            if let value = Timestamp(iso8601: text) { return .timestamp(value) }
        case .double, .float:
            if let value = Double(text) { return .double(value) }
        case .blob:
            if let value = Base64.decode(text) { return .blob(value) }
        case .structure, .list, .map: break
        }
        throw .malformed("\(path): `\(text.prefix(100))` is not \(expected(shape)).")
    }

    /// Nil if the value does not match the shape, which is a bug in the handler.
    static func write(_ value: AWSValue, as shape: Shape) -> String? {
        switch (shape, value) {
        case (.string, .string(let text)): text
        case (.integer, .integer(let number)), (.long, .integer(let number)): String(number)
        case (.boolean, .boolean(let flag)): flag ? "true" : "false"
        case (.timestamp, .timestamp(let moment)): moment.iso8601
        case (.double, .double(let number)), (.float, .double(let number)): String(number)
        case (.double, .integer(let number)), (.float, .integer(let number)): String(number)
        case (.blob, .blob(let bytes)): Base64.encode(bytes)
        default: nil
        }
    }

    private static func expected(_ shape: Shape) -> String {
        switch shape {
        case .integer: "a 32-bit integer"
        case .long: "a 64-bit integer"
        case .boolean: "true or false"
        case .timestamp: "a timestamp, such as 2015-08-30T12:36:00Z"
        case .double, .float: "a number"
        case .blob: "base64"
        case .string, .structure, .list, .map: "of the expected type"
        }
    }
}
