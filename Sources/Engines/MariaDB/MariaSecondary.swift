// SPDX-License-Identifier: Apache-2.0

/// Has a secondary cluster's MariaDB follow the primary one, over the instance's session with it.
///
/// It starts as a reader does, from its own binlog. But its files are no mount, and may be the only ones that are left: while the
/// primary cluster does not answer, nothing that has arrived is dropped, and nothing is held against it.
struct MariaSecondary {
    /// Replay that waits so long for a prepared transaction waits for ever: what could end that comes later in the log.
    private static let lockSecondsMax = 10

    let session: MariaSession
    /// Who vouches for the primary cluster: see `MariaReplication.following`.
    let authority: String?
    /// What it is to follow, and what this session has told the server to.
    private var source: ReplicationSource?
    private var told: ReplicationSource?
    /// Since this session began, or the primary cluster's writer that started then.
    private var search = OrphanSearch()
    private var writerStart: String?
    private var moved = (to: UInt64(0), at: ContinuousClock.now)

    init(_ session: MariaSession, authority: String?) {
        self.session = session
        self.authority = authority
    }

    /// Repeatable; starts again what has stopped.
    mutating func follow(_ source: ReplicationSource) throws {
        self.source = source
        let now = try session.progress()
        if let now, now.isAt(source), now.isApplying, now.isReceiving || now.isTrying && source == told { return }
        guard let account = source.account, let theirs = askSource()?.position else {
            if now?.isApplying == false { try session.run("START SLAVE SQL_THREAD") }
            return
        }
        try session.run("STOP SLAVE")
        let start = try session.position("gtid_binlog_pos").skippingIdle(of: theirs)
        try session.run("SET GLOBAL gtid_slave_pos = '\(start)'")
        try session.run(MariaReplication.following(source, as: account, authority: authority))
        try session.run("START SLAVE")
        told = source
    }

    /// Fills in how far it is, and what does not fit.
    ///
    /// - Parameter start: the newest start of the primary cluster's writer that it has replayed
    mutating func judge(_ state: inout ReplicaState, _ now: MariaProgress?, start: String?) throws {
        // Unlike the binlog's, this one moves once a transaction is durable.
        let position = try session.position("gtid_slave_pos").sum
        // One that is yet to be restarted as a secondary cluster's still takes writes.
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
        // It is not to take over before that is cleared up.
        state.position = nil
        guard state.isReceiving, search.isSure else { return }
        state.divergence = "the XA transaction \(suspect) is prepared here, and not in the primary cluster"
    }

    /// The server's part is in its settings, so all that is left to do here is to apply what has arrived.
    func lead() throws -> Promotion {
        guard try isReadOnly() else { return .done }
        guard try session.progress() != nil else { return .needsRestart }
        try session.run("STOP SLAVE IO_THREAD")
        guard let now = try session.progress(), now.isApplying else { return .needsRestart }
        let wait = "SELECT MASTER_GTID_WAIT('\(now.received)', 1) AS result"
        if try session.run(wait).first?["result"] == "0" { return .needsRestart }
        // Clients may hold what it waits for, and the restart ends them anyway.
        try endSessions(MariaLink.isClient)
        try endHopelessWait()
        return .pending
    }

    private func isReadOnly() throws -> Bool { try !["0", "OFF"].contains(session.variable("read_only")) }

    /// What is prepared at the primary cluster, and how far that is afterwards; nil: it does not answer.
    private func askSource() -> (prepared: Set<String>, position: GTIDPosition)? {
        guard let source, let account = source.account,
            let remote = try? MariaSession(
                .remote(source.host, port: source.port, authority: authority), user: account.user,
                password: account.password, timeoutMilliseconds: 1000)
        else { return nil }
        defer { remote.leave() }
        return try? (remote.prepared(), remote.position("gtid_binlog_pos"))
    }

    /// Makes replay fail that has long been waiting for a prepared transaction, which has no session. A shutdown would wait with it.
    private func endHopelessWait() throws {
        try endSessions(
            """
            user = 'system user' AND time > \(Self.lockSecondsMax) AND id IN (
                SELECT waiter.trx_mysql_thread_id FROM information_schema.innodb_lock_waits
                    JOIN information_schema.innodb_trx AS holder ON holder.trx_id = blocking_trx_id
                    JOIN information_schema.innodb_trx AS waiter ON waiter.trx_id = requesting_trx_id
                WHERE holder.trx_mysql_thread_id = 0)
            """)
    }

    /// - Parameter condition: of a row of the process list
    private func endSessions(_ condition: String) throws {
        for row in try session.run("SELECT id FROM information_schema.processlist WHERE \(condition)") {
            // It may have ended by itself.
            _ = try? session.run("KILL \(row["id"] ?? "")")
        }
    }
}
