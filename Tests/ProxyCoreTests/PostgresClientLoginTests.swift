// SPDX-License-Identifier: Apache-2.0

import NIOCore
import PostgresWire
import ProxyCore
import Testing

@Suite struct PostgresClientLoginTests {
    @Test func `a client cannot ask for encryption forever`() throws {
        var login = PostgresClientLogin(policy: .init(offersTLS: false, requiresTLS: false))
        let failures = try (0..<4).map { _ in
            var request = ByteBuffer()
            StartupPacket.writeSSLRequest(to: &request)
            return if case .fail = try login.receive(&request, serverNonce: { "" }) { true } else { false }
        }
        #expect(failures == [false, false, false, true])
    }
}
