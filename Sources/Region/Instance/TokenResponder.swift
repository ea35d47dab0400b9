// SPDX-License-Identifier: Apache-2.0

internal import CBorealis  // The compiler may resolve `MSG_NOSIGNAL` from this module.
package import ClientText
internal import Engines
internal import Foundation
internal import Glibc
internal import Synchronization
internal import Threads

/// Answers the LDAP binds by which an instance's engine has IAM tokens checked, on a loopback port of its own.
///
/// Any process that took over the port could authorize any login. The engine therefore inherits the listening socket:
/// while any engine process is alive, the port cannot be taken, even if this process dies.
package final class TokenResponder: Sendable {
    /// The limit on concurrent clients and the timeout for each, which bound how long others wait.
    private static let clientsMax = 64
    private static let patience: Duration = .seconds(5)
    private static let backlogMicroseconds: UInt32 = 5_000

    package let descriptor: Int32
    package let port: Int
    private let clients = Atomic<Int>(0)

    /// Nil, with errno set, if there is no port.
    package init?() {
        guard let listener = LocalSocket.listen(host: RegionDefaults.host, port: 0) else { return nil }
        descriptor = listener
        port = Int(UInt16(bigEndian: LocalSocket.address(of: listener).sin_port))
    }

    deinit { close(descriptor) }

    /// Serves binds until `stop`.
    ///
    /// - Parameter admits: whether the password is valid for the user; called by several threads
    package func start(_ admits: @escaping @Sendable (_ user: String, _ password: Secret) -> Bool) {
        startThread("accept") { [self] in
            while let client = LineSocket.accept(descriptor) {
                while clients.load(ordering: .relaxed) >= Self.clientsMax { usleep(Self.backlogMicroseconds) }
                clients.add(1, ordering: .relaxed)
                startThread("token") { [self] in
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

    /// Call only when no engine process is left.
    package func stop() { shutdown(descriptor, Int32(SHUT_RDWR)) }

    /// Nil if the client sends no valid bind in time.
    private static func receive(_ client: Int32) -> LDAPBind? {
        let end = ContinuousClock.now + patience
        var bytes: [UInt8] = []
        var chunk = [UInt8](repeating: 0, count: 4096)
        var look = pollfd(fd: client, events: Int16(POLLIN), revents: 0)
        while true {
            let left = Int32((end - .now).inMilliseconds)
            guard left > 0, poll(&look, 1, left) > 0 else { return nil }
            let count = recv(client, &chunk, chunk.count, 0)
            guard count > 0 else { return nil }
            bytes += chunk[..<count]
            do throws(LDAPBind.Malformed) { if let bind = try LDAPBind(bytes) { return bind } } catch { return nil }
        }
    }
}
