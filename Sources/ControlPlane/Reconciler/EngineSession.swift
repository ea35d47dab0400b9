// SPDX-License-Identifier: Apache-2.0

internal import ClientText
internal import Engines
internal import Foundation
internal import MySQLWire

/// Runs statements on an engine through its socket or its client program. Calls block for seconds at most. A statement
/// that waits longer, for example on a client's open transaction, fails and leaves nothing behind in the engine.
struct EngineSession: Sendable {
    private static let connectSeconds = "5"
    private static let lockSeconds = 2
    /// Shorter than the client program's time limit.
    private static let statementSeconds = 8
    /// These sessions must be able to write even if transactions default to read-only, and must not run what the
    /// database's owner has put on its `search_path`. A new password must be durable whatever the cluster's defaults.
    private static let postgresOptions = """
        -c lock_timeout=\(lockSeconds)s -c statement_timeout=\(statementSeconds)s -c default_transaction_read_only=off \
        -c search_path=pg_catalog -c synchronous_commit=local -c role=none \
        -c default_transaction_isolation=read\\ committed
        """
    /// Keeps a session's later statements out of PostgreSQL's log, even if they fail. Only a superuser may do that.
    private static let postgresSecrecy = """
        SELECT set_config('log_statement', 'none', false), set_config('log_min_error_statement', 'panic', false),
            set_config('log_min_duration_statement', '-1', false), set_config('log_min_duration_sample', '-1', false),
            set_config('log_transaction_sample_rate', '0', false)
        FROM pg_roles WHERE rolname = current_user AND rolsuper;
        """
    /// Only MariaDB executes the `/*M! */` comment; MySQL has no such limit.
    private static let mariaOptions =
        "SET lock_wait_timeout = \(lockSeconds) /*M!, max_statement_time = \(statementSeconds) */"

    let offer: EngineOffer
    /// Includes the master user and password.
    let url: String
    /// The directory of PostgreSQL's socket, if any. It needs no password, so it works even if a user has changed that.
    let socketDirectory: String?
    /// The CA that must have issued the engine's certificate. Otherwise an impostor could ask for the password.
    let authorityFile: String

    init(_ instance: ObservedCluster.Instance, offer: EngineOffer) {
        self.offer = offer
        url = instance.url
        socketDirectory = instance.socketDirectory
        authorityFile = instance.authorityFile
    }

    var kind: EngineKind { offer.kind }

    /// Returns rows of fields. The SQL is piped in, so secrets in it do not appear in the process arguments.
    ///
    /// - Parameters:
    ///   - preamble: runs first, as a separate query
    ///   - password: forces password authentication, as for any client; nil uses the socket or `url`
    @discardableResult
    func run(_ sql: String, after preamble: String? = nil, password: String? = nil) throws -> [[String]] {
        guard let parts = URLComponents(string: url), let host = parts.host, let port = parts.port else {
            throw ControlError("the engine's address \(url.prefix(20))… is not valid", remedy: "see `borealis status`")
        }
        if kind == .postgres, password == nil, let socketDirectory {
            let socket = PostgresEngine.socket(in: socketDirectory, port: port)
            return try run(sql, after: preamble, at: socket, as: parts.user ?? "")
        }
        let sql = (preamble ?? "") + sql
        let password = password ?? parts.password ?? ""
        let output: String
        switch kind {
        case .postgres:
            let exemptions = PostgresEngine.exemptions(majorVersion: offer.majorNumber).map { " -c \($0)=\($1)" }
            output = try ProgramRun(
                "\(offer.binaries)/psql",
                arguments: [
                    "--no-psqlrc", "--quiet", "--tuples-only", "--no-align", "--field-separator", "\t", "--set",
                    "ON_ERROR_STOP=1", "--host", host, "--port", "\(port)", "--username", parts.user ?? "",
                    "--dbname", "postgres", "--file", "-",
                ],
                environment: [
                    "PGPASSWORD": password, "PGCONNECT_TIMEOUT": Self.connectSeconds,
                    "PGOPTIONS": Self.postgresOptions + exemptions.joined(), "PGSSLMODE": "verify-full",
                    "PGSSLROOTCERT": authorityFile,
                ], input: sql
            ).text()
        case .mariadb:
            output = try ProgramRun(
                FileManager.default.isExecutableFile(atPath: "\(offer.binaries)/mariadb")
                    ? "\(offer.binaries)/mariadb" : "/usr/bin/mariadb",
                arguments: [
                    // Binary mode disables the client's own commands, one of which runs a shell.
                    "--no-defaults", "--binary-mode", "--batch", "--skip-column-names",
                    "--connect-timeout=\(Self.connectSeconds)",
                    "--init-command=\(Self.mariaOptions)", "--protocol=tcp", "--host=\(host)", "--port=\(port)",
                    "--ssl-ca=\(authorityFile)", "--ssl-verify-server-cert", "--user=\(parts.user ?? "")",
                ],
                environment: ["MYSQL_PWD": password], input: sql
            ).text()
        }
        return output.split(separator: "\n").map { line in
            line.split(separator: "\t", omittingEmptySubsequences: false).map(String.init)
        }
    }

    /// Avoids psql, which would follow a link to another cluster's socket.
    private func run(_ sql: String, after preamble: String?, at socket: String, as user: String) throws -> [[String]] {
        let link = try PostgresLink(
            socket: socket, user: user, majorVersion: offer.majorNumber,
            timeoutMilliseconds: (Self.statementSeconds + 1) * 1000)
        try link.query("SET lock_timeout = '\(Self.lockSeconds)s'; SET statement_timeout = '\(Self.statementSeconds)s'")
        if let preamble { try link.query(preamble) }
        return try link.rows(sql).map { row in row.map { $0 ?? "" } }
    }

    /// Whether the master user can log in with this password. Always false for a PostgreSQL without TLS, which is on
    /// this machine and can be given the password again through its socket.
    func accepts(password: String) -> Bool { (try? run("SELECT 1;", password: password)) != nil }

    /// Whether MariaDB has refused the master user: a wrong or expired password, or a locked account.
    static func isRefusal(_ error: any Error) -> Bool {
        MySQLServerError.refusedLoginCodes.contains { "\(error)".contains("ERROR \($0) ") }
    }

    /// Whether MySQL has refused a new password because the account has had it before.
    static func isReuse(_ error: any Error) -> Bool { "\(error)".contains("ERROR 3638 ") }

    /// Creates a database if it does not exist.
    func ensureDatabase(_ name: String) throws {
        switch kind {
        case .postgres:
            let found = try run("SELECT 1 FROM pg_database WHERE datname = \(Self.literal(name));")
            if found.isEmpty { try run("CREATE DATABASE \"\(name)\";") }
        case .mariadb: try run("CREATE DATABASE IF NOT EXISTS `\(name)`;")
        }
    }

    /// The number of client statements that are currently running. PostgreSQL only.
    func runningStatements() throws -> Int {
        let rows = try run(
            """
            SELECT count(*) FROM pg_stat_activity
            WHERE backend_type = 'client backend' AND state = 'active' AND pid <> pg_backend_pid();
            """)
        return rows.first?.first.flatMap { Int($0) } ?? 0
    }

    /// Engines log statements, so this sends the password's hash rather than the password where possible.
    func setPassword(_ password: String, of user: String) throws {
        switch kind {
        case .postgres:
            let verifier = Self.literal(PostgresEngine.passwordVerifier(of: password))
            let expired = try run("SELECT 1 FROM pg_roles WHERE rolname = current_user AND rolvaliduntil < now();")
            let renewal = expired.isEmpty ? "" : " VALID UNTIL 'infinity'"
            let change = "ALTER ROLE \(PostgresLink.identifier(user)) PASSWORD \(verifier)\(renewal);"
            try run(change, after: Self.postgresSecrecy)
        case .mariadb:
            // The health check account shares the password. The master user is changed last, because
            // `accepts(password:)` tests that account.
            // `ALTER USER` ignores the lock timeout, and would hold up the reconciler.
            let proof =
                MariaEngine.passwordHash(of: password, binaries: offer.binaries)
                .map { "VIA mysql_native_password USING \(Self.literal($0))" } ?? "BY \(Self.literal(password))"
            // MySQL may refuse the password for the master user alone. One statement changes both accounts or neither.
            let next = offer.isMySQL ? "," : ";\nALTER USER"
            try run(
                """
                SET sql_mode = 'NO_BACKSLASH_ESCAPES' /*M!, max_statement_time = \(Self.lockSeconds) */;
                ALTER USER IF EXISTS '\(MariaEngine.watcher)'@'localhost' IDENTIFIED \(proof)\(next) \
                \(Self.literal(user))@'%' IDENTIFIED \(proof);
                """)
        }
    }

    private static func literal(_ text: String) -> String { text.quoted(by: "'") }
}

extension EngineSession {
    /// The engine's own list of configurable parameters.
    func parameterCatalog(of offer: EngineOffer) throws -> ParameterCatalogRecord {
        if offer.isMySQL { return try MySQLOptions.catalog(of: offer) }
        let question = CatalogQuestion(kind: kind)
        return question.catalog(of: offer, try run(question.sql + ";"))
    }
}
