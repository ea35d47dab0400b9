// SPDX-License-Identifier: Apache-2.0

import ClientText
import ProxyCore

/// The file's structure and its conversion to a configuration.
extension ProxyConfiguration {
    struct File: Codable {
        struct User: Codable {
            var name: String
            var password: String?
            var method: ProxyConfiguration.User.Method?
            var backendUser: String?
            var backendPassword: String?

            enum CodingKeys: String, CodingKey {
                case name
                case password
                case method
                case backendUser = "backend_user"
                case backendPassword = "backend_password"
            }
        }
        struct Pool: Codable {
            var maxConnections: Int?
            var maxConnectionsPercent: Int?
            var targetMaxConnections: Int?
            var maxIdleConnections: Int?
            var maxIdleConnectionsPercent: Int?
            var minConnections: Int?
            var connectionBorrowTimeoutSeconds: Double?
            var idleClientTimeoutSeconds: Double?
            var connectionAgeSeconds: Double?
            var initQuery: String?
            var pinOnSequences: Bool?
            var maxReplicaLagSeconds: Double?
            var allowLocalInfile: Bool?
            var sessionPinningFilters: [PinningFilter]?

            enum PinningFilter: String, Codable, CaseIterable {
                case excludeVariableSets = "EXCLUDE_VARIABLE_SETS"
            }

            enum CodingKeys: String, CodingKey {
                case maxConnections = "max_connections"
                case maxConnectionsPercent = "max_connections_percent"
                case targetMaxConnections = "target_max_connections"
                case maxIdleConnections = "max_idle_connections"
                case maxIdleConnectionsPercent = "max_idle_connections_percent"
                case minConnections = "min_connections"
                case connectionBorrowTimeoutSeconds = "connection_borrow_timeout_seconds"
                case idleClientTimeoutSeconds = "idle_client_timeout_seconds"
                case connectionAgeSeconds = "connection_age_seconds"
                case initQuery = "init_query"
                case pinOnSequences = "pin_on_sequences"
                case maxReplicaLagSeconds = "max_replica_lag_seconds"
                case allowLocalInfile = "allow_local_infile"
                case sessionPinningFilters = "session_pinning_filters"
            }
        }
        struct IAM: Codable {
            struct Key: Codable {
                var id: String
                var secret: String
                var users: [String]?

                enum CodingKeys: String, CodingKey {
                    case id
                    case secret
                    case users
                }
            }
            var region: String?
            var hosts: [String]?
            var accessKeys: [Key]

            enum CodingKeys: String, CodingKey {
                case region
                case hosts
                case accessKeys = "access_keys"
            }
        }
        struct Health: Codable {
            var user: String?
            var password: String?
            var database: String?

            enum CodingKeys: String, CodingKey {
                case user
                case password
                case database
            }
        }
        struct Group: Codable {
            var name: String?
            var engine: Engine?
            var targets: [Address]?
            var targetsFile: String?
            var targetTLS: BackendTLSMode?
            var targetCA: String?
            var listeners: [Listener]
            var users: [User]
            var pool: Pool?
            var health: Health?
            var iam: IAM?

            enum CodingKeys: String, CodingKey {
                case name
                case engine
                case targets
                case targetsFile = "targets_file"
                case targetTLS = "target_tls"
                case targetCA = "target_ca"
                case listeners
                case users
                case pool
                case health
                case iam
            }
        }
        var name: String?
        var threads: Int?
        var metrics: Address?
        var maxClients: Int?
        var loginTimeoutSeconds: Double?
        var loginsPerSecond: Double?
        var debugLoggingUntil: Int?
        var adminUsers: [String]?
        var proxyID: Int?
        var peers: [String: Address]?
        var groups: [Group]

        enum CodingKeys: String, CodingKey {
            case name
            case threads
            case metrics
            case maxClients = "max_clients"
            case loginTimeoutSeconds = "login_timeout_seconds"
            case loginsPerSecond = "logins_per_second"
            case debugLoggingUntil = "debug_logging_until"
            case adminUsers = "admin_users"
            case proxyID = "proxy_id"
            case peers
            case groups
        }
    }

    /// Reads the text of a configuration file; throws `Invalid`.
    package init(yaml: String) throws {
        let file = try File(yaml: yaml)
        name = file.name ?? "default"
        threads = file.threads ?? 1
        metrics = file.metrics
        maxClients = file.maxClients ?? 20_000
        if let seconds = file.loginTimeoutSeconds { loginTimeout = .seconds(seconds) }
        loginsPerSecond = file.loginsPerSecond
        debugLoggingUntil = file.debugLoggingUntil ?? 0
        adminUsers = file.adminUsers ?? []
        proxyID = file.proxyID ?? 0
        for (id, address) in file.peers ?? [:] {
            guard let number = Int(id), Self.proxyIDs.contains(number) else {
                throw Invalid("peers.\(id)", "is not a valid proxy ID (0 to 127)")
            }
            peers[number] = address
        }
        groups = try file.groups.enumerated().map { try Self.group($1, "groups[\($0)]") }
        try validate()
    }

    private static func group(_ group: File.Group, _ path: String) throws(Invalid) -> Group {
        var result = Group()
        result.name = group.name ?? "default"
        result.engine = group.engine ?? .postgresql
        result.targets = group.targets ?? []
        result.targetsFile = group.targetsFile
        result.targetTLS = group.targetTLS ?? .disable
        result.targetCA = group.targetCA
        result.listeners = group.listeners
        result.users = group.users.map {
            User(
                name: $0.name, password: $0.password.map { Secret($0) }, method: $0.method,
                backendUser: $0.backendUser, backendPassword: $0.backendPassword.map { Secret($0) })
        }
        if let pool = group.pool { result.pool = try Self.pool(pool, "\(path).pool") }
        result.iam.region = group.iam?.region
        result.iam.hosts = group.iam?.hosts.map { Set($0) }
        for key in group.iam?.accessKeys ?? [] {
            result.iam.keys[key.id] = IAM.Key(secret: Secret(key.secret), users: key.users.map { Set($0) })
        }
        result.healthUser = group.health?.user
        result.healthPassword = group.health?.password.map { Secret($0) }
        result.healthDatabase = group.health?.database ?? (result.engine == .postgresql ? "postgres" : "")
        return result
    }

    private static func pool(_ pool: File.Pool, _ path: String) throws(Invalid) -> PoolSettings {
        let isPart = pool.maxConnectionsPercent != nil || pool.maxIdleConnectionsPercent != nil
        guard !isPart || pool.targetMaxConnections != nil else {
            throw Invalid("\(path).target_max_connections", "is missing: the percentages are relative to it")
        }
        guard pool.maxConnections == nil || pool.maxConnectionsPercent == nil else {
            throw Invalid("\(path).max_connections_percent", "cannot be combined with max_connections")
        }
        var result = PoolSettings()
        if let limit = pool.maxConnections {
            result.maxConnections = limit
        } else if let whole = pool.targetMaxConnections {
            result.maxConnections = max(1, whole * (pool.maxConnectionsPercent ?? 100) / 100)
            result.maxConnectionsOfTarget = result.maxConnections
        }
        result.maxIdleConnections =
            pool.maxIdleConnections ?? pool.maxIdleConnectionsPercent
            .flatMap { percent in pool.targetMaxConnections.map { $0 * percent / 100 } } ?? (result.maxConnections + 1)
            / 2
        result.minConnections = pool.minConnections ?? 0
        guard result.minConnections <= result.maxConnections else {
            throw Invalid("\(path).min_connections", "is more than the maximum of \(result.maxConnections)")
        }
        // With no time at all, clients of an idle pool would fail while their backends are opened.
        if let seconds = pool.connectionBorrowTimeoutSeconds {
            result.borrowTimeout = .seconds(seconds == 0 ? 1 : seconds)
        }
        if let seconds = pool.idleClientTimeoutSeconds { result.idleClientTimeout = .seconds(seconds) }
        if let seconds = pool.connectionAgeSeconds { result.connectionAge = .seconds(seconds) }
        result.initQuery = pool.initQuery.flatMap { $0.isEmpty ? nil : $0 }
        result.pinsSequences = pool.pinOnSequences ?? false
        if let seconds = pool.maxReplicaLagSeconds { result.maxReplicaLagSeconds = seconds }
        result.allowsLocalInfile = pool.allowLocalInfile ?? false
        result.excludesVariableSets = pool.sessionPinningFilters?.contains(.excludeVariableSets) ?? false
        return result
    }
}
