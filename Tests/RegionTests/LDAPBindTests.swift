// SPDX-License-Identifier: Apache-2.0

import Region
import Testing

@Suite struct LDAPBindTests {
    private static let name = [UInt8]("cn=jane".utf8)
    private static let password = [UInt8]("token".utf8)

    /// As libldap writes it for PostgreSQL, with lengths of one byte, and as the plugin of MariaDB does, with lengths of four.
    static let binds: [[UInt8]] = [
        [0x30, 24, 2, 1, 1, 0x60, 19, 2, 1, 3, 4, 7] + name + [0x80, 5] + password,
        [0x30, 0x84, 0, 0, 0, 36, 2, 1, 1, 0x60, 0x84, 0, 0, 0, 27, 2, 1, 3, 4, 0x84, 0, 0, 0, 7] + name
            + [0x80, 0x84, 0, 0, 0, 5] + password,
    ]

    @Test(arguments: binds) func `a bind is read once all of it is there`(bytes: [UInt8]) throws {
        for count in 0..<bytes.count { #expect(try LDAPBind(Array(bytes[..<count])) == nil) }
        // Trailing bytes are ignored.
        for bytes in [bytes, bytes + [0x30, 5, 2, 1, 2, 0x42, 0]] {
            let bind = try #require(try LDAPBind(bytes))
            #expect(bind.name == "cn=jane" && bind.password.reveal() == "token")
            #expect(bind.answer(isAdmitted: true) == [0x30, 12, 2, 1, 1, 0x61, 7, 10, 1, 0, 4, 0, 4, 0])
            #expect(bind.answer(isAdmitted: false) == [0x30, 12, 2, 1, 1, 0x61, 7, 10, 1, 49, 4, 0, 4, 0])
        }
    }

    @Test func `a response has the message id of its request`() throws {
        var bytes = Self.binds[0]
        bytes.replaceSubrange(1..<5, with: [26, 2, 3, 1, 2, 3])
        let bind = try #require(try LDAPBind(bytes))
        #expect(bind.answer(isAdmitted: true) == [0x30, 14, 2, 3, 1, 2, 3, 0x61, 7, 10, 1, 0, 4, 0, 4, 0])
    }

    /// Offsets in the first bind, and the bytes to put there.
    @Test(arguments: [
        (0, 0x31, "no message"), (1, 0x80, "no definite length"), (5, 0x63, "a search"), (9, 2, "LDAP version 2"),
        (11, 99, "a name that is longer than its bind"), (19, 0xa3, "SASL"), (12, 0xff, "no UTF-8"),
    ])
    func `anything but a simple LDAPv3 bind is refused`(place: Int, byte: UInt8, what: String) {
        var bytes = Self.binds[0]
        bytes[place] = byte
        #expect(throws: LDAPBind.Malformed.self, "\(what)") { try LDAPBind(bytes) }
    }

    /// Length fields can be arbitrary, but the result must not be larger than the input.
    @Test(arguments: binds) func `no single-byte change causes a trap or an over-read`(bytes: [UInt8]) {
        for place in bytes.indices {
            for byte in UInt8.min...UInt8.max {
                var changed = bytes
                changed[place] = byte
                let bind = try? LDAPBind(changed)
                #expect(bind.map { $0.name.utf8.count + $0.password.bytes.count <= bytes.count } ?? true)
            }
        }
    }

    @Test func `a declared length too large for a token is refused at once`() {
        #expect(throws: LDAPBind.Malformed.self) { try LDAPBind([0x30, 0x83, 1, 0, 0]) }
        #expect(throws: LDAPBind.Malformed.self) { try LDAPBind([0x30, 0x85, 0, 0, 0, 0, 1]) }
    }
}
