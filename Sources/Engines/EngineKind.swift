// SPDX-License-Identifier: Apache-2.0

/// The supported database engines. Configurations and the metadata store the raw value.
package enum EngineKind: String, Codable, Hashable, Sendable, CaseIterable {
    case postgres
    case mariadb

    /// The display name.
    package var title: String {
        switch self {
        case .postgres: "PostgreSQL"
        case .mariadb: "MariaDB"
        }
    }

    /// The account it runs under when root starts it, which its Debian package creates.
    package var standardAccount: String {
        switch self {
        case .postgres: "postgres"
        case .mariadb: "mysql"
        }
    }

    /// The engine's data directory within the volume's root.
    package var dataDirectory: String {
        switch self {
        case .postgres: "pgdata"
        case .mariadb: "mydata"
        }
    }

    /// Settings that keep an engine from acting by itself, for one whose changes will be discarded.
    package var passiveSettings: [String: String] {
        switch self {
        case .postgres: ["max_logical_replication_workers": "0", "archive_mode": "off"]
        case .mariadb: ["event_scheduler": "OFF"]
        }
    }

    /// The Debian package with its server.
    package func package(_ majorVersion: Int? = nil) -> String {
        switch self {
        case .postgres: "postgresql-\(majorVersion ?? PostgresEngine.oldestVersion)"
        case .mariadb: "mariadb-server"
        }
    }

    /// Finds the engine's installed versions, the default first: from `requested`, else from the environment, else in
    /// the standard locations. Throws if there is none.
    package func locate(requested: String?, environment: [String: String]) throws -> [InstalledEngine] {
        guard self == .mariadb else { return try PostgresEngine.locate(requested: requested, environment: environment) }
        let binaries = try MariaEngine.locateBinaries(requested: requested, environment: environment)
        return [InstalledEngine(binaries: binaries, majorVersion: nil)]
    }

    /// The canonical form of a setting's name, as it is stored.
    package func settingName(_ text: String) -> String {
        self == .mariadb ? text.lowercased().replacing("-", with: "_") : text.lowercased()
    }

    /// Whether the value of a Boolean setting turns it on. MariaDB does not understand `yes`.
    package func isOn(_ value: String?) -> Bool {
        guard let word = value?.lowercased() else { return false }
        return ["1", "on", "true"].contains(word) || (self == .postgres && word == "yes")
    }

    /// Splits `name=value`, if it makes one line of a configuration file. The name is canonical.
    func splitSetting(_ text: String) throws -> (name: String, value: String) {
        let malformed = EngineError("`\(text)` is not a setting", remedy: "write it as name=value")
        guard let equals = text.firstIndex(of: "=") else { throw malformed }
        let name = settingName(String(text[..<equals].trimmingPrefix(while: \.isWhitespace)))
        let value = String(text[equals...].dropFirst())
        guard !name.isEmpty, name.utf8.allSatisfy("abcdefghijklmnopqrstuvwxyz0123456789_.".utf8.contains),
            !value.contains(where: \.isNewline), !value.utf8.contains(0),
            self != .mariadb || !value.utf8.contains(UInt8(ascii: "#"))
        else { throw malformed }
        // MariaDB reads 4 KB of a line, and takes the rest for another setting.
        guard self != .mariadb || MariaConfiguration.escaped(text).utf8.count <= 4000 else {
            throw EngineError(
                "the value of \(name.prefix(100)) is too long", remedy: "keep a setting within 4000 bytes")
        }
        return (name, value)
    }

    /// Reads `name=value`. Throws, with the reason, for a name that durability rests on.
    package func parseSetting(_ text: String) throws -> (name: String, value: String) {
        switch self {
        case .postgres: try PostgresConfiguration.parse(text)
        case .mariadb: try MariaConfiguration.parse(text)
        }
    }
}

extension EngineKind {
    /// Whether its clusters can have readers. MariaDB's and MySQL's replication have little in common, and only
    /// MariaDB's is supported.
    ///
    /// - Parameter binaries: the directory of the server's programs
    package func hasReaders(binaries: String) -> Bool {
        switch self {
        case .postgres: true
        case .mariadb: MySQLServer.find(in: binaries)?.server.flavour != .mysql
        }
    }

    /// Whether replication is physical, so that replicas cannot have accounts of their own.
    package var replicatesPages: Bool { self == .postgres }

    /// Whether clients of an engine with these settings can have TLS.
    ///
    /// - Parameter isPublic: as in `EngineSettings`
    package func hasTLS(_ settings: [String: String], isPublic: Bool = false) -> Bool {
        switch self {
        case .postgres: PostgresConfiguration(overrides: settings, isPublic: isPublic).hasTLS
        case .mariadb: true
        }
    }

    /// Settings that may not be lower on a reader than on the writer it follows, with their defaults.
    package var sharedMinimums: [String: Int] {
        switch self {
        case .postgres:
            // postgresql.org/docs/15/hot-standby.html, "Administrator's Overview". Replay also needs a slot's place for
            // each subscription.
            [
                "max_connections": 100, "max_worker_processes": 8, "max_wal_senders": PostgresConfiguration.walSenders,
                "max_prepared_transactions": 0, "max_locks_per_transaction": 64, "max_replication_slots": 10,
            ]
        case .mariadb: [:]
        }
    }
}
