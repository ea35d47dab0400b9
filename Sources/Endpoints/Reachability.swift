// SPDX-License-Identifier: Apache-2.0

internal import Glibc
internal import NIOCore
internal import NIOPosix
internal import Synchronization

/// Tracks the instances that this machine cannot connect to. The supervisor may still reach them over other links.
///
/// An instance is probed only after a client's connection to it has failed, because engines log every probe.
final class Reachability: Sendable {
    /// Long enough for a failover, which gives the waiting clients another machine to go to.
    private static let patience: Duration = .seconds(10)
    private static let probeInterval = TimeAmount.seconds(1)

    /// When connections began to fail, by `host:port`. A firewall may drop only some of a machine's ports.
    private let failing = Mutex<[String: ContinuousClock.Instant]>([:])

    /// The addresses that have been unreachable for a while.
    var unreachable: Set<String> {
        failing.withLock { Set($0.filter { $0.value.duration(to: .now) > Self.patience }.keys) }
    }

    /// Stops probing all other addresses.
    func keep(only places: Set<String>) { failing.withLock { $0 = $0.filter { places.contains($0.key) } } }

    /// Records a failed connection, and probes its address until it answers.
    func note(_ error: any Error, connectingTo address: SocketAddress, on eventLoop: any EventLoop) {
        guard !Self.isAnswer(error), let host = address.ipAddress, let port = address.port else { return }
        let place = "\(host):\(port)"
        let since = ContinuousClock.now
        failing.withLock { $0[place] = $0[place] ?? since }
        probe(address, of: place, since: since, on: eventLoop)
    }

    /// - Parameter since: identifies the run of failures. Only the failure that began it keeps probing.
    private func probe(
        _ address: SocketAddress, of place: String, since: ContinuousClock.Instant, on eventLoop: any EventLoop
    ) {
        guard failing.withLock({ $0[place] == since }) else { return }
        let connection = ClientBootstrap(group: eventLoop).connectTimeout(Self.probeInterval).connect(to: address)
        connection.flatMap { $0.close() }.whenComplete { [self] result in
            guard case .failure(let error) = result, !Self.isAnswer(error) else {
                return failing.withLock { $0[place] = nil }
            }
            eventLoop.scheduleTask(in: Self.probeInterval) { [self] in
                probe(address, of: place, since: since, on: eventLoop)
            }
        }
    }

    private static func isAnswer(_ error: any Error) -> Bool { (error as? IOError)?.errnoCode == ECONNREFUSED }
}
