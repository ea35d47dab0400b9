// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
package import SQLClient
internal import Synchronization

/// The Data API's engine sessions: one per transaction, and one per call outside a transaction.
///
/// When a statement times out, the call fails, and the statement and its session are terminated unless the client asked
/// to continue. Clients need not end their transactions: after an idle timeout the session is closed, and the engine
/// rolls back.
package final class DataAPISessions: Sendable {
    package struct Limits: Sendable {
        /// How long a call waits for its statement.
        package var call = Duration.seconds(45)
        /// How long a transaction waits for its next call.
        package var pause = Duration.seconds(180)
        package var transaction = Duration.seconds(86_400)
        package var sessions = 500

        package init() {}
    }

    /// A transaction's owner.
    package struct Owner: Sendable {
        let cluster: String
        let secret: String
        /// Nil if the call names no database.
        let database: String?

        package init(cluster: String, secret: String, database: String?) {
            self.cluster = cluster
            self.secret = secret
            self.database = database
        }
    }

    private struct Transaction {
        let owner: Owner
        let session: any SQLSession
        let begun = ContinuousClock.now
        /// When its last call ended.
        var used = ContinuousClock.now
        var isBusy = false
    }

    private struct State {
        var transactions: [String: Transaction] = [:]
        /// Calls that have a session of their own.
        var calls = 0
    }

    private let limits: Limits
    private let state = Mutex(State())

    package init(_ limits: Limits = Limits()) { self.limits = limits }

    // MARK: - Calls

    /// Runs `body` in a session that is opened for this call only.
    ///
    /// - Parameter continues: whether the statement keeps running after the call times out
    package func run<Answer: Sendable>(
        in open: @escaping @Sendable () throws -> any SQLSession, continues: Bool = false,
        _ body: @escaping @Sendable (any SQLSession) throws -> Answer
    ) async throws -> Answer {
        try enter()
        let session: any SQLSession
        do {
            session = try await Blocking.run(open)
        } catch {
            leave()
            throw error
        }
        return try await wait(for: session, continues) { [self] in
            defer {
                session.close()
                leave()
            }
            return try body(session)
        }
    }

    /// Runs `body` in an open transaction.
    ///
    /// - Parameter isLast: whether this call ends the transaction
    package func run<Answer: Sendable>(
        in transaction: String, of owner: Owner, isLast: Bool = false, continues: Bool = false,
        _ body: @escaping @Sendable (any SQLSession) throws -> Answer
    ) async throws -> Answer {
        let session = try take(transaction, for: owner)
        return try await wait(for: session, continues) { [self] in
            do {
                let answer = try body(session)
                release(transaction, isOver: isLast)
                return answer
            } catch {
                release(transaction, isOver: isLast || Self.endsSession(error))
                throw error
            }
        }
    }

    /// Whether an error leaves the session unusable, because the rest of a response would be mistaken for the next one.
    private static func endsSession(_ error: any Error) -> Bool {
        switch error {
        case SQLFailure.refused, SQLFailure.unsupported, is AWSError: false
        default: true
        }
    }

    private func wait<Answer: Sendable>(
        for session: any SQLSession, _ continues: Bool, _ body: @escaping @Sendable () throws -> Answer
    ) async throws -> Answer {
        // The first value wins: the result, or nil on timeout.
        let (answers, feed) = AsyncThrowingStream<Answer?, any Error>.makeStream()
        Task {
            do {
                let answer = try await Blocking.run(body)
                feed.yield(answer)
                feed.finish()
            } catch SQLFailure.disconnected(let reason) {
                // Not `DatabaseUnavailableException`: clients repeat a call after that, and would write twice.
                let message =
                    "The connection to the writer was lost: \(reason). A commit, or a statement outside a transaction, "
                    + "may have taken effect: check before you retry. Any open transaction has ended."
                feed.finish(throwing: Self.fault("DatabaseErrorException", message))
            } catch {
                feed.finish(throwing: error)
            }
        }
        let limit = limits.call
        let clock = Task {
            try await Task.sleep(for: limit)
            feed.yield(nil)
        }
        defer { clock.cancel() }
        for try await answer in answers {
            guard let answer else { break }
            return answer
        }
        guard !continues else {
            throw Self.fault(
                "StatementTimeoutException",
                "Request timed out. The statement is still running, but its result will be discarded.")
        }
        // The timeout also ends the session's transaction, if any.
        state.withLock { state in
            state.transactions = state.transactions.filter { $0.value.session !== session }
        }
        Task { try? await Blocking.run { session.end() } }
        throw Self.fault(
            "StatementTimeoutException",
            "Request timed out. The statement is being stopped, but a commit that had begun may still take effect: "
                + "check before you retry. Set continueAfterTimeout to let a statement keep running.")
    }

    private func enter() throws {
        let isFree = state.withLock { state in
            guard state.calls + state.transactions.count < limits.sessions else { return false }
            state.calls += 1
            return true
        }
        guard isFree else {
            throw AWSError("ThrottlingException", "Rate exceeded: all \(limits.sessions) sessions are in use.")
        }
    }

    private func leave() { state.withLock { $0.calls -= 1 } }

    // MARK: - Transactions

    /// Begins a transaction and returns its identifier.
    ///
    /// - Parameter open: returns a session with an open transaction
    package func begin(
        for owner: Owner, _ open: @escaping @Sendable () throws -> any SQLSession
    ) async throws -> String {
        try enter()
        defer { leave() }
        let session = try await Blocking.run(open)
        let id = RandomText.alphanumerics(64)
        state.withLock { $0.transactions[id] = Transaction(owner: owner, session: session) }
        Task { await expire(id) }
        return id
    }

    private func take(_ id: String, for owner: Owner) throws -> any SQLSession {
        try state.withLock { state in
            guard let found = state.transactions[id], found.owner.cluster == owner.cluster else {
                throw Self.fault(
                    "TransactionNotFoundException",
                    "Transaction \(id.prefix(200)) is not found. It has ended or was idle for too long.")
            }
            guard found.owner.secret == owner.secret else {
                throw Self.fault("ForbiddenException", "The transaction was started with a different secret.")
            }
            guard owner.database == nil || owner.database == found.owner.database else {
                throw Self.fault("ValidationException", "The transaction was started in a different database.")
            }
            guard !found.isBusy else {
                throw Self.fault("DatabaseErrorException", "Transaction is still running a query")
            }
            state.transactions[id]?.isBusy = true
            return found.session
        }
    }

    private func release(_ id: String, isOver: Bool) {
        guard !isOver else {
            remove(id)?.session.close()
            return
        }
        state.withLock { state in
            state.transactions[id]?.isBusy = false
            state.transactions[id]?.used = .now
        }
    }

    private func remove(_ id: String) -> Transaction? { state.withLock { $0.transactions.removeValue(forKey: id) } }

    /// Ends a transaction when it times out, unless it has already ended.
    private func expire(_ id: String) async {
        while let time = remaining(of: id) {
            guard time <= .zero else {
                try? await Task.sleep(for: time)
                continue
            }
            guard let transaction = remove(id) else { return }
            try? await Blocking.run {
                if transaction.isBusy { transaction.session.end() } else { transaction.session.close() }
            }
        }
    }

    /// The minimum time until a transaction expires; nil if it has ended.
    private func remaining(of id: String) -> Duration? {
        let (now, limits) = (ContinuousClock.now, limits)
        return state.withLock { state in
            guard let transaction = state.transactions[id] else { return nil }
            let whole = now.duration(to: transaction.begun + limits.transaction)
            let pause = transaction.isBusy ? limits.pause : now.duration(to: transaction.used + limits.pause)
            return min(whole, pause)
        }
    }

    private static func fault(_ shape: String, _ message: String) -> AWSError { AWSError(.rdsData, shape, message) }
}
