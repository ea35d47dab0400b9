// SPDX-License-Identifier: Apache-2.0

import ClientText
import NIOCore
import PostgresWire
import ProxyCore
import Testing

/// What the proxy reveals to a PostgreSQL server, or to an impostor.
@Suite struct PostgresBackendLoginTests {
    private let password = Secret("secret")

    /// A login that is waiting for the server's first authentication request.
    private func begun(tls: Bool, verifiesServer: Bool) throws -> PostgresBackendLogin {
        var login = PostgresBackendLogin(
            credentials: BackendCredentials(user: "app", password: password), database: "app", tls: .prefer,
            clientNonce: "abc", verifiesServer: verifiesServer)
        _ = login.start()
        var answer = ByteBuffer(string: tls ? "S" : "N")
        _ = try login.receive(&answer) { _, _ in [] }
        if tls { _ = login.encrypted() }
        return login
    }

    /// The proxy's reply to an authentication message, from byte `start` on; nil if the proxy aborts.
    private func reply(
        _ login: inout PostgresBackendLogin, to code: UInt32, _ text: String = "", from start: Int = 5
    ) throws -> String? {
        var bytes = ByteBuffer()
        bytes.writePostgresMessage(BackendMessage.authentication) {
            $0.writeInteger(code)
            $0.writeString(text)
        }
        let action = try login.receive(&bytes) { salt, iterations in
            PasswordDigests.saltedPassword(password, salt: salt, iterations: iterations)
        }
        switch action {
        case .send(let sent): return String(decoding: sent.readableBytesView.dropFirst(start), as: UTF8.self)
        case .fail(let error):
            #expect(error.code == "28000" && error.message.contains("SCRAM"))
            return nil
        case .more, .startTLS, .ready:
            Issue.record("the login is in an unexpected state")
            return nil
        }
    }

    @Test func `with server verification on, the password is sent only over TLS`() throws {
        for (tls, verifiesServer) in [(false, false), (true, false), (true, true)] {
            var login = try begun(tls: tls, verifiesServer: verifiesServer)
            let told = try reply(&login, to: 3)
            #expect(told == "secret\0")
        }
        // AuthenticationOk, cleartext, md5.
        for code in [0, 3, 5] as [UInt32] {
            var login = try begun(tls: false, verifiesServer: true)
            let told = try reply(&login, to: code, "salt")
            #expect(told == nil)
        }
    }

    @Test func `without TLS a server proves by SCRAM that it knows the password`() throws {
        var login = try begun(tls: false, verifiesServer: true)
        var server = SCRAMServer(verifier: SCRAMVerifier(password: password, salt: [1, 2, 3, 4], iterations: 4))
        // Skips the mechanism name and the length.
        let first = try reply(&login, to: 10, "SCRAM-SHA-256\0\0", from: 23)
        let challenge = try server.receiveFirst(try #require(first), serverNonce: "def")
        let proof = try reply(&login, to: 11, challenge)
        var hasty = login
        let early = try reply(&hasty, to: 0)
        #expect(early == nil)
        let signature = try server.receiveFinal(try #require(proof))
        let silence = try reply(&login, to: 12, try #require(signature))
        #expect(silence == "")
        var curious = login
        let told = try reply(&curious, to: 3)
        #expect(told == nil)
        let accepted = try reply(&login, to: 0)
        #expect(accepted == "")
    }
}
