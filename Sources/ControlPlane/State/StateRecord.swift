// SPDX-License-Identifier: Apache-2.0

/// A resource of the desired state: a document with an identifier that is unique in its kind.
package protocol StateRecord: Codable, Equatable, Sendable {
    /// The name of its kind in the store; never changed once released.
    static var kind: String { get }
    var id: String { get }
    /// Converts fields written by earlier versions to the current format, in place.
    static func upgrade(_ fields: inout [String: Any])
}

extension StateRecord {
    package static func upgrade(_ fields: inout [String: Any]) {}
}

/// The status of a cluster or instance. Clients see it, and it determines the reconciler's next step.
package enum ResourceStatus: String, Codable, Sendable {
    case creating, available, modifying, rebooting, renaming, starting, stopping, stopped, deleting
    case resettingMasterCredentials = "resetting-master-credentials"
    case incompatibleParameters = "incompatible-parameters"
    case failingOver = "failing-over"
    /// The cluster is being rewound to an earlier time.
    case backtracking
    /// The cluster is being converted to a newer major version.
    case upgrading

    /// No operation is in progress.
    package var isSettled: Bool { self == .available || self == .stopped }

    /// The instance's engine is starting or restarting.
    var isComingUp: Bool { [.creating, .modifying, .rebooting, .starting].contains(self) }
}
