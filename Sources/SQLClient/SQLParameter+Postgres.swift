// SPDX-License-Identifier: Apache-2.0

internal import NIOCore

extension SQLParameter {
    /// The type's OID, or 0 to let the server infer it.
    var postgresType: UInt32 {
        switch self {
        case .null: return 0
        case .boolean: return 16
        case .bytes: return 17
        case .integer: return 20
        case .double: return 701
        case .text(_, let type):
            switch type {
            case .text: return 25
            case .date: return 1082
            case .decimal: return 1700
            case .json: return 3802
            case .time: return 1083
            case .timestamp: return 1114
            case .uuid: return 2950
            }
        }
    }

    /// 0 is text, 1 is binary.
    var postgresFormat: UInt16 { if case .bytes = self { 1 } else { 0 } }

    /// Writes the length and the value for a Bind message.
    func writePostgres(to body: inout ByteBuffer) {
        let bytes: [UInt8]
        switch self {
        case .null:
            body.writeInteger(Int32(-1))
            return
        case .boolean(let flag): bytes = Array((flag ? "t" : "f").utf8)
        case .integer(let number): bytes = Array("\(number)".utf8)
        case .double(let number): bytes = Array("\(number)".utf8)
        case .bytes(let value): bytes = value
        case .text(let text, _): bytes = Array(text.utf8)
        }
        body.writeInteger(Int32(bytes.count))
        body.writeBytes(bytes)
    }
}
