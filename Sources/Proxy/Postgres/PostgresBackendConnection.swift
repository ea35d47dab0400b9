// SPDX-License-Identifier: Apache-2.0

import ClientText
import Logging
import NIOCore
import NIOPosix
import NIOSSL
import PostgresWire
import ProxyCore

/// One connection to a PostgreSQL server. It logs in, then relays bytes between `PostgresBackendSession` and the
/// current client.
///
/// Belongs to one event loop. The state machines make the decisions.
final class PostgresBackendConnection: ServerConnection, PooledBackend {
    let owner: any BackendOwner<PostgresBackendConnection>
    private(set) var session: PostgresBackendSession?
    var client: PostgresClientConnection?
    private var login: PostgresBackendLogin
    private let credentials: BackendCredentials

    override var peer: RelayEnd? { client }

    init(
        id: Int, target: ProxyConfiguration.Address, group: GroupContext,
        owner: any BackendOwner<PostgresBackendConnection>, key: PoolKey
    ) {
        self.owner = owner
        credentials = key.credentials
        login = PostgresBackendLogin(
            credentials: credentials, database: key.database, tls: group.configuration.targetTLS,
            clientNonce: Nonce.text(), verifiesServer: group.configuration.targetCA != nil)
        super.init(id: id, target: target, group: group)
    }

    override func connected() { send(login.start()) }

    override func received(_ bytes: ByteBuffer, _ context: ChannelHandlerContext) throws {
        if let session {
            try deliver(bytes, session)
        } else {
            buffer.writeImmutableBuffer(bytes)
            try continueLogin()
        }
    }

    private func deliver(_ bytes: ByteBuffer, _ session: PostgresBackendSession) throws {
        var out = RelayOutput()
        let outcome = try session.receive(bytes, toClient: &out)
        if session.mayBeOutOfStep || session.hasLostStatements || session.hasTooManyStatements
            || session.hasProcessState
        {
            isSpoiled = true
        }
        if let client {
            client.deliver(&out, outcome)
        } else if outcome != .moved, session.isQuiet {
            owner.backendQuiet(self)
        }
    }

    private func continueLogin() throws {
        while stage == .loggingIn {
            let action = try login.receive(&buffer) { salt, iterations in
                group.shared.saltedPassword(credentials, salt: salt, iterations: iterations)
            }
            switch action {
            case .more: return
            case .send(let bytes):
                if bytes.readableBytes > 0 { send(bytes) }
            case .startTLS:
                guard let tls = targetTLS else { throw PostgresWireError.unexpected(kind: 0x53) }
                try startTLS(tls)
                send(login.encrypted())
            case .ready(let session):
                self.session = session
                stage = .open
                buffer = ByteBuffer()
                owner.backendOpened(self)
            case .fail(let error): fail(error)
            }
        }
    }

    override func violated(_ error: any Error) {
        fail(.fatal("08P01", "the proxy received an invalid or unsupported message from the server"))
    }

    override func failed(_ text: String) { fail(.fatal("08006", text)) }

    override func lost() {
        let client = self.client
        self.client = nil
        owner.backendClosed(self)
        client?.backendLost(self)
    }
}

// MARK: For the pool and the monitor

extension PostgresBackendConnection {
    var settings: SessionSettings { session?.settings ?? .none }
    var isInitialQueryUndone: Bool { session?.isInitialQueryUndone ?? false }
    var isInTransaction: Bool { session.map { $0.status != .idle } ?? false }
    var isReadOnly: Bool { session?.isInRecovery == true }
    var saidGoodbye: Bool { session?.fatal != nil }
    var ownError: String? { session?.internalError?.message }

    func run(_ statement: String) {
        if let session { send(session.beginStatement(statement)) }
    }

    func run(initialQuery: String) {
        if let session { send(session.beginInitialQuery(initialQuery)) }
    }

    func abort() {
        if let session, !session.secret.isEmpty {
            _ = CancelSender.send(
                to: target, processID: session.processID, secret: session.secret, on: group.loop.eventLoop)
        }
        close()
    }

    func reset(rollBack: Bool, discard: Bool) {
        guard let session else { return }
        if rollBack { send(session.beginStatement("ROLLBACK")) }
        if discard { send(session.beginReset()) }
    }

    func teach(_ common: PostgresPoolCommon) {
        guard let reported = session?.reported, reported != common.defaults else { return }
        common.defaults = reported
        common.welcomes = ["": PostgresPoolCommon.Welcome(settings: .none, reported: reported)]
    }

    static func isPermanent(_ error: ServerError) -> Bool {
        let code = error.code
        return ["28", "3D", "42"].contains(code.prefix(2)) || ["08P01", "0A000", "55000", "58P01"].contains(code)
    }

    /// The limits of a role and of a database have the same code.
    static func isServerFull(_ error: ServerError) -> Bool {
        error.code == "53300" && !["InitializeSessionUserId", "CheckMyDatabase"].contains(error.routine)
    }

    static func isUserFull(_ error: ServerError) -> Bool {
        error.code == "53300" && error.routine == "InitializeSessionUserId"
    }

    static func initialQueryFailure(_ message: String) -> ServerError { .fatal("08004", message) }

    static func forgetWelcomes(_ common: PostgresPoolCommon) { common.welcomes = [:] }

    static func words(_ error: ServerError) -> String { error.message }

    /// A writer's timeline is taken from the prefix of its current WAL file name, which changes at promotion. The
    /// control file only shows it after the next checkpoint, which may take minutes.
    ///
    /// Waiting for a lock on one database's catalog would look like a dead server. An error keeps the last answer.
    /// The database's owner can choose its `search_path`, and so have an operator run as this user (CVE-2018-1058).
    /// A standby would refuse a serializable transaction. After a restart, it has received less than it has replayed
    /// until the writer logs something new.
    static let topologyQuestion = """
        SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SET lock_timeout = '500ms'; \
        SET search_path = pg_catalog, pg_temp; \
        SELECT pg_is_in_recovery(), CASE WHEN pg_is_in_recovery() THEN \
        EXTRACT(epoch FROM now() - COALESCE(pg_last_xact_replay_timestamp(), pg_postmaster_start_time())) ELSE 0 END, \
        CASE WHEN pg_is_in_recovery() THEN (SELECT timeline_id FROM pg_control_checkpoint()) \
        ELSE ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int4 END, \
        pg_last_wal_receive_lsn() <= pg_last_wal_replay_lsn(), \
        EXISTS (SELECT FROM pg_stat_wal_receiver WHERE COALESCE(status = 'streaming', true)), \
        (SELECT received_tli FROM pg_stat_wal_receiver)
        """

    var topologyAnswer: TopologyAnswer? {
        guard let row = session?.internalRows.first, row.count == 6, session?.internalError == nil else { return nil }
        let (isWriter, caughtUp, isStreaming) = (row[0] == "f", row[3] == "t", row[4] == "t")
        return TopologyAnswer(
            isWriter: isWriter, lagSeconds: caughtUp && isStreaming ? 0 : row[1].flatMap { Double($0) } ?? 0,
            generation: row[2].flatMap { Int($0) } ?? 0, isEpoch: true, isCutOff: caughtUp && !isStreaming,
            isStreaming: isStreaming, origin: row[isWriter ? 2 : 5].flatMap { Int($0) })
    }
}

/// Random text for SCRAM.
enum Nonce {
    static func text() -> String {
        // Each random number costs a system call.
        let numbers = (
            UInt64.random(in: .min ... .max), UInt64.random(in: .min ... .max), UInt64.random(in: .min ... .max)
        )
        return Base64.encode(withUnsafeBytes(of: numbers) { Array($0.prefix(18)) })
    }
}
