// SPDX-License-Identifier: Apache-2.0

/// Who may log in to a cluster's engines with IAM tokens.
package struct TokenLogins: Codable, Hashable, Sendable {
    /// An access key that signs tokens, or that temporary ones are derived from.
    package struct Key: Codable, Hashable, Sendable {
        package var id: String
        package var secret: String
        /// The IAM policies of the key's user, evaluated together; nil allows everything.
        package var policies: [String]?
        /// The user's values for condition keys.
        package var context: [String: [String]]

        package init(id: String, secret: String, policies: [String]? = nil, context: [String: [String]] = [:]) {
            self.id = id
            self.secret = secret
            self.policies = policies
            self.context = context
        }
    }

    package var region: String
    /// The resource that a policy names, without the slash and the database user that follow:
    /// `arn:aws:rds-db:REGION:ACCOUNT:dbuser:CLUSTER`.
    package var resource: String
    package var keys: [Key]
    /// The instance's client addresses as they appear in tokens: `HOST:PORT`. Filled in by the data plane.
    package var hosts: [String] = []

    package init(region: String, resource: String, keys: [Key]) {
        self.region = region
        self.resource = resource
        self.keys = keys
    }
}

/// Where an engine asks its instance whether a password is a valid token: by an LDAP bind for `cn=USER`.
package struct TokenVerifier: Codable, Hashable, Sendable {
    static let host = "127.0.0.1"
    static let namePrefix = "cn="

    package var port: Int
    /// The path of the MariaDB plugin that sends the bind.
    package var plugin: String

    package init(port: Int, plugin: String) {
        self.port = port
        self.plugin = plugin
    }

    /// The user that a bind names; nil if the name is not in the form that engines send.
    package static func user(of name: String) -> String? {
        name.hasPrefix(namePrefix) && name.count > namePrefix.count ? String(name.dropFirst(namePrefix.count)) : nil
    }
}
