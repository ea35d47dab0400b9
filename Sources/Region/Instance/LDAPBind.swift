// SPDX-License-Identifier: Apache-2.0

package import ClientText
internal import ProxyCore

/// A simple bind, the one request of LDAP that an engine makes to have a password checked, and the answer to it.
///
/// `SEQUENCE { messageID, [APPLICATION 0] { version, name, [0] password } }` in BER with definite lengths: RFC 4511,
/// 4.1.1, 4.2 and 5.1.
package struct LDAPBind: Sendable, Equatable {
    /// The input is not a simple bind, or is too long.
    package struct Malformed: Error, Equatable {}

    /// Enough for a token and a name.
    package static let bytesMax = IAMToken.lengthLimit + 4096

    private enum Tag {
        static let integer: UInt8 = 0x02
        static let text: UInt8 = 0x04
        static let enumeration: UInt8 = 0x0a
        static let sequence: UInt8 = 0x30
        static let bind: UInt8 = 0x60
        static let answer: UInt8 = 0x61
        static let password: UInt8 = 0x80
    }

    /// The message id as the client encoded it, echoed in the response.
    private let number: [UInt8]
    package let name: String
    package let password: Secret

    /// Parses the bytes received so far; nil if the message is incomplete.
    package init?(_ bytes: [UInt8]) throws(Malformed) {
        // Reject other protocols immediately instead of waiting for more input.
        guard bytes.first ?? Tag.sequence == Tag.sequence else { throw Malformed() }
        guard var message = try Self.element(bytes[...])?.content else { return nil }
        number = Array(try Self.take(Tag.integer, from: &message))
        var bind = try Self.take(Tag.bind, from: &message)
        let version = try Self.take(Tag.integer, from: &bind)
        let name = String(validating: try Self.take(Tag.text, from: &bind), as: UTF8.self)
        let password = String(validating: try Self.take(Tag.password, from: &bind), as: UTF8.self)
        guard (1...4).contains(number.count), version.elementsEqual([3]), let name, let password else {
            throw Malformed()
        }
        self.name = name
        self.password = Secret(password)
    }

    /// `success` or `invalidCredentials`, and no reason.
    package func answer(isAdmitted: Bool) -> [UInt8] {
        let result = [Tag.answer, 7, Tag.enumeration, 1, isAdmitted ? 0 : 49, Tag.text, 0, Tag.text, 0]
        let content = [Tag.integer, UInt8(number.count)] + number + result
        return [Tag.sequence, UInt8(content.count)] + content
    }

    // MARK: - BER

    private typealias Element = (tag: UInt8, content: ArraySlice<UInt8>, rest: ArraySlice<UInt8>)

    /// The first element and what follows it; nil if it is incomplete.
    private static func element(_ bytes: ArraySlice<UInt8>) throws(Malformed) -> Element? {
        var rest = bytes
        guard let tag = rest.popFirst(), let first = rest.popFirst() else { return nil }
        var length = Int(first)
        if first >= 0x80 {
            let count = Int(first & 0x7f)
            guard (1...4).contains(count) else { throw Malformed() }
            guard rest.count >= count else { return nil }
            length = rest.prefix(count).reduce(0) { $0 << 8 | Int($1) }
            rest = rest.dropFirst(count)
        }
        guard length <= bytesMax else { throw Malformed() }
        return rest.count >= length ? (tag, rest.prefix(length), rest.dropFirst(length)) : nil
    }

    private static func take(_ tag: UInt8, from bytes: inout ArraySlice<UInt8>) throws(Malformed) -> ArraySlice<UInt8> {
        guard let found = try element(bytes), found.tag == tag else { throw Malformed() }
        bytes = found.rest
        return found.content
    }
}
