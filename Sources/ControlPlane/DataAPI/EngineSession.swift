// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Foundation

/// Statements for a running engine, through its socket or its own client program. Calls block for seconds at most: what waits
/// longer, such as for a client's open transaction, fails and leaves nothing behind in the engine.
struct EngineSession: Sendable {
    private static let connectSeconds = "5"
    private static let lockSeconds = 2
    /// Less than the client program has.
    private static let statementSeconds = 8
    /// What is asked for here is written also where clients only read by default.
    private static let postgresOptions =
        "-c lock_timeout=\(lockSeconds)s -c statement_timeout=\(statementSeconds)s -c default_transaction_read_only=off"
    /// MariaDB reads what is in the comment; MySQL has no such limit.
    private static let mariaOptions =
        "SET lock_wait_timeout = \(lockSeconds) /*M!, max_statement_time = \(statementSeconds) */"

    let kind: EngineKind
    /// Where its programs are.
    let binaries: String
    /// With the master user and password.
    let url: String
    /// PostgreSQL: where no password is asked for, since somebody may have changed it. Nil: there is none.
    let socketDirectory: String?

    /// Rows of fields. The text goes through a pipe, so secrets in it are not seen among the arguments.
    ///
    /// - Parameter password: to be asked for, as any client is; nil: whatever lets us in
    @discardableResult
    func run(_ sql: String, password: String? = nil) throws -> [[String]] {
        guard let parts = URLComponents(string: url), let host = parts.host, let port = parts.port else {
            throw ControlError("the engine's address \(url.prefix(20))… is not valid", remedy: "see `borealis status`")
        }
        if kind == .postgres, password == nil, let socketDirectory {
            return try run(sql, at: PostgresEngine.socket(in: socketDirectory, port: port), as: parts.user ?? "")
        }
        let password = password ?? parts.password ?? ""
        let output: String
        switch kind {
        case .postgres:
            output = try ProgramRun(
                "\(binaries)/psql",
                arguments: [
                    "--no-psqlrc", "--quiet", "--tuples-only", "--no-align", "--field-separator", "\t", "--set",
                    "ON_ERROR_STOP=1", "--host", host, "--port", "\(port)", "--username", parts.user ?? "",
                    "--dbname", "postgres", "--file", "-",
                ],
                environment: [
                    "PGPASSWORD": password, "PGCONNECT_TIMEOUT": Self.connectSeconds,
                    "PGOPTIONS": Self.postgresOptions,
                ], input: sql
            ).text()
        case .mariadb:
            output = try ProgramRun(
                FileManager.default.isExecutableFile(atPath: "\(binaries)/mariadb")
                    ? "\(binaries)/mariadb" : "/usr/bin/mariadb",
                arguments: [
                    "--no-defaults", "--batch", "--skip-column-names", "--connect-timeout=\(Self.connectSeconds)",
                    "--init-command=\(Self.mariaOptions)", "--protocol=tcp", "--host=\(host)", "--port=\(port)",
                    "--ssl", "--user=\(parts.user ?? "")",
                ],
                environment: ["MYSQL_PWD": password], input: sql
            ).text()
        }
        return output.split(separator: "\n").map { line in
            line.split(separator: "\t", omittingEmptySubsequences: false).map(String.init)
        }
    }

    /// Not by psql, which would follow a link to another cluster's socket.
    private func run(_ sql: String, at socket: String, as user: String) throws -> [[String]] {
        let link = try PostgresLink(
            socket: socket, user: user, database: "postgres", timeoutMilliseconds: (Self.statementSeconds + 1) * 1000)
        try link.query("SET lock_timeout = '\(Self.lockSeconds)s'; SET statement_timeout = '\(Self.statementSeconds)s'")
        return try link.rows(sql).map { row in row.map { $0 ?? "" } }
    }

    /// Whether the engine lets the master user in with a password.
    func accepts(password: String) -> Bool { (try? run("SELECT 1;", password: password)) != nil }

    /// Makes a database unless it is there.
    func ensureDatabase(_ name: String) throws {
        switch kind {
        case .postgres:
            let found = try run("SELECT 1 FROM pg_database WHERE datname = \(Self.literal(name));")
            if found.isEmpty { try run("CREATE DATABASE \"\(name)\";") }
        case .mariadb: try run("CREATE DATABASE IF NOT EXISTS `\(name)`;")
        }
    }

    /// How many statements of clients run at this moment. PostgreSQL only.
    func runningStatements() throws -> Int {
        let rows = try run(
            """
            SELECT count(*) FROM pg_stat_activity
            WHERE backend_type = 'client backend' AND state = 'active' AND pid <> pg_backend_pid();
            """)
        return rows.first?.first.flatMap { Int($0) } ?? 0
    }

    /// Engines log statements, so these have what is kept of the password in its place.
    func setPassword(_ password: String, of user: String) throws {
        switch kind {
        case .postgres:
            try run("ALTER ROLE \"\(user)\" PASSWORD \(Self.literal(PostgresEngine.passwordVerifier(of: password)));")
        case .mariadb:
            // The health check's account has the same password; the master's comes last, because it is what is looked at.
            let proof =
                MariaEngine.passwordHash(of: password, binaries: binaries)
                .map { "VIA mysql_native_password USING \(Self.literal($0))" } ?? "BY \(Self.literal(password))"
            try run(
                """
                SET sql_mode = 'NO_BACKSLASH_ESCAPES';
                ALTER USER IF EXISTS '\(MariaEngine.watcher)'@'localhost' IDENTIFIED \(proof);
                ALTER USER '\(user)'@'%' IDENTIFIED \(proof);
                """)
        }
    }

    private static func literal(_ text: String) -> String { "'\(text.replacing("'", with: "''"))'" }
}

extension EngineSession {
    /// The engine's own list of what can be set.
    func parameterCatalog(of offer: EngineOffer) throws -> ParameterCatalogRecord {
        let question = CatalogQuestion(kind: kind)
        return question.catalog(of: offer, try run(question.sql + ";"))
    }
}
