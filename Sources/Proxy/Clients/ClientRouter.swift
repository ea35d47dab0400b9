// SPDX-License-Identifier: Apache-2.0

import NIOConcurrencyHelpers
import NIOCore

/// Finds the client that a cancel request or a KILL is for, in this process or another.
///
/// A client's number encodes its proxy and its event loop, so no shared table is needed.
///
/// A request completes only once the server has handled it. Drivers wait for that before they send their next
/// statement, which it could otherwise hit.
final class ClientRouter: Sendable {
    /// The low bits of a client's number, which tell it from the other clients of its proxy.
    static let clientBits = 23

    private let configuration: NIOLockedValueBox<ProxyConfiguration>
    private let loops: NIOLockedValueBox<[NIOLoopBound<LoopContext>]> = .init([])

    init(_ configuration: ProxyConfiguration) { self.configuration = NIOLockedValueBox(configuration) }

    func attach(_ loops: [NIOLoopBound<LoopContext>]) { self.loops.withLockedValue { $0 = loops } }

    func configure(_ configuration: ProxyConfiguration) { self.configuration.withLockedValue { $0 = configuration } }

    private func loop(of number: UInt32) -> NIOLoopBound<LoopContext> {
        loops.withLockedValue { $0[Int(number & (1 << Self.clientBits - 1)) % $0.count] }
    }

    /// Routes a cancel request to the client with that number, if the secret matches; completes on `eventLoop`.
    func cancel(_ number: UInt32, secret: [UInt8], on eventLoop: any EventLoop) -> EventLoopFuture<Void> {
        let (own, peers) = configuration.withLockedValue { ($0.proxyID, $0.peers) }
        let proxy = Int(number >> Self.clientBits)
        guard proxy == own else {
            guard let peer = peers[proxy] else { return eventLoop.makeSucceededVoidFuture() }
            return CancelSender.send(to: peer, processID: number, secret: secret, on: eventLoop).map { _ in }
        }
        let loop = loop(of: number)
        return loop.eventLoop.flatSubmit { loop.value.cancel(number, secret: secret) }.hop(to: eventLoop)
    }

    /// Routes a KILL from a MySQL client logged in as `user`; completes on `eventLoop`, with a `MySQLServerError` if
    /// KILL QUERY could not stop the statement.
    func kill(
        _ number: UInt32, user: String, of group: GroupShared, queryOnly: Bool, on eventLoop: any EventLoop
    ) -> EventLoopFuture<KillOutcome> {
        let (own, peers, admins) = configuration.withLockedValue { ($0.proxyID, $0.peers, $0.adminUsers) }
        let proxy = Int(number >> Self.clientBits)
        guard proxy == own else {
            return eventLoop.makeSucceededFuture(peers[proxy].map { .elsewhere($0) } ?? .unknown)
        }
        let loop = loop(of: number)
        return loop.eventLoop.flatSubmit {
            loop.value.kill(number, user: user, of: group, admins: admins, queryOnly: queryOnly)
        }
        .hop(to: eventLoop)
    }
}

/// The result of a KILL whose connection ID may belong to a client of the proxy.
enum KillOutcome: Sendable {
    case done
    case forbidden
    /// Not a client of the proxy: the server may know the ID.
    case unknown
    /// A client of another proxy process.
    case elsewhere(ProxyConfiguration.Address)
}
