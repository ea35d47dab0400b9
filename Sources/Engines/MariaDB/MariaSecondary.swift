// SPDX-License-Identifier: Apache-2.0

/// Makes a secondary cluster's MariaDB replicate from the primary cluster, using the instance's own session.
///
/// Like a reader, it starts from its own binlog position. But its files are not a mount and may be the last copy: while
/// the primary cluster is unreachable, nothing received is discarded and no divergence is declared.
struct MariaSecondary {
    /// Replay that waits this long for a prepared transaction is stuck: whatever would resolve it comes later in the
    /// log.
    private static let lockSecondsMax = 10
    /// The replay threads that are within a statement, or wait for a lock.
    private static let busyWorkers = """
        SELECT id FROM information_schema.processlist
        WHERE command = 'Slave_worker' AND state NOT LIKE 'Waiting for work%'
            AND (info IS NOT NULL OR state LIKE 'Waiting for % lock')
        """

    let session: MariaSession
    /// The path of the primary cluster's CA certificate: see `MariaReplication.following`.
    let authority: String?
    /// The desired source, and the one that this session has configured on the server.
    private var source: ReplicationSource?
    private var told: ReplicationSource?
    /// The search starts over with each session and each start of the primary cluster's writer (`writerStart`).
    private var search = OrphanSearch()
    private var writerStart: String?
    private var moved = (to: UInt64(0), at: ContinuousClock.now)

    init(_ session: MariaSession, authority: String?) {
        self.session = session
        self.authority = authority
    }

    /// Restarts replication if it has stopped. Call it repeatedly: it does nothing while replay is held up.
    mutating func follow(_ source: ReplicationSource) throws {
        self.source = source
        let now = try session.progress()
        if let now, now.isAt(source), now.isApplying, now.isReceiving || now.isTrying && source == told { return }
        guard let account = source.account, let theirs = askSource()?.position else {
            if now?.isApplying == false { try session.run("START SLAVE SQL_THREAD") }
            return
        }
        // Stopping would wait for them, and so would every later look at replication.
        guard try session.run(Self.busyWorkers).isEmpty else { return }
        try session.run("STOP SLAVE")
        let start = try session.position("gtid_binlog_pos").skippingIdle(of: theirs)
        // Strict mode refuses a position before the server's own last statement, even in an idle domain.
        try session.run("SET GLOBAL gtid_strict_mode = 0")
        let outcome = Result { try session.runSyncing("SET GLOBAL gtid_slave_pos = '\(start)'") }
        try session.run("SET GLOBAL gtid_strict_mode = 1")
        try outcome.get()
        try session.run(MariaReplication.following(source, as: account, authority: authority))
        try session.run("START SLAVE")
        told = source
    }

    /// Fills in the replay position and any divergence.
    ///
    /// - Parameter start: the latest replayed start of the primary cluster's writer
    mutating func judge(_ state: inout ReplicaState, _ now: MariaProgress?, start: String?) throws {
        // Unlike the binlog position, this one advances only once a transaction is durable.
        let position = try session.position("gtid_slave_pos").sum
        // A server that has not yet been restarted as a secondary still accepts writes.
        (state.position, state.isAtEnd) = (position, try now == nil && isReadOnly())
        guard source != nil else { return }
        state.divergence = now?.divergence
        if position != moved.to { moved = (position, .now) }
        if state.isReceiving, moved.at.duration(to: .now) > .seconds(Self.lockSecondsMax) { try endHopelessWait() }
        if start != writerStart { (writerStart, search) = (start, OrphanSearch()) }
        var next = search
        try next.step(at: position, own: session.prepared) {
            state.isReceiving ? askSource().map { ($0.prepared, $0.position.sum) } : nil
        }
        search = next
        guard let suspect = search.suspect else { return }
        // The cluster must not be promoted until the suspect is resolved.
        state.position = nil
        guard state.isReceiving, search.isSure else { return }
        state.divergence = "the XA transaction \(suspect) is prepared here but not in the primary cluster"
    }

    /// The server's role is in its settings, so all that is left to do here is to apply what has arrived.
    func lead() throws -> Promotion {
        guard try isReadOnly() else { return .done }
        guard try session.progress() != nil else { return .needsRestart }
        try session.run("STOP SLAVE IO_THREAD")
        guard let now = try session.progress(), now.isApplying else { return .needsRestart }
        let wait = "SELECT MASTER_GTID_WAIT('\(now.received)', 1) AS result"
        if try session.run(wait).first?["result"] == "0" { return .needsRestart }
        // Clients may hold locks that replay is waiting for, and the restart disconnects them anyway.
        try endSessions(MariaLink.isClient)
        try endHopelessWait()
        return .pending
    }

    private func isReadOnly() throws -> Bool { try !["0", "OFF"].contains(session.variable("read_only")) }

    /// The primary cluster's prepared transactions and its position, read in that order; nil if it does not respond.
    private func askSource() -> (prepared: Set<String>, position: GTIDPosition)? {
        guard let source, let account = source.account,
            let remote = try? MariaSession(
                .remote(source.host, port: source.port, authority: authority), user: account.user,
                password: account.password, timeoutMilliseconds: 1000)
        else { return nil }
        defer { remote.leave() }
        return try? (remote.prepared(), remote.position("gtid_binlog_pos"))
    }

    /// Kills replay threads that have long been blocked by a prepared transaction with no session. They would block a
    /// shutdown too.
    private func endHopelessWait() throws {
        // A transaction that is being rolled back after a crash has no session either, but does end.
        guard try !session.prepared().isEmpty else { return }
        try endSessions("\(Self.isOrphanWaiter) AND time > \(Self.lockSecondsMax)")
    }

    /// A condition on the process list: a replay thread that waits for a transaction without a session.
    static let isOrphanWaiter = """
        user = 'system user' AND id IN (
            SELECT waiter.trx_mysql_thread_id FROM information_schema.innodb_lock_waits
                JOIN information_schema.innodb_trx AS holder ON holder.trx_id = blocking_trx_id
                JOIN information_schema.innodb_trx AS waiter ON waiter.trx_id = requesting_trx_id
            WHERE holder.trx_mysql_thread_id = 0)
        """

    /// - Parameter condition: an SQL condition on the process list
    func endSessions(_ condition: String) throws {
        for row in try session.run("SELECT id FROM information_schema.processlist WHERE \(condition)") {
            // The session may have ended already.
            _ = try? session.run("KILL \(row["id"] ?? "")")
        }
    }
}
