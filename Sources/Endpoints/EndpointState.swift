// SPDX-License-Identifier: Apache-2.0

internal import NetworkModel
internal import Synchronization

/// The current connections and topology: the only state that the event loops share.
///
/// A *lease* is one client's connection to one instance. It is valid as long as the instance keeps its role: a demoted
/// writer loses all its clients, and a promoted reader loses those that connected to it as a reader.
final class EndpointState: Sendable {
    struct Lease: Sendable {
        let number: Int
        let endpoint: String
        let instance: EndpointTopology.Instance
    }

    struct Use {
        var connected: Int
        var waiting: Int
        var refused: Int
        var isHeld: Bool
        /// Nil while there are clients.
        var quiet: Duration?
    }

    private struct Holder {
        let lease: Lease
        /// Closes the client's connection. Nil until the connection is established.
        var close: (@Sendable () -> Void)?
    }

    private struct State {
        var topology = EndpointTopology(clusters: [])
        var holders: [Int: Holder] = [:]
        /// Connections per instance.
        var loads: [String: Int] = [:]
        /// Clients waiting for an instance, per endpoint.
        var waiting: [String: Int] = [:]
        /// Rejected clients per endpoint.
        var refused: [String: Int] = [:]
        /// When a client last disconnected or stopped waiting, per endpoint.
        var used: [String: ContinuousClock.Instant] = [:]
        var lastLease = 0
    }

    private let state = Mutex(State())
    private let began = ContinuousClock.now

    var topology: EndpointTopology { state.withLock { $0.topology } }

    /// Stores the new topology and closes the connections whose leases it invalidates.
    func update(_ topology: EndpointTopology) {
        let ended = state.withLock { state in
            state.topology = topology
            return state.holders.values.filter { !Self.isGood($0.lease, topology) }.compactMap(\.close)
        }
        for close in ended { close() }
    }

    private static func isGood(_ lease: Lease, _ topology: EndpointTopology) -> Bool {
        guard topology.endpoint(lease.endpoint) != nil, let now = topology.instance(lease.instance.id) else {
            return false
        }
        return now.isWriter == lease.instance.isWriter && now.host == lease.instance.host
            && now.port == lease.instance.port
    }

    /// Whether a client may connect at the endpoint; counts those that may not.
    func admits(_ client: String?, at id: String) -> Bool {
        state.withLock { state in
            guard let endpoint = state.topology.endpoint(id)?.endpoint else { return false }
            if AddressRange.admits(client, to: endpoint.allowed) { return true }
            state.refused[id, default: 0] += 1
            return false
        }
    }

    /// Takes a lease on the best instance that is not in `failed`. Returns nil if there is none.
    func lease(at endpoint: String, except failed: Set<String>) -> Lease? {
        state.withLock { state in
            let targets = state.topology.targets(of: endpoint) { state.loads[$0] ?? 0 }
            guard let instance = targets.first(where: { !failed.contains($0.id) }) else { return nil }
            state.lastLease += 1
            let lease = Lease(number: state.lastLease, endpoint: endpoint, instance: instance)
            state.holders[lease.number] = Holder(lease: lease)
            state.loads[instance.id, default: 0] += 1
            return lease
        }
    }

    /// The instances that may have clients of an endpoint, including those that take no new ones.
    func instances(behind endpoint: String) -> [EndpointTopology.Instance] {
        state.withLock { state in
            let used = state.holders.values.filter { $0.lease.endpoint == endpoint }.map(\.lease.instance)
            // A restarted process has no leases for the earlier clients.
            let targets = state.topology.targets(of: endpoint) { _ in 0 }
            var seen: Set<String> = []
            return (targets + used).filter { seen.insert($0.id).inserted }
        }
    }

    /// Registers the close callback of an established connection. Returns false if a topology change has invalidated
    /// the lease in the meantime.
    func confirm(_ lease: Lease, close: @escaping @Sendable () -> Void) -> Bool {
        state.withLock { state in
            guard Self.isGood(lease, state.topology) else { return false }
            state.holders[lease.number]?.close = close
            return true
        }
    }

    func release(_ lease: Lease) {
        state.withLock { state in
            guard state.holders.removeValue(forKey: lease.number) != nil else { return }
            state.used[lease.endpoint] = .now
            let left = (state.loads[lease.instance.id] ?? 1) - 1
            state.loads[lease.instance.id] = left > 0 ? left : nil
        }
    }

    /// Whether one more client may wait at the endpoint.
    func beginWaiting(at endpoint: String, limit: Int) -> Bool {
        state.withLock { state in
            guard state.waiting.values.reduce(0, +) < limit else { return false }
            state.waiting[endpoint, default: 0] += 1
            return true
        }
    }

    func endWaiting(at endpoint: String) {
        state.withLock { state in
            let left = (state.waiting[endpoint] ?? 1) - 1
            state.waiting[endpoint] = left > 0 ? left : nil
            state.used[endpoint] = .now
        }
    }

    var isAnybodyWaiting: Bool { state.withLock { !$0.waiting.isEmpty } }

    /// An atomic snapshot of an endpoint's usage. If the endpoint is held and has no connections, it will have none
    /// until the topology changes.
    func use(of endpoint: String) -> Use {
        state.withLock { state in
            let connected = state.holders.values.count { $0.lease.endpoint == endpoint }
            let waiting = state.waiting[endpoint] ?? 0
            let quiet = (state.used[endpoint] ?? began).duration(to: .now)
            return Use(
                connected: connected, waiting: waiting, refused: state.refused[endpoint] ?? 0,
                isHeld: state.topology.targets(of: endpoint) { _ in 0 }.isEmpty,
                quiet: connected + waiting == 0 ? quiet : nil)
        }
    }
}
