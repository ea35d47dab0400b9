// SPDX-License-Identifier: Apache-2.0

import ClientText
import Engines
import Foundation
import Glibc
import Region
import Testing

@Suite struct TokenLoginsTests {
    /// What botocore's `generate_db_auth_token` gave at 2026-01-02 03:04:05 UTC.
    private static let token = """
        db.example.com:3306/?Action=connect&DBUser=jane.doe%2Bx&X-Amz-Algorithm=AWS4-HMAC-SHA256\
        &X-Amz-Credential=AKIDEXAMPLE%2F20260102%2Feu-west-1%2Frds-db%2Faws4_request&X-Amz-Date=20260102T030405Z\
        &X-Amz-Expires=900&X-Amz-SignedHeaders=host\
        &X-Amz-Signature=2f7c5eb4f324ba4f4e2db20e528959bf3513b082eadf91bb5a5390451c3e3dae
        """
    private static let user = "jane.doe+x"

    /// - Parameter policies: each a statement's effect and resource
    private func logins(_ policies: [(effect: String, resource: String)]? = nil) -> TokenLogins {
        let documents = policies?.map { effect, resource in
            #"{"Statement": {"Effect": "\#(effect)", "Action": "rds-db:connect", "Resource": "\#(resource)"}}"#
        }
        let key = TokenLogins.Key(
            id: "AKIDEXAMPLE", secret: "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY", policies: documents)
        var logins = TokenLogins(
            region: "eu-west-1", resource: "arn:aws:rds-db:eu-west-1:1:dbuser:cluster-A", keys: [key])
        logins.hosts = ["db.example.com:3306"]
        return logins
    }

    private func refusal(
        _ logins: TokenLogins, user: String = user, _ token: String = token, after: Int64 = 10
    ) -> String? {
        logins.refusal(of: user, Secret(token), now: 1_767_323_045 + after)
    }

    @Test func `a token needs a known key and is valid only for its user, host and lifetime`() {
        let logins = logins()
        #expect(refusal(logins) == nil)
        #expect(refusal(logins, after: 900) == "the token has expired")
        let misdirected = "the token is for another user, address or region"
        #expect(refusal(logins, user: "root") == misdirected)
        var elsewhere = logins
        elsewhere.hosts = ["db.example.com:5432"]
        #expect(refusal(elsewhere) == misdirected)
        var without = logins
        without.keys = []
        #expect(refusal(without) == "the access key is unknown or no longer valid")
        var other = logins
        other.keys[0].secret = "another"
        #expect(refusal(other) == "the token was signed with a different key")
        for text in ["", "secret"] { #expect(refusal(logins, text) == "the password is not a token") }
    }

    @Test func `a token login needs a policy that allows it and none that denies it`() {
        let allowed = ("Allow", "arn:aws:rds-db:*:*:dbuser:cluster-A/jane*")
        #expect(refusal(logins([allowed])) == nil)
        #expect(refusal(logins([("Allow", "arn:aws:rds-db:*:*:dbuser:cluster-B/*"), allowed])) == nil)
        for policies in [[], [("Allow", "arn:aws:rds-db:*:*:dbuser:cluster-B/*")], [allowed, ("Deny", "*")]] {
            #expect(refusal(logins(policies))?.hasPrefix("no policy allows") == true)
        }
        var unreadable = logins([allowed])
        unreadable.keys[0].policies?.append("{")
        #expect(refusal(unreadable) != nil)
    }

    /// An engine that outlives its instance's process keeps sending logins to that port.
    @Test func `the responder's port stays reserved while its engine is alive`() throws {
        var responder = TokenResponder()
        let port = try #require(responder?.port)
        var launch = Launch(path: "/bin/sleep", arguments: ["600"])
        launch.keptDescriptor = responder?.descriptor
        let engine = try ChildProcess.spawn(launch)
        responder = nil
        #expect(!LocalSocket.isFree(host: "127.0.0.1", port: port))
        engine.signal(SIGKILL)
        engine.wait()
        // A child forked by another test may hold it briefly.
        try until { LocalSocket.isFree(host: "127.0.0.1", port: port) }
    }

    @Test func `a responder answers LDAP binds and ignores other requests`() throws {
        let responder = try #require(TokenResponder())
        defer { responder.stop() }
        responder.start { user, password in user == "jane" && password.reveal() == "token" }
        func answer(to question: [UInt8]) throws -> [UInt8] {
            let client = try #require(
                LocalSocket.connect(host: "127.0.0.1", port: responder.port, timeoutMilliseconds: 60_000))
            defer { close(client) }
            #expect(send(client, question, question.count, Int32(MSG_NOSIGNAL)) == question.count)
            var room = [UInt8](repeating: 0, count: 100)
            let count = recv(client, &room, room.count, 0)
            return Array(room.prefix(max(0, count)))
        }
        for bind in LDAPBindTests.binds { #expect(try answer(to: bind)[9] == 0) }
        var wrong = LDAPBindTests.binds[0]
        wrong[25] = UInt8(ascii: "m")
        #expect(try answer(to: wrong)[9] == 49)
        #expect(try answer(to: Array("GET / HTTP/1.1\r\n\r\n".utf8)) == [])
    }
}
