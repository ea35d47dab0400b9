// SPDX-License-Identifier: Apache-2.0

package import ClientText
import Glibc
import MySQLWire
import PostgresWire
package import ProxyCore

/// How the users in the configuration file authenticate, and which credentials the proxy uses on their behalf.
///
/// Verifiers are derived once, when the file is read, as each costs milliseconds.
package struct FileAuthenticator: Sendable {
    private struct Entry: Sendable {
        var method: AuthenticationMethod
        var credentials: BackendCredentials
        var password: Secret?
        var mysql: MySQLAuthenticationMethod
    }

    private var entries: [String: Entry] = [:]
    /// Sorted by proxy user name.
    let allCredentials: [BackendCredentials]
    private let byBackendUser: [String: [BackendCredentials]]
    private let iam: ProxyConfiguration.IAM
    private let iamUsers: Set<String>
    private let decoyKey = (0..<16).map { _ in UInt8.random(in: 0...255) }
    /// For unknown users. Any other exchange than a known user's would show that the name is not configured.
    private let postgresDecoy: AuthenticationMethod
    private let mysqlDecoy: MySQLAuthenticationMethod

    package init(users: [ProxyConfiguration.User], iam: ProxyConfiguration.IAM) {
        self.iam = iam
        iamUsers = Set(users.filter { $0.method == .iam }.map(\.name))
        mysqlDecoy = users.compactMap { Self.decoy(like: Self.mysqlMethod($0)) }.first ?? .refuse
        var generator = SystemRandomNumberGenerator()
        for user in users {
            let method: AuthenticationMethod
            switch (user.method ?? .scram, user.password) {
            case (.trust, _): method = .trust
            case (.iam, _), (_, nil): method = .refuse
            case (.md5, let password?):
                let text = password.reveal()
                method = .md5(
                    stored: PasswordDigests.isMD5(text)
                        ? String(text.dropFirst(3)) : PasswordDigests.storedMD5(user: user.name, password: password))
            case (.cleartext, let password?):
                method = .cleartext { $0.bytes.equalsInConstantTime(password.bytes) }
            case (.scram, let password?), (.native, let password?), (.cachingSHA2, let password?):
                let salt = (0..<16).map { _ in UInt8.random(in: 0...255, using: &generator) }
                method = .scram(
                    SCRAMVerifier(parsing: password.reveal()) ?? SCRAMVerifier(password: password, salt: salt))
            }
            entries[user.name] = Entry(
                method: method,
                credentials: BackendCredentials(
                    user: user.backendUser ?? user.name, password: user.backendPassword ?? user.password),
                password: user.password, mysql: Self.mysqlMethod(user))
        }
        postgresDecoy =
            users.compactMap { [entries] in entries[$0.name].flatMap { Self.decoy(like: $0.method) } }.first ?? .refuse
        allCredentials = entries.sorted { $0.key < $1.key }.map(\.value.credentials)
        byBackendUser = Dictionary(grouping: allCredentials, by: \.user)
    }

    package func method(user: String, tls: Bool) -> AuthenticationMethod {
        if iamUsers.contains(user) { return tls ? .cleartext(check: tokenCheck(user)) : .needsTLS }
        if let known = entries[user] { return known.method }
        guard hasOnlyIAM else { return postgresDecoy }
        return tls ? .cleartext { _ in false } : .needsTLS
    }

    /// If so, an unknown user is asked for a token like any other.
    private var hasOnlyIAM: Bool { !iamUsers.isEmpty && iamUsers.count == entries.count }

    /// A SCRAM salt for an unknown user. Like a real one, it is the same at each attempt.
    func decoySalt(user: String) -> [UInt8] { Array(PasswordDigests.hmac(decoyKey, user.utf8).prefix(16)) }

    /// Tokens are for TLS connections only.
    private func tokenCheck(_ user: String) -> @Sendable (Secret) async -> Bool {
        let (region, hosts, keys) = (iam.region, iam.hosts, ConfiguredKeys(keys: iam.keys))
        return { secret in
            do throws(IAMToken.Refusal) {
                let token = try IAMToken(parsing: secret.reveal())
                try await token.verify(user: user, region: region, hosts: hosts, now: Int64(time(nil)), keys: keys)
                return true
            } catch {
                return false
            }
        }
    }

    package func mysqlMethod(user: String, tls: Bool) -> MySQLAuthenticationMethod {
        if iamUsers.contains(user) { return tls ? .check(tokenCheck(user)) : .needsTLS }
        if let known = entries[user] { return known.mysql }
        guard hasOnlyIAM else { return mysqlDecoy }
        return tls ? .check { _ in false } : .needsTLS
    }

    /// The same exchange as `method`, for a password that nobody knows.
    private static func decoy(like method: AuthenticationMethod) -> AuthenticationMethod? {
        switch method {
        case .scram: return .refuse
        case .md5: return .md5(stored: Nonce.text())
        case .cleartext: return .cleartext { _ in false }
        case .trust, .needsTLS, .refuse: return nil
        }
    }

    private static func decoy(like method: MySQLAuthenticationMethod) -> MySQLAuthenticationMethod? {
        switch method {
        case .password(_, let plugin): return .password(Secret(Nonce.text()), plugin: plugin)
        case .nativeDigest: return .nativeDigest(Array(Nonce.text().utf8.prefix(20)))
        case .check: return .check { _ in false }
        case .trust, .needsTLS, .refuse: return nil
        }
    }

    private static func mysqlMethod(_ user: ProxyConfiguration.User) -> MySQLAuthenticationMethod {
        guard let password = user.password else { return user.method == .trust ? .trust : .refuse }
        switch user.method {
        case .trust: return .trust
        case .iam: return .refuse
        case .cleartext: return .check { $0.bytes.equalsInConstantTime(password.bytes) }
        case .cachingSHA2: return .password(password, plugin: MySQLScrambles.cachingSHA2)
        case .native, nil, .md5, .scram:
            if let digest = nativeDigest(password.reveal()) { return .nativeDigest(digest) }
            return .password(password, plugin: user.method == .native ? MySQLScrambles.native : nil)
        }
    }

    /// Parses the result of SELECT PASSWORD('...').
    static func nativeDigest(_ text: String) -> [UInt8]? {
        text.utf8.count == 41 && text.hasPrefix("*") ? [UInt8](hexadecimal: text.utf8.dropFirst()) : nil
    }

    /// Nil when the proxy has no credentials for this user.
    package func backendCredentials(user: String) -> BackendCredentials? { entries[user]?.credentials }

    /// Returns `credentials` with the user's current password, or unchanged if the user is no longer configured.
    func current(_ credentials: BackendCredentials) -> BackendCredentials {
        let known = byBackendUser[credentials.user] ?? []
        return known.contains(credentials) ? credentials : known.first ?? credentials
    }

    /// The client's own password, for logging in to another proxy on its behalf.
    package func password(user: String) -> Secret? { entries[user]?.password }
}

/// Access keys from the configuration file. Temporary keys are derived from them (`KeySession`).
private struct ConfiguredKeys: AccessKeyProvider {
    let keys: [String: ProxyConfiguration.IAM.Key]

    func secretKey(id: String, user: String) async -> Secret? {
        guard let key = keys[id], key.users?.contains(user) ?? true else { return nil }
        return key.secret
    }
}
