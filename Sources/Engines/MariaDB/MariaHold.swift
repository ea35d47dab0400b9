// SPDX-License-Identifier: Apache-2.0

internal import Glibc

/// Blocks the writer's commits for a few milliseconds, so that a reader can be mounted between two of them.
///
/// `BACKUP STAGE BLOCK_COMMIT` lets running operations finish and blocks new ones: commits, XA, DDL, account changes,
/// writes to non-transactional tables. `FLUSH ... LOGS` then syncs, so that all of it is durable, even the changes to
/// sequences that wait in InnoDB's log buffer. At an LSN of this moment, the binlog and the tables agree. The server
/// releases the hold when the session ends for any reason.
struct MariaHold {
    /// How many seconds the writer may take to quiesce while other statements queue behind the hold. Long DDL, or a
    /// long statement on a non-transactional table, is not waited for.
    private static let restSeconds = 1
    /// The server ends the hold after this long, so that a frozen reader cannot block commits for hours.
    private static let holdSecondsMax = 20
    /// How long to wait for the writer to start: it restarts to turn its binlog on when it gets its first reader.
    private static let startPatience: Duration = .seconds(5)

    let source: ReplicationSource
    let account: ReplicationAccount
    /// The path of the writer's CA certificate: see `MariaReplication.following`.
    let authority: String?

    /// Runs `body`, with the writer held if it quiesced in time.
    ///
    /// - Parameter isRequired: throw instead of running `body` without the hold
    /// - Returns: the result of `body`, and why the writer was not held (nil if it was)
    func run<R>(isRequired: Bool, _ body: () throws -> R) throws -> (found: R, obstacle: String?) {
        let session = try open()
        defer { session.leave() }
        let obstacle = try stop(session)
        if isRequired, let obstacle {
            throw EngineError("cannot quiesce the writer: \(obstacle)", remedy: "this will be retried")
        }
        try session.runSyncing("FLUSH NO_WRITE_TO_BINLOG ENGINE LOGS, BINARY LOGS")
        let found = try body()
        if obstacle == nil { try session.run("BACKUP STAGE END") }
        return (found, obstacle)
    }

    /// A session with a writer that has a binlog.
    private func open() throws -> MariaSession {
        let end = ContinuousClock.now + Self.startPatience
        while true {
            do {
                let session = try MariaSession(
                    .remote(source.host, port: source.port, authority: authority), user: account.user,
                    password: account.password, timeoutMilliseconds: (Self.restSeconds + 3) * 1000)
                if try session.variable("log_bin") == "1", try session.variable("binlog_format") == "ROW" {
                    return session
                }
                session.leave()
                throw EngineError(
                    "the writer has no binlog in row format yet", remedy: "it will restart automatically to enable it")
            } catch {
                guard ContinuousClock.now < end else { throw error }
                usleep(50_000)
            }
        }
    }

    /// Holds the writer. Returns the reason if it refuses, nil on success.
    private func stop(_ session: MariaSession) throws -> String? {
        do {
            try session.run(
                "SET SESSION lock_wait_timeout = \(Self.restSeconds), wait_timeout = \(Self.holdSecondsMax)")
            try session.run("BACKUP STAGE START")
            try session.runSyncing("BACKUP STAGE BLOCK_COMMIT")
            return nil
        } catch let error as EngineError {
            _ = try? session.run("BACKUP STAGE END")
            return "\(error)"
        }
    }
}
