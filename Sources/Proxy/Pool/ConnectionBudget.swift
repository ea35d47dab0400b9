// SPDX-License-Identifier: Apache-2.0

import Synchronization

/// Permits to open backend connections, shared by the pools of all loops.
///
/// A connection takes one slot from its pool's limit and one from its target's. A pool has a part for each loop and set
/// of flags. A part that finds no slot joins a queue, and repeats its request on every tick. Free slots go to the pool
/// with the fewest connections, then to the part with the fewest, then to the longest wait. `isOwed` frees slots for
/// the rest of the queue. Times are in nanoseconds.
package final class ConnectionBudget: Sendable {
    /// The connections of a pool that are interchangeable.
    package struct Part: Sendable {
        var id: ObjectIdentifier
        /// The name shared by the parts of all loops for one user and database.
        var pool: String
        /// How many connections it has for waiting clients. Those that are pinned or lent for long do not count.
        var has: Int
        var poolMost: Int
        var targetMost: Int

        package init(id: ObjectIdentifier, pool: String, has: Int, poolMost: Int, targetMost: Int) {
            self.id = id
            self.pool = pool
            self.has = has
            self.poolMost = poolMost
            self.targetMost = targetMost
        }
    }

    private struct Request {
        var part: Part
        var targets: [String]
        var since: Int64
        var said: Int64
    }

    private struct Slots {
        var pools: [String: Int] = [:]
        var targets: [String: Int] = [:]
        /// Targets that have just refused a connection, with the number that the pools had there.
        var full: [String: (most: Int, since: Int64)] = [:]

        func ofPool(_ part: Part) -> Int { pools[part.pool, default: 0] }
        func ofTarget(_ target: String) -> Int { targets[target, default: 0] }

        /// The first of `candidates` to which the limits allow the part another connection.
        func room(for part: Part, on candidates: [String]) -> String? {
            guard ofPool(part) < part.poolMost else { return nil }
            return candidates.first { ofTarget($0) < min(part.targetMost, full[$0]?.most ?? .max) }
        }

        mutating func add(_ count: Int, for part: Part, on target: String) {
            let inPool = ofPool(part) + count
            let onTarget = ofTarget(target) + count
            pools[part.pool] = inPool > 0 ? inPool : nil
            targets[target] = onTarget > 0 ? onTarget : nil
        }
    }

    /// The outcome of setting a free slot aside for each request in turn.
    private struct Plan {
        var used: Slots
        var targets: [ObjectIdentifier: String] = [:]
        var unserved: [Request] = []
    }

    private struct State {
        var used = Slots()
        /// At most one for each part, oldest first.
        var requests: [Request] = []

        func plan() -> Plan {
            let queue = requests.sorted { left, right in
                (used.ofPool(left.part), left.part.has) < (used.ofPool(right.part), right.part.has)
            }
            var plan = Plan(used: used)
            for request in queue {
                if let target = plan.used.room(for: request.part, on: request.targets) {
                    plan.used.add(1, for: request.part, on: target)
                    plan.targets[request.part.id] = target
                } else {
                    plan.unserved.append(request)
                }
            }
            return plan
        }

        /// Whether a request outweighs the clients that `part` has for one of its connections.
        func outweighs(_ request: Request, _ part: Part, now: Int64) -> Bool {
            let isSibling = request.part.pool == part.pool
            let lead = isSibling ? part.has - request.part.has : used.ofPool(part) - used.ofPool(request.part)
            // With a lead of one, the two would only swap places, again and again.
            if lead > 1 { return true }
            // Parts without a connection take turns. Between pools, pinned connections count. Otherwise a pool whose
            // clients all pin would end up with the whole target.
            return request.part.has == 0 && now - request.since >= ConnectionBudget.turn && (isSibling || lead > 0)
        }
    }

    /// A part keeps a new connection at least this long, so that it does not reconnect for each transaction.
    package static let turn: Int64 = 100_000_000
    /// A request expires unless it is repeated within this time; pools tick more often.
    private static let requestLifetime: Int64 = 300_000_000
    /// How long a target counts as full after it has refused a connection.
    private static let fullLifetime: Int64 = 1_000_000_000

    private let state = Mutex(State())
    private let starves = Atomic(false)

    package init() {}

    /// Whether any part is waiting for a slot. Lock-free, because it is checked on every release.
    package var isTight: Bool { starves.load(ordering: .relaxed) }

    /// Takes a slot on the first of `targets` that has one, and returns that target. Otherwise the part is queued.
    package func take(for part: Part, on targets: [String], now: Int64) -> String? {
        withState(at: now) { state -> String? in
            if let index = state.requests.firstIndex(where: { $0.part.id == part.id }) {
                let since = state.requests[index].since
                state.requests[index] = Request(part: part, targets: targets, since: since, said: now)
            } else {
                state.requests.append(Request(part: part, targets: targets, since: now, said: now))
            }
            // The first check saves making a plan for each client that has to wait.
            guard state.used.room(for: part, on: targets) != nil, let target = state.plan().targets[part.id] else {
                return nil
            }
            state.requests.removeAll { $0.part.id == part.id }
            state.used.add(1, for: part, on: target)
            return target
        }
    }

    /// Takes a slot that no queued part can use. Nothing is closed or set aside for a part that finds none.
    package func takeUnwanted(for part: Part, on targets: [String], now: Int64) -> String? {
        withState(at: now) { state -> String? in
            guard let target = state.plan().used.room(for: part, on: targets) else { return nil }
            state.used.add(1, for: part, on: target)
            return target
        }
    }

    package func giveBack(for part: Part, on target: String) {
        state.withLock { $0.used.add(-1, for: part, on: target) }
    }

    /// Makes the pools share the connections that they have to a server that accepts no more. It may do so below the
    /// limit, because it has other clients too.
    package func noteFull(_ target: String, now: Int64) {
        state.withLock { $0.used.full[target] = (most: $0.used.ofTarget(target), since: now) }
    }

    /// Whether the part must close a connection that no client is using, even if its own clients are waiting. If so, it
    /// loses its place in the queue. `isSpare` means that the connection has been idle for a turn.
    package func isOwed(by part: Part, on target: String, openedAt: Int64, isSpare: Bool, now: Int64) -> Bool {
        guard now - openedAt >= Self.turn else { return false }
        return withState(at: now) { state -> Bool in
            // A limit may have been lowered.
            if state.used.ofPool(part) > part.poolMost || state.used.ofTarget(target) > part.targetMost { return true }
            var plan = state.plan()
            plan.used.add(-1, for: part, on: target)
            for request in plan.unserved where request.part.id != part.id {
                guard plan.used.room(for: request.part, on: request.targets) != nil else { continue }
                guard isSpare || state.outweighs(request, part, now: now) else { continue }
                state.requests.removeAll { $0.part.id == part.id }
                return true
            }
            return false
        }
    }

    /// Whether the limits allow the part another connection to any of the targets.
    func hasRoom(for part: Part, on targets: [String]) -> Bool {
        state.withLock { $0.used.room(for: part, on: targets) != nil }
    }

    /// Whether the part's pool, or any target, has more connections than the limits now allow.
    func isExceeded(for part: Part) -> Bool {
        state.withLock { state in
            state.used.ofPool(part) > part.poolMost || state.used.targets.values.contains { $0 > part.targetMost }
        }
    }

    /// How many connections all pools have to a target.
    package func connections(to target: String) -> Int { state.withLock { $0.used.ofTarget(target) } }

    /// How many connections all parts of its pool have.
    func connections(of part: Part) -> Int { state.withLock { $0.used.ofPool(part) } }

    /// How many pools whose names begin with `prefix` have connections.
    func poolCount(_ prefix: String) -> Int {
        state.withLock { $0.used.pools.keys.count { $0.hasPrefix(prefix) } }
    }

    /// Runs `body` under the lock, without what has expired, and keeps `isTight` up to date.
    private func withState<Value: Sendable>(at now: Int64, _ body: (inout State) -> Value) -> Value {
        state.withLock { state in
            state.requests.removeAll { now - $0.said >= Self.requestLifetime }
            for (target, full) in state.used.full where now - full.since >= Self.fullLifetime {
                state.used.full[target] = nil
            }
            let value = body(&state)
            starves.store(!state.requests.isEmpty, ordering: .relaxed)
            return value
        }
    }
}
