// SPDX-License-Identifier: Apache-2.0

import NIOCore
import PostgresWire

/// Replaces a client's statement names with the pool's in a query text, and undoes that in the server's error.
struct StatementRenaming {
    private struct Name {
        var client: [UInt8]
        var server: [UInt8]
        /// The bytes that spell the name in the client's text.
        var range: Range<Int>
    }

    /// In the client's encoding. Positions in errors are exact if it is UTF-8 or ASCII.
    private let text: [UInt8]
    private var names: [Name] = []

    init(in text: [UInt8]) { self.text = text }

    var isEmpty: Bool { names.isEmpty }

    /// Names must be added in the order of the text.
    mutating func rename(_ client: some Sequence<UInt8>, at range: Range<Int>, to server: String) {
        guard range.lowerBound >= names.last?.range.upperBound ?? 0, range.upperBound <= text.count else { return }
        names.append(Name(client: Array(client), server: Array(server.utf8), range: range))
    }

    var serverText: [UInt8] {
        var result: [UInt8] = []
        var at = 0
        for name in names {
            result += text[at..<name.range.lowerBound]
            result += name.server
            at = name.range.upperBound
        }
        return result + text[at...]
    }

    /// Translates the body of an ErrorResponse into the whole message that the client's own text would have caused.
    func clientError(from body: some Collection<UInt8>) -> ByteBuffer {
        var error = ByteBuffer()
        error.writePostgresMessage(BackendMessage.error) { out in
            for field in body.split(separator: 0) {
                var value = Array(field.dropFirst())
                if field.first == UInt8(ascii: "M") { value = clientMessage(value) }
                if field.first == UInt8(ascii: "P"), let position = Int32(String(decoding: value, as: UTF8.self)) {
                    value = Array(String(clientPosition(Int(position))).utf8)
                }
                out.writeBytes(field.prefix(1))
                out.writePostgresString(value)
            }
            out.writeInteger(UInt8(0))
        }
        return error
    }

    /// Replaces whole words, because the quotes around a name depend on `lc_messages`.
    private func clientMessage(_ message: [UInt8]) -> [UInt8] {
        var result: [UInt8] = []
        var rest = message[...]
        while !rest.isEmpty {
            let word = rest.prefix(max(1, rest.prefix(while: Self.isWordByte).count))
            result += names.first { $0.server[...] == word }?.client[...] ?? word
            rest = rest.dropFirst(word.count)
        }
        return result
    }

    private static func isWordByte(_ byte: UInt8) -> Bool {
        switch Unicode.Scalar(byte) {
        case "a"..."z", "A"..."Z", "0"..."9", "_": true
        default: false
        }
    }

    /// Positions count characters, from 1.
    private func clientPosition(_ position: Int) -> Int {
        var (at, client, server) = (0, 0, 0)
        for name in names {
            let end = server + characters(at..<name.range.lowerBound) + name.server.count
            if position <= end { break }
            client += characters(at..<name.range.upperBound)
            (at, server) = (name.range.upperBound, end)
        }
        return position - server + client
    }

    private func characters(_ range: Range<Int>) -> Int { text[range].count { !UTF8.isContinuation($0) } }
}
