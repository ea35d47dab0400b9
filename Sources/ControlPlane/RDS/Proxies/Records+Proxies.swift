// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
internal import Engines

/// The desired state of a DB proxy. Its only target group is called `default`.
package struct ProxyRecord: StateRecord {
    package static let kind = "dbProxy"

    package enum Family: String, Codable, Sendable {
        case mysql = "MYSQL"
        case postgres = "POSTGRESQL"

        var engine: EngineKind { self == .mysql ? .mariadb : .postgres }
        /// AWS's proxies listen only on these ports.
        var port: Int { self == .mysql ? 3306 : 5432 }
    }

    /// An `Auth` entry: a user who may log in to the proxy.
    package struct Login: Codable, Equatable, Sendable {
        /// The ARN of a secret with a user name and password; nil for the target's master user, whose password the
        /// region knows.
        package var secret: String?
        package var isIAM = false
        /// The API's name for a password authentication method; nil for the engine's default.
        package var passwordType: String?
        package var description: String?
    }

    /// `ConnectionPoolConfig`, with AWS's defaults.
    package struct Pool: Codable, Equatable, Sendable {
        package var connectionsPercent = 100
        package var idlePercent = 50
        package var borrowSeconds = 120
        package var pinningFilters: [String] = []
        package var initQuery: String?
        package var updated: Timestamp
    }

    /// The proxy's target, by resource identifier, which a rename does not change.
    package enum Target: Codable, Equatable, Sendable {
        case cluster(String)
        case instance(String)
    }

    package enum Registration: String, Codable, Sendable {
        /// A process may still route to an earlier target.
        case asked
        case begun
    }

    package var id: String
    /// `prx-` and 26 letters and digits.
    package var resourceID: String
    package var family: Family
    package var status = ResourceStatus.creating
    package var created: Timestamp
    package var updated: Timestamp
    package var role: String
    package var subnets: [String]
    package var securityGroups: [String]
    /// `Auth`, as it was given.
    package var logins: [Login]
    /// `DefaultAuthScheme`: everyone logs in with tokens.
    package var defaultsToIAM: Bool
    package var requiresTLS: Bool
    package var idleClientSeconds: Int
    package var pool: Pool
    package var target: Target?
    /// Nil once the proxy runs with its target.
    package var registration: Registration?
    /// Whether its process has run, but does not listen now. Nil means false.
    package var isDown: Bool?
    /// The proxy's address, once the data plane reports it.
    package var host: String?
    /// The address for other machines; nil if they cannot reach the proxy.
    package var networkHost: String?
    package var tags: [Tag]
    /// The default endpoint's tags.
    package var endpointTags: [Tag]?
    /// The target group's tags.
    package var groupTags: [Tag]?
    /// When `DebugLogging` switches itself off, or did; nil if it was not asked for.
    package var debugLoggingEnd: Timestamp?
}

extension ProxyRecord {
    /// Records that predate secrets have a single login, the master user's.
    package static func upgrade(_ fields: inout [String: Any]) {
        guard fields["logins"] == nil, let only = fields.removeValue(forKey: "authentication") else { return }
        fields["logins"] = [only]
        fields["defaultsToIAM"] = false
    }
}

/// An additional endpoint of a proxy.
package struct ProxyEndpointRecord: StateRecord {
    package static let kind = "dbProxyEndpoint"

    package var id: String
    package var resourceID: String
    package var proxy: String
    package var isReadOnly: Bool
    package var status = ResourceStatus.creating
    package var created: Timestamp
    package var subnets: [String]
    package var securityGroups: [String]
    package var host: String?
    package var networkHost: String?
    package var tags: [Tag]
}

extension ProxyRecord {
    /// The name of its target group and of its default endpoint in their ARNs.
    var defaultID: String { "\(resourceID)-default" }

    var isDebugLogging: Bool { debugLoggingEnd.map { Timestamp.now < $0 } ?? false }

    /// As on AWS, debug logging lasts for 24 hours.
    mutating func setDebugLogging(_ isOn: Bool) {
        debugLoggingEnd = isOn ? Timestamp(seconds: Timestamp.now.seconds + 86_400) : nil
    }

    /// The permitted logins. Without `Auth`, only the target's master user may log in.
    var allowedLogins: [Login] { logins.isEmpty ? [Login()] : logins }

    /// The user that an `Auth` entry admits.
    enum User: Equatable {
        /// Its secret is gone, or does not name a user.
        case nobody
        /// The target's master user.
        case master
        case named(SecretLogin)
    }
}

extension DesiredState {
    func user(of login: ProxyRecord.Login, _ box: SecretBox, _ account: Account) -> ProxyRecord.User {
        guard let arn = login.secret else { return .master }
        return secret(withARN: arn, account).flatMap { SecretLogin($0, box, account) }.map { .named($0) } ?? .nobody
    }

    func endpoints(of proxy: ProxyRecord) -> [ProxyEndpointRecord] {
        proxyEndpoints.values.filter { $0.proxy == proxy.id }.sorted { $0.id < $1.id }
    }

    /// The cluster whose instances a proxy routes to.
    func cluster(of proxy: ProxyRecord) -> ClusterRecord? {
        switch proxy.target {
        case .cluster(let id): clusters.values.first { $0.resourceID == id }
        case .instance(let id): instances.values.first { $0.resourceID == id }.flatMap { clusters[$0.cluster] }
        case nil: nil
        }
    }

    /// The instances that a proxy routes to.
    func targets(of proxy: ProxyRecord) -> [InstanceRecord] {
        switch proxy.target {
        case .cluster:
            // A writer that is being deleted serves until another instance can take over.
            cluster(of: proxy).map { cluster in
                members(of: cluster.id).filter { $0.status != .deleting || isWriter($0, of: cluster) }
            } ?? []
        case .instance(let id): instances.values.filter { $0.resourceID == id }
        case nil: []
        }
    }
}
