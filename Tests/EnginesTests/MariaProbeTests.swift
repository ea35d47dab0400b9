// SPDX-License-Identifier: Apache-2.0

import Engines
import Glibc
import MySQLWire
import Testing

@Suite struct MariaProbeTests {
    /// The server greets, asks for the plugin, and then accepts whatever comes.
    @Test(arguments: [("caching_sha2_password", true), ("sha256_password", false), ("mysql_clear_password", false)])
    func `a login switches only to MySQL's own plugin`(plugin: String, switches: Bool) throws {
        try withServer { client in
            let greeting = [10, 0] + [UInt8](repeating: 7, count: 44)
            let request = [0xfe] + Array("\(plugin)\0abcdefghijklmnopqrst\0".utf8)
            for (sequence, payload) in [(UInt8(0), greeting), (2, request), (4, [0, 0, 0, 2, 0, 0, 0])] {
                let packet = [UInt8(payload.count), 0, 0, sequence] + payload
                var answer = [UInt8](repeating: 0, count: 256)
                send(client, packet, packet.count, Int32(MSG_NOSIGNAL))
                let count = recv(client, &answer, answer.count, 0)
                // Anything longer than a farewell would be a password or its scramble.
                if sequence == 2 { #expect((count > 5) == switches) }
            }
        } connect: { path in
            let found = MariaProbe.knock(socket: path, user: "u", password: "p", timeoutMilliseconds: 10_000)
            #expect(found == .ready)
        }
    }

    @Test func `an error response counts as ready unless the server is shutting down`() {
        func judge(_ code: UInt16) -> EngineReadiness {
            MariaProbe.judge(MySQLServerError(code: code, state: "HY000", message: ""))
        }
        #expect(judge(1053) == .stopping)
        // Too many connections.
        #expect(judge(1040) == .ready)
    }
}
