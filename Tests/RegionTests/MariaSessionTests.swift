// SPDX-License-Identifier: Apache-2.0

import COpenSSL
import Engines
import Foundation
import Glibc
import Region
import Synchronization
import Testing

@Suite struct MariaSessionTests {
    /// Listens on a port of 127.0.0.1 without accepting connections.
    private final class Listener: Sendable {
        let descriptor: Int32
        let port: Int

        init() throws {
            descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
            var address = sockaddr_in()
            address.sin_family = sa_family_t(AF_INET)
            address.sin_addr.s_addr = UInt32(0x7f00_0001).bigEndian
            var length = socklen_t(MemoryLayout<sockaddr_in>.size)
            let (listener, size) = (descriptor, length)
            let isListening = withUnsafeMutablePointer(to: &address) { pointer in
                pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                    bind(listener, $0, size) == 0 && listen(listener, 128) == 0
                        && getsockname(listener, $0, &length) == 0
                }
            }
            port = Int(UInt16(bigEndian: address.sin_port))
            try #require(isListening)
        }

        deinit { close(descriptor) }
    }

    private final class Watch: Sendable {
        let isOver = Mutex(false)
        let lost = Mutex(0)
    }

    /// A descriptor that is closed a second time may be another thread's by then.
    @Test func `a login that fails closes its connection once`() throws {
        let (listener, watch) = (try Listener(), Watch())
        Thread.detachNewThread {
            while !watch.isOver.withLock({ $0 }) {
                let other = open("/dev/null", O_RDONLY | O_CLOEXEC)
                if close(other) != 0 { watch.lost.withLock { $0 += 1 } }
            }
        }
        for _ in 0..<100 {
            _ = try? MariaSession(
                .remote("127.0.0.1", port: listener.port, authority: nil), user: "u", password: "p",
                timeoutMilliseconds: 1)
        }
        watch.isOver.withLock { $0 = true }
        let lost = watch.lost.withLock { $0 }
        #expect(lost == 0)
    }

    /// Lets a client in, and answers its first statement only when the second arrives.
    private static func serveLate(_ listener: Listener) {
        let client = accept(listener.descriptor, nil, nil)
        defer { close(client) }
        var request = [UInt8](repeating: 0, count: 256)
        let welcome: [UInt8] = [7, 0, 0, 2, 0, 0, 0, 2, 0, 0, 0]
        for reply in [greeting, welcome, [], [7, 0, 0, 1, 0, 0, 0, 2, 0, 0, 0]] {
            send(client, reply, reply.count, Int32(MSG_NOSIGNAL))
            guard recv(client, &request, request.count, 0) > 0 else { return }
        }
    }

    @Test func `a late response is not taken for that of the next statement`() throws {
        // On a busy machine, the login may time out too.
        var found: MariaSession?
        for _ in 0..<50 where found == nil {
            let listener = try Listener()
            Thread.detachNewThread { Self.serveLate(listener) }
            found = try? MariaSession(
                .remote("127.0.0.1", port: listener.port, authority: nil), user: "u", password: "p",
                timeoutMilliseconds: 200)
        }
        let session = try #require(found)
        #expect(throws: EngineSilence.self) { try session.run("DO 1") }
        #expect(throws: EngineSilence.self) { try session.run("DO 2") }
    }

    private static let greeting = [46, 0, 0, 0, 10, 0] + [UInt8](repeating: 7, count: 44)

    private final class Heard: Sendable { let login = Mutex("") }

    /// Greets a client as MariaDB does, and lets it in once it has logged in over TLS.
    private static func serve(_ listener: Listener, _ identity: LocalAuthority.Identity, _ heard: Heard) {
        let client = accept(listener.descriptor, nil, nil)
        defer { close(client) }
        var request = [UInt8](repeating: 0, count: 36)
        guard send(client, greeting, greeting.count, 0) == greeting.count,
            recv(client, &request, request.count, Int32(MSG_WAITALL)) == request.count
        else { return }
        // The first caller initializes OpenSSL for the process, and the client has done so by now.
        bx_openssl_begin()
        let context = SSL_CTX_new(TLS_server_method())
        defer { SSL_CTX_free(context) }
        SSL_CTX_use_certificate_chain_file(context, identity.certificate)
        SSL_CTX_use_PrivateKey_file(context, identity.key, SSL_FILETYPE_PEM)
        let tls = SSL_new(context)
        defer { SSL_free(tls) }
        SSL_set_fd(tls, client)
        guard SSL_accept(tls) == 1 else { return }
        var login = [UInt8](repeating: 0, count: 256)
        SSL_read(tls, &login, Int32(login.count))
        let text = String(decoding: login, as: UTF8.self)
        heard.login.withLock { $0 = text }
        let welcome: [UInt8] = [7, 0, 0, 3, 0, 0, 0, 2, 0, 0, 0]
        SSL_write(tls, welcome, Int32(welcome.count))
    }

    /// An impostor could pass the login on to the real server.
    @Test func `a login is sent only to a server with a trusted certificate for its host`() throws {
        let directory = FileManager.default.temporaryDirectory.path + "/session-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: directory) }
        for name in ["ours", "theirs"] {
            try FileManager.default.createDirectory(atPath: "\(directory)/\(name)", withIntermediateDirectories: true)
            _ = try LocalAuthority(directory: "\(directory)/\(name)")
        }
        for (issuer, named, host, isBelieved) in [
            ("ours", "127.0.0.1", "127.0.0.1", true), ("ours", "127.0.0.2", "127.0.0.1", false),
            ("theirs", "127.0.0.1", "127.0.0.1", false), ("ours", "localhost", "localhost", true),
            ("ours", "other", "localhost", false),
        ] {
            let identity = try LocalAuthority(directory: "\(directory)/\(issuer)")
                .serverIdentity(role: "engine", hosts: [named])
            let (listener, heard) = (try Listener(), Heard())
            Thread.detachNewThread { Self.serve(listener, identity, heard) }
            let session = try? MariaSession(
                .remote(host, port: listener.port, authority: "\(directory)/ours/authority.pem"),
                user: "rdsrepladmin", password: "secret", timeoutMilliseconds: 10_000)
            let login = heard.login.withLock { $0 }
            #expect((session != nil) == isBelieved, "\(issuer), \(named)")
            #expect(login.contains("rdsrepladmin") == isBelieved, "\(issuer), \(named)")
        }
    }
}
