// SPDX-License-Identifier: Apache-2.0

package import ClientText
package import NetworkModel
package import ProxyCore

/// The proxy's configuration. The YAML file has the same shape, with names in snake case.
///
/// Documented in `docs/proxy.md`. Names and defaults follow the RDS API where it has the setting
/// (<https://docs.aws.amazon.com/AmazonRDS/latest/APIReference/API_ConnectionPoolConfiguration.html>).
package struct ProxyConfiguration: Sendable {
    package enum Engine: String, Sendable, Codable, CaseIterable {
        case postgresql = "POSTGRESQL"
        case mysql = "MYSQL"
    }

    package enum Role: String, Sendable, Codable, CaseIterable {
        case readWrite = "READ_WRITE"
        case readOnly = "READ_ONLY"
    }

    package struct Address: Sendable, Hashable, Codable, CustomStringConvertible {
        package var host: String
        package var port: Int

        package var description: String { "\(host):\(port)" }

        enum CodingKeys: String, CodingKey {
            case host
            case port
        }

        package init(host: String, port: Int) {
            self.host = host
            self.port = port
        }
    }

    package struct CertificateFiles: Sendable, Codable {
        package var certificate: String
        package var key: String

        enum CodingKeys: String, CodingKey {
            case certificate
            case key
        }
    }

    package struct TLSFiles: Sendable, Codable {
        package var certificate: String
        package var key: String
        /// Additional certificates, by requested server name (SNI). The wildcard in `*.NAME` matches one label.
        package var hosts: [String: CertificateFiles]?
        /// If set, clients must present a certificate signed by this CA.
        package var clientCA: String?

        enum CodingKeys: String, CodingKey {
            case certificate
            case key
            case hosts
            case clientCA = "client_ca"
        }
    }

    package struct Listener: Sendable, Codable {
        package var name: String
        package var host: String = "127.0.0.1"
        package var port: Int
        package var role: Role = .readWrite
        package var tls: TLSFiles?
        package var requireTLS: Bool = false
        /// READ_WRITE: reads outside transactions run on readers that have applied the session's writes.
        package var readWriteSplit = false
        /// The addresses that may connect (see `AddressRange.admits`); nil allows all.
        package var allowed: [AddressRange]?

        var address: Address { Address(host: host, port: port) }

        enum CodingKeys: String, CodingKey {
            case name
            case host
            case port
            case role
            case tls
            case requireTLS = "require_tls"
            case readWriteSplit = "read_write_split"
            case allowed
        }

        package init(from decoder: any Decoder) throws {
            let values = try decoder.container(keyedBy: CodingKeys.self)
            name = try values.decodeIfPresent(String.self, forKey: .name) ?? "default"
            host = try values.decodeIfPresent(String.self, forKey: .host) ?? "127.0.0.1"
            port = try values.decode(Int.self, forKey: .port)
            role = try values.decodeIfPresent(Role.self, forKey: .role) ?? .readWrite
            tls = try values.decodeIfPresent(TLSFiles.self, forKey: .tls)
            requireTLS = try values.decodeIfPresent(Bool.self, forKey: .requireTLS) ?? false
            readWriteSplit = try values.decodeIfPresent(Bool.self, forKey: .readWriteSplit) ?? false
            allowed = try values.decodeIfPresent([AddressRange].self, forKey: .allowed)
        }
    }

    package struct User: Sendable {
        package enum Method: String, Sendable, Codable, CaseIterable {
            case scram = "POSTGRES_SCRAM_SHA_256"
            case md5 = "POSTGRES_MD5"
            case cleartext = "CLEARTEXT"
            case native = "MYSQL_NATIVE_PASSWORD"
            case cachingSHA2 = "MYSQL_CACHING_SHA2_PASSWORD"
            case trust = "TRUST"
            /// The password is a token of `aws rds generate-db-auth-token`.
            case iam = "IAM"
        }

        package var name: String
        package var password: Secret?
        package var method: Method?
        package var backendUser: String?
        package var backendPassword: Secret?
    }

    /// Which tokens are accepted for IAM logins.
    package struct IAM: Sendable {
        package struct Key: Sendable {
            package var secret: Secret
            /// The users that this key may log in as; nil means all IAM users.
            package var users: Set<String>?
        }

        /// Tokens for other regions are refused; nil accepts any region.
        package var region: String?
        /// This proxy's host names and ports, as given to token signers; nil accepts a token for any host.
        package var hosts: Set<String>?
        package var keys: [String: Key] = [:]
    }

    package struct PoolSettings: Sendable {
        /// Maximum connections for each user, database and role.
        package var maxConnections = 20
        /// Maximum connections to one target across all pools: `max_connections_percent` of `target_max_connections`.
        package var maxConnectionsOfTarget = Int.max
        package var maxIdleConnections = 10
        package var minConnections = 0
        package var borrowTimeout = Duration.seconds(120)
        package var idleClientTimeout = Duration.seconds(1800)
        package var connectionAge = Duration.seconds(86_400)
        package var initQuery: String?
        package var pinsSequences = false
        package var maxReplicaLagSeconds = 30.0
        /// MySQL: let the server read files from the client (LOAD DATA LOCAL).
        package var allowsLocalInfile = false
        /// MySQL: SET of an unknown variable does not pin (EXCLUDE_VARIABLE_SETS).
        package var excludesVariableSets = false
    }

    package struct Group: Sendable {
        package var name = "default"
        package var engine = Engine.postgresql
        package var targets: [Address] = []
        /// A file with a JSON list of targets, read again when it changes; it replaces `targets`.
        package var targetsFile: String?
        package var targetTLS = BackendTLSMode.disable
        /// A PEM file with the CA of the targets' certificates; nil accepts any certificate.
        package var targetCA: String?
        package var listeners: [Listener] = []
        package var users: [User] = []
        package var iam = IAM()
        package var pool = PoolSettings()
        /// The user that polls the targets for their roles. Without `healthPassword` it must be one of `users`; nil
        /// means the first of them.
        package var healthUser: String?
        package var healthPassword: Secret?
        package var healthDatabase = "postgres"
    }

    package var name = "default"
    package var threads = 1
    package var metrics: Address?
    package var maxClients = 20_000
    package var loginTimeout = Duration.seconds(15)
    /// Logins per second from one client address, per thread; nil means no limit.
    package var loginsPerSecond: Double?
    /// Statements are logged until this time, in seconds since 1970.
    package var debugLoggingUntil = 0
    /// Users who may connect to the database `borealis` and run SHOW.
    package var adminUsers: [String] = []
    /// This process's number among its peers, 0 to 127; it is part of the cancel keys it hands out.
    package var proxyID = 0
    /// Other proxy processes behind the same address, to which cancel requests for their clients are passed.
    package var peers: [Int: Address] = [:]
    package var groups: [Group] = []

    package init() {}
}

extension Duration {
    package var nanosecondsCount: Int64 {
        let (seconds, attoseconds) = components
        return seconds * 1_000_000_000 + attoseconds / 1_000_000_000
    }
}
