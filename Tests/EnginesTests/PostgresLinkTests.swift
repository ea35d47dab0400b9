// SPDX-License-Identifier: Apache-2.0

import Engines
import Glibc
import Synchronization
import Testing

@Suite struct PostgresLinkTests {
    private final class Heard: Sendable { let login = Mutex("") }

    @Test func `the instance's own session overrides default_transaction_read_only`() throws {
        let heard = Heard()
        try withServer { client in
            var login = [UInt8](repeating: 0, count: 1024)
            let count = recv(client, &login, login.count, 0)
            let text = String(decoding: login.prefix(max(0, count)), as: UTF8.self)
            heard.login.withLock { $0 = text }
            // AuthenticationOk and ReadyForQuery.
            let welcome: [UInt8] = [82, 0, 0, 0, 8, 0, 0, 0, 0, 90, 0, 0, 0, 5, 73]
            send(client, welcome, welcome.count, Int32(MSG_NOSIGNAL))
        } connect: { path in
            _ = try PostgresLink(socket: path, user: "postgres", majorVersion: 15, timeoutMilliseconds: 10_000)
            let login = heard.login.withLock { $0 }
            #expect(login.contains("default_transaction_read_only\0off\0"))
        }
    }

    @Test func `an error in another language does not end the session`() throws {
        try withServer { client in
            let ready: [UInt8] = [90, 0, 0, 0, 5, 73]
            let fields = Array("SFEHLER\0VERROR\0C42601\0MSyntaxfehler\0\0".utf8)
            let row: [UInt8] = [68, 0, 0, 0, 11, 0, 1, 0, 0, 0, 1, 49]
            for answer in [ready, [69, 0, 0, 0, UInt8(4 + fields.count)] + fields + ready, row + ready] {
                var request = [UInt8](repeating: 0, count: 1024)
                recv(client, &request, request.count, 0)
                send(client, answer, answer.count, Int32(MSG_NOSIGNAL))
            }
        } connect: { path in
            let link = try PostgresLink(socket: path, user: "postgres", majorVersion: 15, timeoutMilliseconds: 10_000)
            #expect(throws: EngineError.self) { try link.query("SELEKT") }
            #expect(try link.query("SELECT 1") == ["1"])
        }
    }

    @Test func `an endless response is an error`() throws {
        try withServer { client in
            // A DataRow with one value, 100 MB of them, and ReadyForQuery.
            let row: [UInt8] = [68, 0, 1, 0, 10, 0, 1, 0, 1, 0, 0] + [UInt8](repeating: 120, count: 1 << 16)
            for _ in 0..<1600 { send(client, row, row.count, Int32(MSG_NOSIGNAL)) }
            send(client, [90, 0, 0, 0, 5, 73] as [UInt8], 6, Int32(MSG_NOSIGNAL))
        } connect: { path in
            let error = #expect(throws: EngineSilence.self) {
                try PostgresLink(socket: path, user: "postgres", majorVersion: 15, timeoutMilliseconds: 10_000)
            }
            #expect(error.map { "\($0)".contains("too long") } == true)
        }
    }
}
