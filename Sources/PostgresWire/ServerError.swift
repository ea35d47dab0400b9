// SPDX-License-Identifier: Apache-2.0

public import NIOCore

/// The fields of an ErrorResponse or NoticeResponse that a proxy reads or makes itself.
///
/// Field types: <https://www.postgresql.org/docs/current/protocol-error-fields.html>.
public struct ServerError: Error, Equatable, Sendable {
    public var severity: String
    public var code: String
    public var message: String
    public var detail: String?
    public var hint: String?
    /// The server's function that raised it. Unlike the message, it is not translated. It is read, but never written.
    public var routine: String?

    public init(
        severity: String = "ERROR", code: String, message: String, detail: String? = nil, hint: String? = nil
    ) {
        self.severity = severity
        self.code = code
        self.message = message
        self.detail = detail
        self.hint = hint
    }

    public static func fatal(_ code: String, _ message: String) -> ServerError {
        ServerError(severity: "FATAL", code: code, message: message)
    }

    /// Reads the body of an ErrorResponse in `start ..< limit`; unknown fields are skipped.
    public init(body buffer: ByteBuffer, from start: Int, limit: Int) throws(PostgresWireError) {
        self.init(severity: "ERROR", code: "XX000", message: "")
        var index = start
        while index < limit, let field = buffer.getInteger(at: index, as: UInt8.self), field != 0 {
            guard let (text, next) = buffer.postgresString(at: index + 1, limit: limit) else {
                throw .malformed(kind: BackendMessage.error)
            }
            switch field {
            case UInt8(ascii: "V"): severity = text
            case UInt8(ascii: "S") where severity == "ERROR": severity = text
            case UInt8(ascii: "C"): code = text
            case UInt8(ascii: "M"): message = text
            case UInt8(ascii: "D"): detail = text
            case UInt8(ascii: "H"): hint = text
            case UInt8(ascii: "R"): routine = text
            default: break
            }
            index = next
        }
    }

    public func write(to buffer: inout ByteBuffer) {
        buffer.writePostgresMessage(BackendMessage.error) { body in
            func field(_ kind: Character, _ text: String) {
                body.writeInteger(kind.asciiValue ?? 0)
                body.writePostgresString(text)
            }
            field("S", severity)
            field("V", severity)
            field("C", code)
            field("M", message)
            if let detail { field("D", detail) }
            if let hint { field("H", hint) }
            body.writeInteger(UInt8(0))
        }
    }
}
