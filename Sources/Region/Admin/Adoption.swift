// SPDX-License-Identifier: Apache-2.0

/// A volume key, and optionally an instance, to add to a running process.
package struct Adoption: Codable, Sendable {
    package var key: RoleConfiguration.Key
    package var instance: RoleConfiguration.Instance?
    /// True if the sender may have a successor, else nil. A fenced writer then goes on waiting for its verdict.
    var isProvisional: Bool?

    /// A later adoption with the same subject supersedes this one.
    var subject: String { instance.map { "instance \($0.id)" } ?? "volume \(key.volume)" }
}

/// How a process should stop an instance.
package struct Release: Codable, Sendable {
    /// The engine's shutdown timeout in milliseconds. 0 kills it, and nil uses the default.
    package var milliseconds: Int?
    /// Applies only if the instance has this role, since the command may arrive after a role change. Nil matches any
    /// role.
    package var part: RoleConfiguration.Part?
}
