// SPDX-License-Identifier: Apache-2.0

internal import CBorealis  // It may be the module that the compiler takes `MSG_NOSIGNAL` from.
internal import Engines
internal import Foundation
internal import Glibc
internal import Synchronization

/// Answers the LDAP binds by which an instance's engine has IAM tokens checked, on a loopback port of its own.
///
/// Whoever had that port in its place could let anybody in. So the engine inherits the listening socket: as long as one of its processes
/// lives, and asks, nobody else can have the port, whatever becomes of this process.
package final class TokenResponder: Sendable {
    /// Others have to wait for none longer than this many, each for so long.
    private static let clientsMax = 64
    private static let patience: Duration = .seconds(5)
    private static let backlogMicroseconds: UInt32 = 5_000

    package let descriptor: Int32
    package let port: Int
    private let clients = Atomic<Int>(0)

    /// Nil, with errno set, if there is no port.
    package init?() {
        guard let listener = LocalSocket.listen(host: RegionDefaults.host, port: 0) else { return nil }
        var (address, length) = (sockaddr_in(), socklen_t(MemoryLayout<sockaddr_in>.size))
        withUnsafeMutablePointer(to: &address) { pointer in
            _ = pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { getsockname(listener, $0, &length) }
        }
        descriptor = listener
        port = Int(UInt16(bigEndian: address.sin_port))
    }

    deinit { close(descriptor) }

    /// Answers from now on, until `stop`.
    ///
    /// - Parameter admits: whether somebody, named by an engine, gives a good password; called by several threads
    package func start(_ admits: @escaping @Sendable (_ user: String, _ password: Password) -> Bool) {
        Thread.detachNewThread { [self] in
            while let client = LineSocket.accept(descriptor) {
                while clients.load(ordering: .relaxed) >= Self.clientsMax { usleep(Self.backlogMicroseconds) }
                clients.add(1, ordering: .relaxed)
                Thread.detachNewThread { [self] in
                    defer {
                        close(client)
                        clients.subtract(1, ordering: .relaxed)
                    }
                    guard let bind = Self.receive(client) else { return }
                    let isAdmitted = TokenVerifier.user(of: bind.name).map { admits($0, bind.password) } ?? false
                    let answer = bind.answer(isAdmitted: isAdmitted)
                    _ = send(client, answer, answer.count, Int32(MSG_NOSIGNAL))
                }
            }
        }
    }

    /// No engine is left that would ask.
    package func stop() { shutdown(descriptor, Int32(SHUT_RDWR)) }

    /// Nil: what comes is none, or too slow.
    private static func receive(_ client: Int32) -> LDAPBind? {
        let end = ContinuousClock.now + patience
        var bytes: [UInt8] = []
        var chunk = [UInt8](repeating: 0, count: 4096)
        var look = pollfd(fd: client, events: Int16(POLLIN), revents: 0)
        while true {
            let left = Int32((end - .now) / .milliseconds(1))
            guard left > 0, poll(&look, 1, left) > 0 else { return nil }
            let count = recv(client, &chunk, chunk.count, 0)
            guard count > 0 else { return nil }
            bytes += chunk[..<count]
            do throws(LDAPBind.Malformed) { if let bind = try LDAPBind(bytes) { return bind } } catch { return nil }
        }
    }
}
