// SPDX-License-Identifier: Apache-2.0

internal import ClientText
import Logging
import NIOCore
import PostgresWire
import ProxyCore

/// Backend connections of one user to one database for one kind of endpoint, on one event loop.
///
/// Carries out what `PoolMachine` decides. `Backend` is the engine's kind of connection.
final class BackendPool<Backend: PooledBackend>: BackendOwner, ConnectionPool {
    let key: PoolKey
    let group: GroupContext
    /// State shared by the pool's clients: prepared statements and the defaults of a fresh connection.
    let common = Backend.Common()
    private(set) var machine: PoolMachine
    private var connections: [Int: Backend] = [:]
    private var waiters: [Int: Waiter] = [:]
    /// Clients that keep a connection they do not need at the moment.
    private var lingering: [Int: Backend.Client] = [:]
    private var nextID = 0
    private var preparations: [Int: Preparation] = [:]
    /// Clients that get a connection once it has been reset, by the connection's id.
    private var promised: [Int: Waiter] = [:]
    /// Connections that came back while `release` was running, which takes them next.
    private var returned: [Backend] = []
    private var isReleasing = false
    private var initQuery: String?
    private var retryAt: Int64 = 0
    /// When a connection to each target last failed.
    private var failedAt: [ProxyConfiguration.Address: Int64] = [:]
    private var failures = 0
    private let budgetKey: String
    /// How many connections were pinned or lent for long at the last tick. Counting on each release would be too slow.
    private var held = 0
    /// Whether a lowered limit was exceeded at the last `trim`. Parts that are each within it never join the queue.
    private var isOverLimit = false
    /// Connections opened before this time are closed on release.
    private var renewedAt: Int64 = 0
    /// The number of clients that use this pool, plus the pools that use it as their `readers`.
    var clients = 0
    /// The pool that serves the split reads of this pool's clients.
    lazy var readers: BackendPool<Backend> = {
        var key = self.key
        key.role = .readOnly
        key.isSplit = true
        let pool = group.pool(key, of: Backend.self)
        pool.clients += 1
        pool.writers = self
        knowsReaders = true
        return pool
    }()
    private var knowsReaders = false
    /// The pool that uses this one as its `readers`.
    private weak var writers: BackendPool<Backend>?

    private typealias Waiter = (client: Backend.Client, settings: Backend.Settings, since: Int64)

    /// What a connection does on the pool's behalf before it is lent.
    private enum Preparation {
        case rollBack
        /// Clears the session state that clients left, which also undoes the initial query.
        case reset
        /// The initial query; a new connection is not in the machine yet.
        case initialise(isNew: Bool, since: Int64)
    }

    init(key: PoolKey, group: GroupContext) {
        self.key = key
        self.group = group
        machine = PoolMachine(limits: PoolMachine.Limits())
        initQuery = group.configuration.pool.initQuery
        budgetKey = "\(key.role.rawValue) \(key.credentials.user) \(key.database)\(key.isSplit ? " split" : "")"
        updateLimits()
    }

    deinit { if knowsReaders { readers.clients -= 1 } }

    private var isLimitedPerTarget: Bool { group.configuration.pool.maxConnectionsOfTarget != .max }

    private func updateLimits() {
        let settings = group.configuration.pool
        let targets = isLimitedPerTarget && key.role == .readOnly ? max(1, usableReaders.count) : 1
        machine.limits.connections = settings.maxConnections * targets
        machine.limits.idleConnections = settings.maxIdleConnections * targets
        machine.limits.age = settings.connectionAge.nanosecondsCount
        machine.limits.borrowTimeout = settings.borrowTimeout.nanosecondsCount
    }

    func configure(renewing: Bool) {
        updateLimits()
        initQuery = group.configuration.pool.initQuery
        if renewing {
            renewedAt = Uptime.now()
            closeIdle { _ in true }
        }
        openMore(Uptime.now())
    }

    var counts: PoolCounts {
        PoolCounts(
            idle: machine.idleCount, leased: machine.leased, opening: machine.opening, waiting: machine.waiting,
            limit: machine.limits.connections, target: connections.values.first?.target)
    }
    var perTarget: [ProxyConfiguration.Address: ProxyMetrics] {
        var found: [ProxyConfiguration.Address: ProxyMetrics] = [:]
        for connection in connections.values where connection.isOpen {
            var one = ProxyMetrics()
            one.databaseConnections = 1
            one.databaseConnectionsWithTLS = connection.usesTLS ? 1 : 0
            if let client = connection.client {
                one.databaseConnectionsCurrentlyBorrowed = 1
                one.databaseConnectionsCurrentlySessionPinned = client.isPinned ? 1 : 0
                one.databaseConnectionsCurrentlyInTransaction = client.isInTransaction ? 1 : 0
            }
            found[connection.target, default: .init()].add(one)
        }
        return found
    }
    /// Whether a request may have to wait for other clients: no connection is idle, and none can be opened.
    var isBusy: Bool {
        machine.idleCount == 0 && !group.shared.budget.hasRoom(for: part, on: candidates.map(\.description))
    }
    /// False while the reader pool has connections: only this pool's registry identifies the statements prepared there.
    var isUnused: Bool {
        clients == 0 && connections.isEmpty && (!knowsReaders || readers.connections.isEmpty)
    }

    // MARK: Borrowing

    /// Calls `client.borrowed` or `client.borrowFailed`, either now or later. If connection `last` is idle, the client
    /// gets that one.
    func request(_ client: Backend.Client, settings: Backend.Settings, last: Int? = nil, now: Int64 = Uptime.now()) {
        if hasNoReader { return client.borrowFailed(.noReader) }
        // Split reads fall back to the writer instead of waiting for the next attempt.
        if key.isSplit, connections.isEmpty, now < retryAt { return client.borrowFailed(.noReader) }
        // A client stays with the same reader where possible, so that it does not see an older state than before.
        let home = key.role == .readOnly ? client.reader : nil
        let decision = machine.request(client.id, now: now, wanting: last, best: home == nil ? 1 : 3) { id in
            guard let connection = connections[id] else { return 0 }
            return (connection.settings == settings ? 1 : 0) + (home != nil && connection.target == home ? 2 : 0)
        }
        switch decision {
        case .lease(let id):
            client.endpoint.metrics.borrowLatencyCount += 1
            if let connection = connections[id] { hand(connection, to: (client, settings, now)) }
        case .wait(let open):
            waiters[client.id] = (client, settings, now)
            if open { openMore(now) }
            // Only the first client of a part without connections: a busy part must not wake other loops all the time.
            if open, connections.isEmpty, machine.waiting == 1 { wakeOtherLoops() }
            if let (_, idler) = lingering.first { idler.stopLingering() }
        case .refuse: client.borrowFailed(.tooManyWaiting)
        }
    }

    /// Lets a client keep its connection briefly, because it may still ask about its last statement.
    func linger(_ client: Backend.Client, on connection: Backend, now: Int64) {
        lingering[client.id] = client
        if machine.waiting > 0 || isOwed(connection, now: now) || isOutdated(connection) { client.stopLingering() }
    }

    func noLonger(lingering client: Backend.Client) { lingering[client.id] = nil }

    func cancelRequest(_ client: Backend.Client) {
        if waiters.removeValue(forKey: client.id) != nil { machine.cancel(client.id) }
        promised = promised.filter { $0.value.client !== client }
    }

    private func hand(_ connection: Backend, to waiter: Waiter) {
        let client = waiter.client
        if initQuery != nil, waiter.settings.resetsAny(of: connection.settings) {
            // RESET would bring back the server's values, not those of the initial query.
            promised[connection.id] = waiter
            return releaseAfterReset(connection, rollBack: false, discard: true)
        }
        connection.client = client
        connection.ticksLent = 0
        if key.role == .readOnly { client.reader = connection.target }
        client.borrowed(connection)
    }

    /// Takes back a connection that is idle and unlinked from its client.
    ///
    /// Loops instead of recursing: a waiter that turns out to need no server returns the connection at once, and a long
    /// queue of them would overflow the stack.
    func release(_ connection: Backend, now: Int64 = Uptime.now()) {
        connection.client = nil
        guard !isReleasing else { return returned.append(connection) }
        isReleasing = true
        takeBack(connection, now: now)
        while let next = returned.popLast() { takeBack(next, now: Uptime.now()) }
        isReleasing = false
    }

    private func takeBack(_ connection: Backend, now: Int64) {
        if connection.cancelsUnderWay > 0 {
            connection.releaseDeferred = true
            return
        }
        if connection.isSpoiled { return discard(connection) }
        guard connection.isOpen else { return }
        if isOutdated(connection) || isOwed(connection, now: now) {
            machine.lost()
            remove(connection)
            return
        }
        if initQuery != nil, connection.isInitialQueryUndone {
            return releaseAfterReset(connection, rollBack: false, discard: true)
        }
        perform(machine.release(connection.id, openedAt: connection.openedAt, now: now), connection)
    }

    private func perform(_ release: PoolMachine.Release, _ connection: Backend) {
        switch release {
        case .lease(let waiter):
            guard let entry = waiters.removeValue(forKey: waiter) else {
                // Unreachable, as cancelling removes a waiter here and in the machine. Avoid leaking the connection.
                self.release(connection)
                return
            }
            let now = Uptime.now()
            entry.client.endpoint.metrics.borrowLatencyCount += 1
            entry.client.endpoint.metrics.borrowLatencyMicroseconds += Int(now - entry.since) / 1000
            entry.client.noteLent(now)
            hand(connection, to: entry)
        case .park: break
        case .close: remove(connection)
        }
    }

    /// Closes a connection that the machine no longer counts.
    private func remove(_ connection: Backend) {
        if connections.removeValue(forKey: connection.id) != nil { giveBackPlace(connection) }
        connection.close()
    }

    // MARK: Connection budget

    private var part: ConnectionBudget.Part {
        ConnectionBudget.Part(
            id: ObjectIdentifier(self), pool: budgetKey, has: max(0, connections.count - held),
            poolMost: machine.limits.connections, targetMost: group.configuration.pool.maxConnectionsOfTarget)
    }

    private func giveBackPlace(_ connection: Backend) {
        group.shared.budget.giveBack(for: part, on: connection.target.description)
        wakeOtherLoops()
    }

    /// Without this, a slot would wait for a tick of the loop that has it, and then for one of the loop that needs it.
    private func wakeOtherLoops() {
        if group.shared.budget.isTight { group.rebalanceOnOtherLoops(key) }
    }

    func rebalance(_ now: Int64) {
        openMore(now)
        yieldPlaces(now)
    }

    private var isTight: Bool { isOverLimit || group.shared.budget.isTight }

    /// Whether another pool needs the connection's slot: a pool of another user, of the same user with different flags,
    /// or on another loop.
    private func isOwed(_ connection: Backend, isSpare: Bool = false, now: Int64) -> Bool {
        isTight
            && group.shared.budget.isOwed(
                by: part, on: connection.target.description, openedAt: connection.openedAt, isSpare: isSpare, now: now)
    }

    /// Closes the connections that have been idle for a turn, as far as other pools need their slots.
    private func yieldPlaces(_ now: Int64) {
        guard isTight else { return }
        var unwanted: Set<ProxyConfiguration.Address> = []
        for id in machine.idleConnections(since: now - ConnectionBudget.turn) {
            guard let connection = connections[id], !unwanted.contains(connection.target) else { continue }
            if isOwed(connection, isSpare: true, now: now) {
                closeIdle { $0.id == id }
            } else {
                unwanted.insert(connection.target)
            }
        }
    }

    func closeSpare(on target: ProxyConfiguration.Address) -> Bool {
        let spare = machine.idleConnections(since: Uptime.now() - ConnectionBudget.turn)
        guard let id = spare.first(where: { connections[$0]?.target == target }) else { return false }
        closeIdle { $0.id == id }
        return true
    }

    private func closeIdle(where condition: (Backend) -> Bool) {
        for id in machine.removeIdle(where: { id in connections[id].map(condition) ?? false }) {
            if let connection = connections[id] { remove(connection) }
        }
    }

    /// Clears the state that a pinned or interrupted client left behind, before the connection is lent again.
    func releaseAfterReset(_ connection: Backend, rollBack: Bool, discard: Bool) {
        connection.client = nil
        guard connection.isOpen else { return }
        // The cancel could interrupt the initial query, and leave the connection without its settings.
        guard connection.cancelsUnderWay == 0 else { return self.discard(connection) }
        preparations[connection.id] = discard ? .reset : .rollBack
        connection.reset(rollBack: rollBack, discard: discard)
    }

    /// Closes a connection that is in an unknown state.
    func discard(_ connection: Backend) {
        connection.client = nil
        connection.close()
    }

    // MARK: Opening

    /// Whether this is a reader pool, and the writer is the only target.
    private var hasNoReader: Bool {
        key.role == .readOnly && group.topology.targets.count == 1 && group.topology.writer != nil
    }

    private var usableReaders: [ProxyConfiguration.Address] { key.isSplit ? group.followers : group.readers }

    private func isWanted(_ target: ProxyConfiguration.Address) -> Bool {
        guard group.topology.targets.contains(target), !group.topology.silent.contains(target) else { return false }
        switch key.role {
        case .readWrite: return group.topology.writer.map { $0 == target } ?? !group.topology.contains(target)
        case .readOnly: return group.topology.members.isEmpty || usableReaders.contains(target)
        }
    }

    private func isOutdated(_ connection: Backend) -> Bool {
        !isWanted(connection.target) || connection.openedAt < renewedAt
    }

    /// Where a new connection may go, best first.
    private var candidates: [ProxyConfiguration.Address] {
        switch key.role {
        case .readWrite: return group.topology.writer.map { [$0] } ?? []
        case .readOnly:
            // A reader that refuses new connections would always have the fewest.
            let now = Uptime.now()
            func rank(_ target: ProxyConfiguration.Address) -> (Int64, Int) {
                let failed = failedAt[target].flatMap { now - $0 < Self.avoidanceNanoseconds ? $0 : nil }
                return (failed ?? 0, group.connectionCount(target))
            }
            return usableReaders.map { (target: $0, rank: rank($0)) }.sorted { $0.rank < $1.rank }.map(\.target)
        }
    }

    /// How long a reader comes last after a connection to it has failed.
    private static var avoidanceNanoseconds: Int64 { 5_000_000_000 }

    func connectionCount(_ target: ProxyConfiguration.Address) -> Int {
        connections.values.count { $0.target == target }
    }

    private func openMore(_ now: Int64) {
        while machine.wantsMore, now >= retryAt {
            guard openOne() else { return }
        }
    }

    private func openOne(inAdvance: Bool = false) -> Bool {
        let targets = candidates
        let names = targets.map { $0.description }
        guard !names.isEmpty else { return false }
        let name =
            inAdvance
            ? group.shared.budget.takeUnwanted(for: part, on: names, now: Uptime.now())
            : group.shared.budget.take(for: part, on: names, now: Uptime.now())
        guard let name, let index = names.firstIndex(of: name) else { return false }
        let target = targets[index]
        nextID += 1
        group.count(target, key.role) {
            $0.databaseConnectionRequests += 1
            if group.targetTLS != nil { $0.databaseConnectionRequestsWithTLS += 1 }
        }
        machine.willOpen()
        var login = key
        // Clients stay connected when their password is replaced, provided that it was ever right.
        if group.shared.wasAccepted(key.credentials) {
            login.credentials = group.authenticator.current(key.credentials)
        }
        let connection = Backend(id: nextID, target: target, group: group, owner: self, key: login)
        connections[nextID] = connection
        connection.open(on: group.loop.eventLoop)
        return true
    }

    func backendOpened(_ connection: Backend) {
        if connection.openedAt >= renewedAt { group.shared.noteAccepted(key.credentials) }
        if key.role == .readWrite, connection.isReadOnly {
            // The target was the writer a moment ago.
            group.alarm()
            return abandonOpening(connection)
        }
        group.count(connection.target, key.role) { $0.databaseConnectionsSetupSucceeded += 1 }
        initialise(connection, isNew: true)
    }

    private func initialise(_ connection: Backend, isNew: Bool) {
        guard let initQuery else { return prepared(connection, isNew: isNew) }
        preparations[connection.id] = .initialise(isNew: isNew, since: Uptime.now())
        connection.run(initialQuery: initQuery)
    }

    private func prepared(_ connection: Backend, isNew: Bool) {
        preparations[connection.id] = nil
        if isNew, isOutdated(connection) {
            abandonOpening(connection)
        } else if isNew {
            failures = 0
            connection.teach(common)
            perform(machine.opened(connection.id, now: Uptime.now()), connection)
        } else if let next = promised.removeValue(forKey: connection.id) {
            hand(connection, to: next)
        } else {
            release(connection)
        }
    }

    /// Finds another connection for the client that was promised this lost one.
    private func breakPromise(_ connection: Backend) {
        guard let next = promised.removeValue(forKey: connection.id) else { return }
        // Split reads fall back to the writer instead of waiting for a reader.
        if key.isSplit { next.client.borrowFailed(.noReader) } else { request(next.client, settings: next.settings) }
    }

    private func abandonOpening(_ connection: Backend) {
        forgetOpening(connection)
        retryLater()
        connection.close()
    }

    private func forgetOpening(_ connection: Backend) {
        guard connections.removeValue(forKey: connection.id) != nil else { return }
        machine.openFailed()
        giveBackPlace(connection)
    }

    func backendFailed(_ connection: Backend, _ error: Backend.Failure) {
        group.count(connection.target, key.role) { $0.databaseConnectionsSetupFailed += 1 }
        forgetOpening(connection)
        failedAt[connection.target] = Uptime.now()
        let isPermanent = Backend.isPermanent(error)
        if isPermanent { Backend.forgetWelcomes(common) }
        // When the password has changed on the server first, the open connections still serve everyone in turn.
        let canServe = connections.values.contains { $0.isOpen && $0.client?.isPinned != true }
        // Split reads fall back to the writer instead of waiting for a reader.
        if isPermanent && !canServe || key.isSplit { dismissAll(.login(error)) }
        if isPermanent { return canServe ? retryLater() : () }
        if Backend.isServerFull(error) {
            // The budget now paces the attempts. A long backoff would keep this pool out of its queue.
            group.shared.budget.noteFull(connection.target.description, now: Uptime.now())
            failures = 0
        }
        if Backend.isUserFull(error), machine.waiting > 0 {
            group.closeSpares(of: key.credentials.user, on: connection.target)
        }
        // Transient (refused, starting up, too many connections): clients keep waiting until their borrow timeout.
        group.alarm()
        retryLater()
    }

    private func dismissAll(_ failure: BorrowFailure<Backend.Failure>) {
        for id in machine.dismissAll() {
            waiters.removeValue(forKey: id)?.client.borrowFailed(failure)
        }
    }

    private func retryLater() {
        failures += 1
        retryAt = Uptime.now() + Int64(min(1_000, 25 << min(failures, 6))) * 1_000_000
    }

    // MARK: Connections without a client

    func backendQuiet(_ connection: Backend) {
        guard let preparation = preparations[connection.id] else { return }
        if case .initialise(let isNew, _) = preparation {
            if let error = connection.ownError { return initialQueryFailed(on: connection, error) }
            guard connection.isInTransaction else { return prepared(connection, isNew: isNew) }
            // A client's statements would join this transaction, and be acknowledged without being committed.
            return initialQueryFailed(on: connection, "it left a transaction open; end it with COMMIT")
        }
        if connection.ownError != nil || connection.isInTransaction {
            preparations[connection.id] = nil
            machine.lost()
            remove(connection)
            breakPromise(connection)
        } else if case .reset = preparation {
            initialise(connection, isNew: false)
        } else {
            prepared(connection, isNew: false)
        }
    }

    /// The connection is not lent: the query may be what restricts its role or chooses its schema.
    private func initialQueryFailed(on connection: Backend, _ error: String) {
        group.logger.error("initial query failed", metadata: ["error": "\(error)"])
        backendClosed(connection)
        connection.close()
        if connections.isEmpty {
            dismissAll(.login(Backend.initialQueryFailure("the proxy's initial query failed: \(error)")))
        }
    }

    func backendClosed(_ connection: Backend) {
        guard connections.removeValue(forKey: connection.id) != nil else { return }
        giveBackPlace(connection)
        if connection.saidGoodbye || connection.client != nil { group.alarm() }
        if case .initialise(isNew: true, since: _)? = preparations.removeValue(forKey: connection.id) {
            machine.openFailed()
            retryLater()
        } else if !machine.lostIdle(connection.id) {
            machine.lost()
        }
        breakPromise(connection)
        openMore(Uptime.now())
    }

    // MARK: Periodic work

    func tick(_ now: Int64) {
        held = 0
        for connection in connections.values {
            guard let client = connection.client else { continue }
            connection.ticksLent += 1
            // After a second, a transaction or statement is as unlikely to end soon as a pin.
            if client.isPinned || connection.ticksLent * LoopContext.tickMilliseconds > 1_000 { held += 1 }
        }
        for (id, waiter) in promised where now - waiter.since >= machine.limits.borrowTimeout {
            timeOut(promised.removeValue(forKey: id))
        }
        closeHung(now)
        if key.role == .readOnly, held > 0 { leaveRemovedReaders() }
        if machine.waiting > 0 {
            for id in machine.expire(now: now) { timeOut(waiters.removeValue(forKey: id)) }
            openMore(now)
        }
        yieldPlaces(now)
        for client in lingering.values where client.lingeredLongEnough(now) { client.stopLingering() }
    }

    private func timeOut(_ waiter: Waiter?) {
        guard let waiter else { return }
        group.loop.metrics.borrowTimeouts += 1
        waiter.client.borrowFailed(.timedOut)
    }

    /// Frees the slots of connections whose initial query takes longer than any client waits.
    private func closeHung(_ now: Int64) {
        // With a short borrow timeout, a slow query must still get to finish for later clients.
        let limit = max(machine.limits.borrowTimeout, 10_000_000_000)
        for (id, preparation) in preparations {
            guard case .initialise(_, let since) = preparation, now - since > limit, let connection = connections[id]
            else { continue }
            group.logger.error("initial query timed out", metadata: ["target": "\(connection.target)"])
            // At once: closing TLS takes a while, and a late answer must not put the connection into the pool.
            backendClosed(connection)
            connection.abort()
        }
    }

    func trim(_ now: Int64) {
        let budget = group.shared.budget
        isOverLimit = budget.isExceeded(for: part)
        let sharing =
            isLimitedPerTarget
            ? candidates.reduce(0) { $0 + budget.connections(to: $1.description) } : budget.connections(of: part)
        for id in machine.trim(now: now, sharedBy: sharing) {
            if let connection = connections[id] { remove(connection) }
        }
        // A reader pool's `clients` includes the writer's pool, which lives as long as the reader pool has connections.
        if (writers ?? self).clients == 0 {
            let isSuperseded = group.authenticator.current(key.credentials) != key.credentials
            if isSuperseded || group.shared.isVacated(key.database, now: now) { closeIdle { _ in true } }
        } else if budget.connections(of: part) < group.configuration.pool.minConnections {
            _ = openOne(inAdvance: true)
        }
    }

    /// The topology has changed: idle connections to targets that no longer serve this role are closed.
    func topologyChanged() {
        updateLimits()
        closeIdle { !isWanted($0.target) }
        leaveForsaken()
        retryAt = 0
        failures = 0
        if hasNoReader || key.isSplit && !group.hasFollowers { dismissAll(.noReader) }
        openMore(Uptime.now())
    }

    /// Closes the connections on which a client would wait or stay pinned for good: to a reader that has timed out or
    /// was promoted, and to a writer that has a successor. Until it has one, its statements may still execute.
    private func leaveForsaken() {
        for connection in Array(connections.values) where isForsaken(connection.target) { connection.close() }
    }

    /// Nothing watches a reader that is no target any more, and a pinned client could write to it once it is promoted.
    /// Like any other client, it may finish its transaction first.
    private func leaveRemovedReaders() {
        for connection in connections.values.filter({ !group.topology.targets.contains($0.target) }) {
            guard let client = connection.client, client.isPinned, !client.isInTransaction, !client.owesAnswer
            else { continue }
            connection.close()
        }
    }

    private func isForsaken(_ target: ProxyConfiguration.Address) -> Bool {
        let topology = group.topology
        switch key.role {
        case .readWrite: return topology.writer.map { $0 != target } ?? false
        // A pinned client could write once its reader is promoted.
        case .readOnly: return topology.silent.contains(target) || (!key.isSplit && topology.writer == target)
        }
    }

    func closeAll() {
        for connection in connections.values { connection.close() }
    }
}
