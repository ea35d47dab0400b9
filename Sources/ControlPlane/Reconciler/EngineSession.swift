// SPDX-License-Identifier: Apache-2.0

internal import ClientText
internal import Engines
internal import Foundation
internal import MySQLWire

/// Runs statements on an engine: in PostgreSQL through its instance, in MariaDB and MySQL through the client program.
///
/// Calls take seconds at most. A statement that waits longer, for example on a client's open transaction, fails and
/// leaves nothing behind in the engine.
struct EngineSession: Sendable {
    private static let connectSeconds = "5"
    private static let lockSeconds = 2
    /// Shorter than the client program's time limit.
    private static let statementSeconds = 8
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
    private let instance: ObservedCluster.Instance
    private let plane: any DataPlane

    init(_ instance: ObservedCluster.Instance, offer: EngineOffer, plane: any DataPlane) {
        self.offer = offer
        self.instance = instance
        self.plane = plane
    }

    var kind: EngineKind { offer.kind }

    /// Returns rows of fields.
    @discardableResult
    func run(_ sql: String) async throws -> [[String]] {
        switch kind {
        case .postgres: try await plane.query(instance.id, [sql])
        case .mariadb: try await runClient(sql)
        }
    }

    /// The SQL is piped in, so secrets in it do not appear in the process arguments. The certificate is verified, or an
    /// impostor could ask for the password.
    ///
    /// - Parameter password: nil for the one in the instance's URL
    private func runClient(_ sql: String, password: String? = nil) async throws -> [[String]] {
        guard let parts = URLComponents(string: instance.url), let host = parts.host, let port = parts.port else {
            throw ControlError("\(instance.id) has no valid address", remedy: "see `borealis status`")
        }
        let arguments = [
            // Binary mode disables the client's own commands, one of which runs a shell.
            "--no-defaults", "--binary-mode", "--batch", "--skip-column-names",
            "--connect-timeout=\(Self.connectSeconds)", "--init-command=\(Self.mariaOptions)", "--protocol=tcp",
            "--host=\(host)", "--port=\(port)", "--ssl-ca=\(instance.authorityFile)", "--user=\(parts.user ?? "")",
        ]
        let environment = ["MYSQL_PWD": password ?? parts.password ?? ""]
        let output = try await Blocking.run {
            let client = MariaEngine.client(binaries: offer.binaries)
            return try ProgramRun(
                client.path, arguments: arguments + [client.verification], environment: environment, input: sql
            ).text()
        }
        return output.split(separator: "\n").map { line in
            line.split(separator: "\t", omittingEmptySubsequences: false).map(String.init)
        }
    }

    /// Whether MariaDB has refused the master user: a wrong or expired password, or a locked account.
    static func isRefusal(_ error: any Error) -> Bool {
        MySQLServerError.refusedLoginCodes.contains { "\(error)".contains("ERROR \($0) ") }
    }

    /// Whether MySQL has refused a new password because the account has had it before.
    static func isReuse(_ error: any Error) -> Bool { "\(error)".contains("ERROR 3638 ") }

    /// Creates a database if it does not exist.
    func ensureDatabase(_ name: String) async throws {
        switch kind {
        case .postgres:
            let found = try await run("SELECT 1 FROM pg_database WHERE datname = \(Self.literal(name));")
            if found.isEmpty { try await run("CREATE DATABASE \"\(name)\";") }
        case .mariadb: try await run("CREATE DATABASE IF NOT EXISTS `\(name)`;")
        }
    }

    /// The number of client statements that are currently running. PostgreSQL only.
    func runningStatements() async throws -> Int {
        let rows = try await run(
            """
            SELECT count(*) FROM pg_stat_activity
            WHERE backend_type = 'client backend' AND state = 'active' AND pid <> pg_backend_pid();
            """)
        return rows.first?.first.flatMap { Int($0) } ?? 0
    }

    /// Engines log statements, so this sends the password's hash rather than the password where possible.
    func setPassword(_ password: String, of user: String) async throws {
        switch kind {
        case .postgres:
            let verifier = Self.literal(PostgresEngine.passwordVerifier(of: password))
            let expired = try await run(
                "SELECT 1 FROM pg_roles WHERE rolname = current_user AND rolvaliduntil < now();")
            let renewal = expired.isEmpty ? "" : " VALID UNTIL 'infinity'"
            let change = "ALTER ROLE \(PostgresLink.identifier(user)) PASSWORD \(verifier)\(renewal);"
            _ = try await plane.query(instance.id, [Self.postgresSecrecy, change])
        case .mariadb:
            // An earlier attempt may have succeeded, and the recorded password then logs in no more.
            if (try? await runClient("SELECT 1;", password: password)) != nil { return }
            // The health check account shares the password. The master user is changed last, as the sign of success.
            // `ALTER USER` ignores the lock timeout, and would hold up the reconciler.
            let proof =
                MariaEngine.passwordHash(of: password, binaries: offer.binaries)
                .map { "VIA mysql_native_password USING \(Self.literal($0))" } ?? "BY \(Self.literal(password))"
            // MySQL may refuse the password for the master user alone. One statement changes both accounts or neither.
            let next = offer.isMySQL ? "," : ";\nALTER USER"
            try await run(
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
    func parameterCatalog() async throws -> ParameterCatalogRecord {
        if offer.isMySQL { return try await Blocking.run { try MySQLOptions.catalog(of: offer) } }
        let question = CatalogQuestion(kind: kind)
        return question.catalog(of: offer, try await run(question.sql + ";"))
    }
}
