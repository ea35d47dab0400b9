// SPDX-License-Identifier: Apache-2.0

import Logging
import MySQLWire
import NIOCore
import NIOPosix
import NIOSSL
import ProxyCore

/// One connection to a MySQL or MariaDB server. It logs in, sets up the session, then relays bytes between
/// `MySQLBackendSession` and the current client.
///
/// Belongs to one event loop. The state machines make the decisions.
final class MySQLBackendConnection: ServerConnection, PooledBackend {
    /// The queries that follow the login.
    private enum Setup {
        case session
        /// Once per group: the list of collations, and the status flags after the initial query.
        case greeting
        /// Undoes that initial query, which is not meant for the monitor.
        case reset
    }

    let owner: any BackendOwner<MySQLBackendConnection>
    private(set) var session: MySQLBackendSession?
    var client: MySQLClientConnection?
    private(set) var isReadOnly = false
    private var setup = Setup.session
    private let isSplit: Bool
    private let flags: MySQLCapabilities
    private let credentials: BackendCredentials
    /// What to run once per group for the greeting's sake. Whoever configures the initial query must not get the
    /// privileges of the monitor's account, so all of it runs only under a login that clients have.
    private let trialQuery: String?
    private var login: MySQLBackendLogin
    private var handshake: MySQLHandshake?
    private var privilegesReadAt = Uptime.now()

    override var peer: RelayEnd? { client }

    init(
        id: Int, target: ProxyConfiguration.Address, group: GroupContext,
        owner: any BackendOwner<MySQLBackendConnection>, key: PoolKey
    ) {
        self.owner = owner
        isSplit = key.isSplit
        flags = MySQLCapabilities(rawValue: key.flags)
        credentials = key.credentials
        let initQuery = group.shared.greeting == nil ? group.configuration.pool.initQuery : nil
        trialQuery = initQuery.flatMap {
            group.authenticator.allCredentials.contains(key.credentials) ? $0 : MySQLGreeting.statusSettings(in: $0)
        }
        login = MySQLBackendLogin(
            credentials: key.credentials, tls: group.configuration.targetTLS,
            flags: flags, verifiesServer: group.configuration.targetCA != nil)
        super.init(id: id, target: target, group: group)
    }

    override func received(_ bytes: ByteBuffer, _ context: ChannelHandlerContext) throws {
        if let session {
            try deliver(bytes, session)
        } else {
            buffer.writeImmutableBuffer(bytes)
            try continueLogin()
        }
    }

    private func deliver(_ bytes: ByteBuffer, _ session: MySQLBackendSession) throws {
        var out = RelayOutput()
        let outcome = try session.receive(bytes, toClient: &out)
        if let client {
            client.deliver(&out, outcome)
        } else if outcome == .internalDone, session.isQuiet {
            quiet(session)
        }
    }

    private func quiet(_ session: MySQLBackendSession) {
        switch (stage, setup) {
        case (.loggingIn, .session):
            if let error = session.internalError { return fail(error) }
            isReadOnly = session.internalRows.first?.first.flatMap { $0 } == "1"
            if group.shared.greeting == nil {
                setup = .greeting
                run(MySQLGreeting.collationQuestion)
                if let trialQuery { run(trialQuery) }
            } else {
                opened()
            }
        case (.loggingIn, .greeting):
            if let handshake {
                group.shared.learn(
                    MySQLGreeting(handshake, status: session.variableStatus, collations: session.internalRows))
            }
            guard trialQuery != nil else { return opened() }
            setup = .reset
            send(session.beginReset())
        case (.loggingIn, .reset): opened()
        case (.open, _): owner.backendQuiet(self)
        case (.closed, _): break
        }
    }

    /// Keeps a client from getting privileges that were revoked well before its login. The server reads those on the
    /// default database only when a session selects it.
    func refreshPrivileges(forLoginAt login: Int64) {
        guard login - privilegesReadAt > MySQLPoolCommon.verdictLifetime else { return }
        privilegesReadAt = Uptime.now()
        session?.forgetDatabase()
    }

    private func opened() {
        stage = .open
        owner.backendOpened(self)
    }

    private func continueLogin() throws {
        while stage == .loggingIn, session == nil {
            switch try login.receive(&buffer) {
            case .more: return
            case .send(let bytes):
                if bytes.readableBytes > 0 { send(bytes) }
            case .startTLS(let request):
                guard let tls = targetTLS else { throw MySQLWireError.malformed }
                send(request)
                try startTLS(tls)
                send(try login.encryptedNow())
            case .ready(let session, let handshake):
                session.isReadOnly = isSplit
                session.ignoresSpace = flags.contains(.ignoreSpace)
                session.countBackends = { [budget = group.shared.budget, name = "\(target)"] in
                    budget.connections(to: name)
                }
                self.session = session
                self.handshake = handshake
                var bytes = session.beginSetup()
                bytes.writeImmutableBuffer(session.beginStatement("SELECT @@global.read_only"))
                send(bytes)
            case .fail(let error): fail(error)
            }
        }
    }

    override func violated(_ error: any Error) {
        if case MySQLWireError.authentication(let text) = error {
            fail(MySQLServerError(code: 1251, state: "28000", message: text))
        } else {
            fail(.lost("the proxy received an invalid or unsupported message from the server"))
        }
    }

    override func failed(_ text: String) { fail(.lost(text)) }

    override func lost() {
        let client = self.client
        self.client = nil
        owner.backendClosed(self)
        client?.backendLost(self)
    }
}

extension MySQLServerError {
    /// `ER_CONNECTION_KILLED`, which drivers treat as a lost connection. Not 2013: MariaDB's client library reports a
    /// server's error in the 2000s as a malformed packet.
    static func lost(_ message: String) -> MySQLServerError {
        MySQLServerError(code: 1927, state: "08S01", message: message)
    }
}

// MARK: For the pool and the monitor

extension MySQLBackendConnection {
    var settings: MySQLSettings { session?.settings ?? .none }
    /// A variable that is set to DEFAULT is among the settings, with the value the server reports.
    var isInitialQueryUndone: Bool { false }
    var isInTransaction: Bool { session?.isInTransaction ?? false }
    var saidGoodbye: Bool { session?.parting != nil }
    var ownError: String? { session?.internalError?.message }

    func run(_ statement: String) {
        if let session { send(session.beginStatement(statement)) }
    }

    func run(initialQuery: String) { run(initialQuery) }

    func abort() {
        if let session {
            let login = group.authenticator.current(credentials)
            MySQLKill.send("KILL QUERY \(session.connectionID)", to: target, as: login, group: group) { _ in }
        }
        close()
    }

    /// A single command rolls back an open transaction and clears the other session state.
    func reset(rollBack: Bool, discard: Bool) {
        guard let session else { return }
        if session.mayHaveRole { close() } else { send(session.beginReset()) }
    }

    func teach(_ common: MySQLPoolCommon) {
        if let session, let handshake, !isReadOnly { group.shared.learn(handshake, status: session.variableStatus) }
    }

    static func isPermanent(_ error: MySQLServerError) -> Bool {
        // The others refuse the database, the client's host or the authentication plugin.
        MySQLServerError.refusedLoginCodes.contains(error.code)
            || [1044, 1049, 1130, 1251, 1275, 1524].contains(error.code)
    }

    static func isServerFull(_ error: MySQLServerError) -> Bool { error.code == 1040 }

    /// 1226 is also the error for the hourly quotas.
    static func isUserFull(_ error: MySQLServerError) -> Bool {
        error.code == 1203 || error.code == 1226 && error.message.contains("max_user_connections")
    }

    /// The server's own error for a failed `init_connect`.
    static func initialQueryFailure(_ message: String) -> MySQLServerError {
        MySQLServerError(code: 1184, state: "08S01", message: message)
    }

    static func forgetWelcomes(_ common: MySQLPoolCommon) { common.forgetDatabases() }

    static func words(_ error: MySQLServerError) -> String { error.message }

    static let topologyQuestion = """
        SHOW GLOBAL VARIABLES WHERE Variable_name IN ('read_only', 'gtid_current_pos', 'server_id'); SHOW REPLICA STATUS
        """

    /// The lag is taken as zero if the second statement fails: it needs a privilege that the user may lack, and MySQL
    /// 5.7 does not support it.
    var topologyAnswer: TopologyAnswer? {
        guard let session else { return nil }
        var variables: [String: String] = [:]
        var (lag, isCutOff) = (0.0, false)
        var (source, isReceiving) = (Int?.none, false)
        let columns = Array(session.internalColumns.dropFirst(2))
        for row in session.internalRows {
            if row.count == 2, let name = row[0] {
                variables[name] = row[1] ?? ""
                continue
            }
            let status = zip(columns, row)
            guard let (_, behind) = status.first(where: { $0.0.hasPrefix("Seconds_Behind_") }) else { continue }
            // NULL means that replication is not running.
            lag = max(lag, behind.flatMap { Double($0) } ?? Topology.unknownLag)
            source = status.first { $0.0.hasSuffix("_Server_Id") }?.1.flatMap { Int($0) }
            isReceiving = status.contains { $0.0.hasSuffix("_IO_Running") && $0.1 != "No" }
            let applier = status.first { $0.0.hasSuffix("_SQL_Running_State") }?.1
            if behind == nil, applier?.contains("has read all relay log") == true { isCutOff = true }
        }
        guard let readOnly = variables["read_only"] else { return nil }
        let generation = (variables["gtid_current_pos"] ?? "").split(separator: ",")
            .compactMap { $0.split(separator: "-").last.flatMap { Int($0) } }.reduce(0, &+)
        let isWriter = readOnly == "OFF"
        return TopologyAnswer(
            isWriter: isWriter, lagSeconds: lag, generation: generation, isCutOff: isCutOff,
            origin: isWriter ? variables["server_id"].flatMap { Int($0) } : source, upstream: isReceiving ? source : nil
        )
    }
}
