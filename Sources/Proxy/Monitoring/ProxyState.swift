// SPDX-License-Identifier: Apache-2.0

import NIOCore
import ProxyCore
import Synchronization

/// The state of one loop, or of all, at one moment.
struct ProxySnapshot: Sendable {
    var metrics = MetricsSnapshot()
    var clients: [ClientSummary] = []
    var pools: [[String?]] = []
    var targets: [[String?]] = []
}

/// Collects the state of every loop for the metrics endpoint and the admin console.
final class ProxyState: Sendable {
    private let loops: Mutex<[NIOLoopBound<LoopContext>]> = Mutex([])
    private let knownName: Mutex<String>
    private let metrics = MetricsReport()

    init(name: String) { knownName = Mutex(name) }

    /// The proxy's name in the metrics.
    var name: String {
        get { knownName.withLock { $0 } }
        set { knownName.withLock { $0 = newValue } }
    }

    func attach(_ loop: NIOLoopBound<LoopContext>) { loops.withLock { $0.append(loop) } }

    /// The combined current state of all loops; completes on `eventLoop`.
    func gather(on eventLoop: any EventLoop) -> EventLoopFuture<ProxySnapshot> {
        let answers = loops.withLock { $0 }.map { loop in loop.eventLoop.submit { ProxyState.part(of: loop.value) } }
        return EventLoopFuture.whenAllSucceed(answers, on: eventLoop).map { parts in
            var sum = ProxySnapshot()
            for part in parts {
                sum.metrics.add(part.metrics)
                sum.clients += part.clients
                sum.pools += part.pools
                if sum.targets.isEmpty { sum.targets = part.targets }
            }
            return sum
        }
    }

    /// Reports the metrics to swift-metrics.
    func report(_ whole: ProxySnapshot) { metrics.give(whole.metrics, proxy: name) }

    private static func part(of loop: LoopContext) -> ProxySnapshot {
        var part = ProxySnapshot()
        part.metrics = loop.snapshot()
        part.clients = loop.clients.values.map(\.summary).sorted { $0.number < $1.number }
        for group in loop.groups {
            for pool in group.pools.values {
                let counts = pool.counts
                part.pools.append([
                    pool.key.role.rawValue, pool.key.credentials.user, pool.key.database, "\(counts.idle)",
                    "\(counts.leased)", "\(counts.opening)", "\(counts.waiting)", "\(counts.limit)",
                    counts.target.map { "\($0)" },
                ])
            }
            part.targets += group.topology.members.map {
                [
                    group.configuration.name, "\($0.target)", $0.isWriter ? "writer" : "reader",
                    "\($0.lagSeconds)",
                ]
            }
        }
        return part
    }
}
