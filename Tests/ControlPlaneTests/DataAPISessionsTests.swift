// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Dispatch
import SQLClient
import Testing

/// Session ownership and timeouts, tested without an engine and with short limits.
@Suite struct DataAPISessionsTests {
    /// Reports its events. A statement blocks until the session is ended or the gate is opened.
    private final class Session: SQLSession {
        let (events, feed) = AsyncStream<String>.makeStream()
        let gate = DispatchSemaphore(value: 0)

        func run(
            _ statement: String, _ values: [SQLParameter], bytesMax: Int, hasColumns: Bool
        ) throws -> SQLResult {
            feed.yield("runs")
            gate.wait()
            return SQLResult()
        }

        func begin() throws {}
        func finish(commits: Bool) throws -> Bool { commits }

        func end() {
            feed.yield("ended")
            gate.signal()
        }

        func close() { feed.yield("closed") }

        var nextEvent: String? {
            get async { await events.first { _ in true } }
        }
    }

    private static let owner = DataAPISessions.Owner(cluster: "c", secret: "s", database: "d")

    private static func limits(_ change: (inout DataAPISessions.Limits) -> Void) -> DataAPISessions.Limits {
        var limits = DataAPISessions.Limits()
        change(&limits)
        return limits
    }

    private static func run(_ session: any SQLSession) throws {
        _ = try session.run("", [], bytesMax: 0, hasColumns: false)
    }

    /// The error code of a refused call in a transaction.
    private func refusal(
        _ sessions: DataAPISessions, _ transaction: String, _ owner: DataAPISessions.Owner = DataAPISessionsTests.owner
    ) async -> String? {
        await #expect(throws: AWSError.self) {
            try await sessions.run(in: transaction, of: owner) { _ in }
        }?.code
    }

    @Test func `an idle transaction is closed`() async throws {
        let session = Session()
        let sessions = DataAPISessions(Self.limits { $0.pause = .milliseconds(1) })
        let id = try await sessions.begin(for: Self.owner) { session }
        #expect(await session.nextEvent == "closed")
        #expect(await refusal(sessions, id) == "TransactionNotFoundException")
    }

    @Test func `a transaction is closed at its maximum lifetime`() async throws {
        let session = Session()
        let sessions = DataAPISessions(Self.limits { $0.transaction = .milliseconds(1) })
        _ = try await sessions.begin(for: Self.owner) { session }
        #expect(await session.nextEvent == "closed")
    }

    @Test func `a statement that takes too long is stopped, and its transaction with it`() async throws {
        let session = Session()
        let sessions = DataAPISessions(Self.limits { $0.call = .milliseconds(1) })
        let id = try await sessions.begin(for: Self.owner) { session }
        let error = await #expect(throws: AWSError.self) {
            try await sessions.run(in: id, of: Self.owner) { try Self.run($0) }
        }
        #expect(error?.code == "StatementTimeoutException")
        #expect(await refusal(sessions, id) == "TransactionNotFoundException")
        var events: [String] = []
        while events.count < 2, let event = await session.nextEvent { events.append(event) }
        #expect(Set(events) == ["runs", "ended"])
    }

    @Test func `a statement continues after a timeout if the client requests it`() async throws {
        let session = Session()
        let sessions = DataAPISessions(Self.limits { $0.call = .milliseconds(1) })
        let open: @Sendable () throws -> any SQLSession = { session }
        let error = await #expect(throws: AWSError.self) {
            try await sessions.run(in: open, continues: true) { try Self.run($0) }
        }
        #expect(error?.code == "StatementTimeoutException")
        #expect(await session.nextEvent == "runs")
        session.gate.signal()
        #expect(await session.nextEvent == "closed")
    }

    @Test func `a transaction accepts only its owner's calls, one at a time`() async throws {
        let session = Session()
        let sessions = DataAPISessions()
        let id = try await sessions.begin(for: Self.owner) { session }
        let others = [("x", "s", "d"), ("c", "x", "d"), ("c", "s", "x")].map {
            DataAPISessions.Owner(cluster: $0, secret: $1, database: $2)
        }
        let codes = ["TransactionNotFoundException", "ForbiddenException", "ValidationException"]
        for (other, code) in zip(others, codes) { #expect(await refusal(sessions, id, other) == code) }

        let first = Task { try await sessions.run(in: id, of: Self.owner) { try Self.run($0) } }
        #expect(await session.nextEvent == "runs")
        #expect(await refusal(sessions, id) == "DatabaseErrorException")
        session.gate.signal()
        try await first.value
        try await sessions.run(in: id, of: Self.owner, isLast: true) { _ in }
        #expect(await session.nextEvent == "closed")
        #expect(await refusal(sessions, id) == "TransactionNotFoundException")
    }

    @Test func `a refused statement leaves a transaction as it is, and a lost connection ends it`() async throws {
        let session = Session()
        let sessions = DataAPISessions()
        let id = try await sessions.begin(for: Self.owner) { session }
        await #expect(throws: SQLFailure.refused("no")) {
            try await sessions.run(in: id, of: Self.owner) { _ in throw SQLFailure.refused("no") }
        }
        let loss = await #expect(throws: AWSError.self) {
            try await sessions.run(in: id, of: Self.owner) { _ in throw SQLFailure.disconnected("gone") }
        }
        #expect(loss?.status == 400, "clients must not retry")
        #expect(await session.nextEvent == "closed")
        #expect(await refusal(sessions, id) == "TransactionNotFoundException")
    }

    @Test func `the number of sessions is limited`() async throws {
        let sessions = DataAPISessions(Self.limits { $0.sessions = 1 })
        _ = try await sessions.begin(for: Self.owner) { Session() }
        let error = await #expect(throws: AWSError.self) {
            _ = try await sessions.begin(for: Self.owner) { Session() }
        }
        #expect(error?.code == "ThrottlingException")
    }
}
