// SPDX-License-Identifier: Apache-2.0

internal import NIOCore

/// Assigns the interchangeable backend connections of one pool to clients.
///
/// Clients are served in FIFO order. Connections are reused in LIFO order, so that surplus ones age and are closed.
/// Among the most recently used, the best match for the client (`rank`) comes first. Times are in nanoseconds.
public struct PoolMachine {
    public typealias ConnectionID = Int
    public typealias WaiterID = Int

    public enum Request: Equatable {
        /// The client gets this connection.
        case lease(ConnectionID)
        /// Wait; `open` tells whether another connection should be opened meanwhile.
        case wait(open: Bool)
        /// Too many clients are already waiting.
        case refuse
    }

    public enum Release: Equatable {
        /// The connection goes to the client that has waited longest.
        case lease(to: WaiterID)
        /// The connection becomes idle.
        case park
        /// The connection is too old or over the limit: close it.
        case close
    }

    public struct Limits: Sendable, Equatable {
        /// Maximum number of connections that are open or being opened.
        public var connections = 20
        /// Idle connections beyond this number are closed once they have been idle for `idleAfter`.
        public var idleConnections = 10
        public var idleAfter: Int64 = 300_000_000_000
        /// A connection older than this is closed when it comes back.
        public var age: Int64 = 86_400_000_000_000
        public var waiters = 20_000
        public var borrowTimeout: Int64 = 120_000_000_000

        public init() {}
    }

    private struct Idle {
        var id: ConnectionID
        var since: Int64
    }

    private struct Waiter {
        var id: WaiterID
        var since: Int64
    }

    public var limits: Limits
    private var idle: [Idle] = []
    private var waiters = CircularBuffer<Waiter>()
    public private(set) var opening = 0
    public private(set) var leased = 0

    public init(limits: Limits) { self.limits = limits }

    public var idleCount: Int { idle.count }
    public var waiting: Int { waiters.count }
    public var total: Int { idle.count + leased + opening }

    /// Leases `wanting` if it is idle, and otherwise the connection with the highest `rank`. Ties go to the most
    /// recently used. `best` is the highest possible rank.
    public mutating func request(
        _ waiter: WaiterID, now: Int64, wanting: ConnectionID? = nil, best: Int = 1, rank: (ConnectionID) -> Int
    ) -> Request {
        if waiters.isEmpty, !idle.isEmpty {
            let same = wanting.flatMap { id in idle.lastIndex { $0.id == id } }
            let found = idle.remove(at: same ?? favourite(best: best, rank))
            leased += 1
            return .lease(found.id)
        }
        guard waiting < limits.waiters else { return .refuse }
        waiters.append(Waiter(id: waiter, since: now))
        return .wait(open: wantsMore)
    }

    private func favourite(best: Int, _ rank: (ConnectionID) -> Int) -> Int {
        var found = idle.count - 1
        var highest = 0
        for index in idle.indices.suffix(PoolMachine.looked).reversed() {
            let own = rank(idle[index].id)
            if own > highest {
                highest = own
                found = index
            }
            if own == best { break }
        }
        return found
    }

    /// How many of the most recently used idle connections are ranked.
    private static let looked = 32

    /// Whether a connection should be opened for waiting clients.
    public var wantsMore: Bool { waiting > opening && total < limits.connections }

    public mutating func willOpen() { opening += 1 }

    public mutating func openFailed() { opening -= 1 }

    /// A connection has finished opening.
    public mutating func opened(_ id: ConnectionID, now: Int64) -> Release {
        opening -= 1
        leased += 1
        return release(id, openedAt: now, now: now)
    }

    /// A leased connection comes back.
    public mutating func release(_ id: ConnectionID, openedAt: Int64, now: Int64) -> Release {
        // The limit may have been lowered.
        if now - openedAt > limits.age || total > limits.connections {
            leased -= 1
            return .close
        }
        if let waiter = waiters.popFirst() { return .lease(to: waiter.id) }
        leased -= 1
        idle.append(Idle(id: id, since: now))
        return .park
    }

    /// A leased connection is gone.
    public mutating func lost() { leased -= 1 }

    /// An idle connection is gone; false when it was not idle.
    public mutating func lostIdle(_ id: ConnectionID) -> Bool {
        guard let index = idle.lastIndex(where: { $0.id == id }) else { return false }
        idle.remove(at: index)
        return true
    }

    /// The connections that have been idle since `moment` or longer, longest first.
    public func idleConnections(since moment: Int64) -> [ConnectionID] {
        idle.filter { $0.since <= moment }.map(\.id)
    }

    /// Removes a client from the queue.
    public mutating func cancel(_ waiter: WaiterID) {
        if let index = waiters.firstIndex(where: { $0.id == waiter }) { waiters.remove(at: index) }
    }

    /// Removes and returns the waiters that have reached the borrow timeout.
    public mutating func expire(now: Int64) -> [WaiterID] {
        var expired: [WaiterID] = []
        while let first = waiters.first, now - first.since >= limits.borrowTimeout {
            expired.append(waiters.removeFirst().id)
        }
        return expired
    }

    /// Removes and returns all waiters; for errors that waiting cannot fix.
    public mutating func dismissAll() -> [WaiterID] {
        defer { waiters.removeAll() }
        return waiters.map(\.id)
    }

    /// Idle connections to close now: too many for too long, or unused for the maximum age.
    ///
    /// - Parameter sharedBy: how many connections, here and elsewhere, the idle limit applies to. These get their
    ///   share, rounded up.
    public mutating func trim(now: Int64, sharedBy: Int = 0) -> [ConnectionID] {
        var closed: [ConnectionID] = []
        var kept: [Idle] = []
        let whole = max(1, total, sharedBy)
        var excess = idle.count - (limits.idleConnections * total + whole - 1) / whole
        for connection in idle {
            let quiet = now - connection.since
            if quiet > limits.age || (excess > 0 && quiet > limits.idleAfter) {
                excess -= 1
                closed.append(connection.id)
            } else {
                kept.append(connection)
            }
        }
        if !closed.isEmpty { idle = kept }
        return closed
    }

    /// Idle connections for which `condition` holds are taken out.
    public mutating func removeIdle(where condition: (ConnectionID) -> Bool) -> [ConnectionID] {
        let gone = idle.filter { condition($0.id) }.map(\.id)
        if !gone.isEmpty { idle.removeAll { condition($0.id) } }
        return gone
    }
}
