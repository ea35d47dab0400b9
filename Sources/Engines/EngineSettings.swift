// SPDX-License-Identifier: Apache-2.0

internal import Foundation

/// The configuration of an instance's engine that is not stored in its volume.
package struct EngineSettings: Codable, Hashable, Sendable {
    package var engine: EngineKind
    /// The directory of the engine's programs.
    package var binaries: String
    /// As in `InstalledEngine`.
    package var majorVersion: Int?
    /// The version that wrote the volume's files, if they have yet to be upgraded.
    package var former: InstalledEngine?
    /// The account it runs under; nil keeps the caller's.
    package var account: EngineAccount?
    /// Its local directory, outside the volume: configuration, sockets, log.
    package var directory: String
    package var host: String
    package var port: Int
    package var superuser: String
    package var password: String
    /// User settings given with `--set`.
    package var overrides: [String: String]
    /// Addresses to listen on besides `host`.
    package var otherHosts: [String]?
    /// The addresses of the region's machines, from which endpoints forward clients and other instances replicate over
    /// TLS. Nil in a single-machine region.
    package var machines: [String]?
    /// The ranges, such as `10.0.0.0/8`, that may connect directly to `host`. Nil if `host` is a loopback address.
    package var guests: [String]?
    /// The instance's name.
    package var name: String?
    /// The engine's TLS identity; nil if TLS is unavailable.
    package var identity: Identity?
    /// The instance's role in its cluster; nil if it is standalone, with no replicas.
    package var replication: ReplicationSettings?
    /// Whether a commit wakes several storage processes, so that a few large batches cost less than many small ones.
    /// Nil means false.
    package var gathersCommits: Bool?
    /// Whether endpoints route clients from other machines to the engine. Nil means false.
    package var isPublic: Bool?
    /// Whether the engine's changes will be discarded, so that `passiveSettings` must prevail. Nil means false.
    package var isPassive: Bool?
    /// Who may log in with IAM tokens; nil if token login is off.
    package var logins: TokenLogins?
    /// Verifies tokens for the engine. Set by the instance runner. If nil, all tokens are rejected.
    package var verifier: TokenVerifier?

    package init(
        engine: EngineKind, binaries: String, account: EngineAccount?, directory: String, host: String, port: Int,
        superuser: String, password: String, overrides: [String: String]
    ) {
        self.engine = engine
        self.binaries = binaries
        self.account = account
        self.directory = directory
        self.host = host
        self.port = port
        self.superuser = superuser
        self.password = password
        self.overrides = overrides
    }
}

extension EngineSettings {
    /// A certificate and its key: paths of PEM files.
    package struct Identity: Codable, Hashable, Sendable {
        package var certificate: String
        package var key: String
        /// The CA of the cluster's other instances; nil if their certificates are not checked.
        package var authority: String?

        package init(certificate: String, key: String, authority: String?) {
            self.certificate = certificate
            self.key = key
            self.authority = authority
        }

        package var files: [String] { [certificate, key] + (authority.map { [$0] } ?? []) }
    }

    /// Where an engine with this local directory receives client connections from endpoints: see `borealis_client.h`.
    package static func mailbox(in directory: String) -> String { "\(directory)/run/clients" }

    /// `binaries` and `majorVersion`.
    package var installed: InstalledEngine {
        get { InstalledEngine(binaries: binaries, majorVersion: majorVersion) }
        set { (binaries, majorVersion) = (newValue.binaries, newValue.majorVersion) }
    }

    /// Every address that it listens on, its own first.
    var hosts: [String] { [host] + (otherHosts ?? []) }

    /// `user:password`, encoded for a URL.
    var credentials: String { "\(Self.encoded(superuser)):\(Self.encoded(password))" }

    /// RFC 3986: everything but unreserved characters is percent-encoded.
    private static func encoded(_ text: String) -> String {
        let unreserved = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~"
        return text.addingPercentEncoding(withAllowedCharacters: CharacterSet(charactersIn: unreserved)) ?? text
    }
}

extension EngineSettings {
    /// The adapter of the engine that the settings name.
    package var adapter: any EngineAdapter {
        switch engine {
        case .postgres: PostgresEngine(self)
        case .mariadb: MariaEngine(self)
        }
    }
}
