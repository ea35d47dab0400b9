// SPDX-License-Identifier: Apache-2.0

/// Who may log in at a cluster's engines with IAM tokens.
package struct TokenLogins: Codable, Hashable, Sendable {
    /// An access key that signs tokens, or that temporary ones are derived from.
    package struct Key: Codable, Hashable, Sendable {
        package var id: String
        package var secret: String
        /// What its user may do, in IAM's language, which hold together; nil: everything.
        package var policies: [String]?
        /// What condition keys say of the user.
        package var context: [String: [String]]

        package init(id: String, secret: String, policies: [String]? = nil, context: [String: [String]] = [:]) {
            self.id = id
            self.secret = secret
            self.policies = policies
            self.context = context
        }
    }

    package var region: String
    /// What a policy names, without the slash and the database user that follow: `arn:aws:rds-db:REGION:ACCOUNT:dbuser:CLUSTER`.
    package var resource: String
    package var keys: [Key]
    /// Where clients of an instance connect, as tokens say it: `HOST:PORT`. The data plane knows.
    package var hosts: [String] = []

    package init(region: String, resource: String, keys: [Key]) {
        self.region = region
        self.resource = resource
        self.keys = keys
    }
}

/// Where an engine asks its instance whether a password is a good token: by an LDAP bind for `cn=USER`.
package struct TokenVerifier: Codable, Hashable, Sendable {
    static let host = "127.0.0.1"
    static let namePrefix = "cn="

    package var port: Int
    /// MariaDB's plugin that asks: a path.
    package var plugin: String

    package init(port: Int, plugin: String) {
        self.port = port
        self.plugin = plugin
    }

    /// Whom a bind is for; nil: nobody, as it is none of an engine's.
    package static func user(of name: String) -> String? {
        name.hasPrefix(namePrefix) && name.count > namePrefix.count ? String(name.dropFirst(namePrefix.count)) : nil
    }
}
