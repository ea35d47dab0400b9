// SPDX-License-Identifier: Apache-2.0

import Synchronization

/// Permits to open backend connections, shared by the pools of all loops.
///
/// A connection takes one slot from its pool's limit and one from its target's. A pool that finds no slot repeats its
/// request on every tick. Meanwhile, other pools close idle connections for it. As long as it has less than its share
/// of the target, pools with more open no connections and close theirs on release. The pool that has waited longest
/// goes first. The parts of a pool, on other loops or with different flags, are balanced in the same way.
final class ConnectionBudget: Sendable {
    /// The limits that a connection counts against.
    struct Place {
        /// The name shared by the pools of all loops for one user and database.
        var pool: String
        var target: String
        /// The requesting part of the pool, and how many connections it has for waiting clients: pinned ones do not
        /// count, as they may never come back.
        var part: ObjectIdentifier
        var partHas: Int
    }

    private struct Request {
        var since: Int64
        var said: Int64
    }

    private struct Target {
        var connections: [String: Int] = [:]
        var requests: [String: Request] = [:]
        var most = Int.max

        var used: Int { connections.values.reduce(0, +) }
        var contenders: Int { Set(connections.keys).union(requests.keys).count }
        var share: Int { max(1, most / max(1, contenders)) }

        func has(_ pool: String) -> Int { connections[pool, default: 0] }

        /// Whether another pool with less than its share has waited since before `moment`.
        func owes(_ pool: String, before moment: Int64) -> Bool {
            let share = share
            return requests.contains { $0.key != pool && $0.value.since < moment && has($0.key) < share }
        }

        mutating func forgetOldRequests(_ now: Int64) {
            requests = requests.filter { now - $0.value.said < ConnectionBudget.requestNanoseconds }
        }
    }

    private struct State {
        var used: [String: Int] = [:]
        var targets: [String: Target] = [:]
        /// For each pool, the parts blocked by the pool's own limit, with their connection counts and the times of
        /// their first and last requests.
        var cramped: [String: [ObjectIdentifier: (has: Int, since: Int64, said: Int64)]] = [:]

        /// The lowest connection count among the pool's other parts that want more.
        func poorest(beside place: Place, _ now: Int64) -> Int? {
            cramped[place.pool]?.filter { $0.key != place.part && now - $0.value.said < requestNanoseconds }.map(
                \.value.has
            ).min()
        }
    }

    /// A request expires unless it is repeated within this time; pools tick more often.
    private static let requestNanoseconds: Int64 = 300_000_000

    private let state = Mutex(State())
    private let starves = Atomic(false)

    /// Whether any pool is waiting for a slot. Lock-free, because it is checked on every release.
    var isTight: Bool { starves.load(ordering: .relaxed) }

    func take(_ place: Place, poolMost: Int, targetMost: Int, now: Int64) -> Bool {
        state.withLock { state in
            // The last slot is reserved for a waiting part with fewer connections, or with as many and a longer wait.
            let waiting = state.cramped[place.pool, default: [:]].filter {
                now - $0.value.said < Self.requestNanoseconds
            }
            let since = waiting[place.part]?.since ?? now
            let isReserved = waiting.contains { part, other in
                part != place.part && (other.has, other.since) < (place.partHas, since)
            }
            let reserved = isReserved ? 1 : 0
            guard state.used[place.pool, default: 0] + reserved < poolMost else {
                state.cramped[place.pool, default: [:]][place.part] = (place.partHas, since, now)
                starves.store(true, ordering: .relaxed)
                return false
            }
            state.cramped[place.pool]?[place.part] = nil
            var target = state.targets.removeValue(forKey: place.target) ?? Target()
            target.most = targetMost
            target.forgetOldRequests(now)
            let own = target.requests[place.pool]
            let isLast = target.has(place.pool) >= target.share
            let isFree = target.used < targetMost && !target.owes(place.pool, before: isLast ? .max : own?.since ?? now)
            if isFree {
                state.used[place.pool, default: 0] += 1
                target.connections[place.pool, default: 0] += 1
                target.requests[place.pool] = nil
            } else {
                target.requests[place.pool] = Request(since: own?.since ?? now, said: now)
                starves.store(true, ordering: .relaxed)
            }
            state.targets[place.target] = target
            return isFree
        }
    }

    /// How many connections all pools have to a target.
    func connections(to target: String) -> Int { state.withLock { $0.targets[target]?.used ?? 0 } }

    /// How many pools whose names begin with `prefix` have connections.
    func poolCount(_ prefix: String) -> Int {
        state.withLock { $0.used.keys.count { $0.hasPrefix(prefix) } }
    }

    func giveBack(_ place: Place) {
        state.withLock { state in
            state.used[place.pool] = Self.less(state.used[place.pool])
            guard var target = state.targets.removeValue(forKey: place.target) else { return }
            target.connections[place.pool] = Self.less(target.connections[place.pool])
            if !target.connections.isEmpty || !target.requests.isEmpty { state.targets[place.target] = target }
        }
    }

    private static func less(_ count: Int?) -> Int? { count.flatMap { $0 > 1 ? $0 - 1 : nil } }

    /// Whether another pool needs the slot of an idle connection.
    func isWanted(_ place: Place, poolMost: Int, now: Int64) -> Bool {
        state.withLock { state in
            state.cramped = state.cramped.mapValues { $0.filter { now - $0.value.said < Self.requestNanoseconds } }
                .filter { !$0.value.isEmpty }
            if state.used[place.pool, default: 0] >= poolMost, state.poorest(beside: place, now) != nil { return true }
            state.targets[place.target]?.forgetOldRequests(now)
            let isWanted = state.targets[place.target]?.requests.contains { $0.key != place.pool } ?? false
            if state.cramped.isEmpty, state.targets.values.allSatisfy(\.requests.isEmpty) {
                starves.store(false, ordering: .relaxed)
            }
            return isWanted
        }
    }

    /// Whether a released connection's slot must go to another pool, even if its own pool has waiting clients.
    func isOwed(_ place: Place, poolMost: Int, now: Int64) -> Bool {
        state.withLock { state in
            if state.used[place.pool, default: 0] >= poolMost, let least = state.poorest(beside: place, now),
                least == 0 || least + 1 < place.partHas
            {
                return true
            }
            state.targets[place.target]?.forgetOldRequests(now)
            guard let target = state.targets[place.target], target.owes(place.pool, before: .max) else { return false }
            return target.has(place.pool) > target.share || target.contenders > target.most
        }
    }
}
