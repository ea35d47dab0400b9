// SPDX-License-Identifier: Apache-2.0

package import Foundation

/// A customer's settings for a master key.
package struct KeyTerms: Codable, Sendable {
    package var description: String
    package var isEnabled = true
    /// When the key may be deleted. Nil if no deletion is scheduled.
    package var deletion: Date?
    /// The rotation period. Nil if the key rotates only on demand.
    package var rotationDays: Int?
    package var nextRotation: Date?
    package var tags: [String: String]
    /// The key policy in IAM's language, which the API enforces. Nil for the default policy.
    package var policy: String?
    package var aliases: [KeyAlias] = []
}

/// Another name of a master key.
package struct KeyAlias: Codable, Sendable {
    /// Starts with `alias/`.
    package var name: String
    package var created: Date
    package var changed: Date
}

/// A master key's metadata, without the key material.
package struct KeyFacts: Codable, Sendable {
    package enum State: String, Sendable {
        case enabled = "Enabled"
        case disabled = "Disabled"
        case pendingDeletion = "PendingDeletion"
    }

    package struct Rotation: Codable, Sendable {
        package var date: Date
        package var isOnDemand: Bool
    }

    package var id: String
    package var created: Date
    package var rotations: [Rotation]
    /// Nil for the region's own key, which customers cannot manage.
    package var terms: KeyTerms?

    init(_ key: MasterKey, _ terms: KeyTerms?) {
        id = key.id
        created = key.versions[0].created
        rotations = key.versions.dropFirst().map { Rotation(date: $0.created, isOnDemand: $0.isOnDemand ?? false) }
        self.terms = terms
    }

    package var aliases: [KeyAlias] {
        terms?.aliases ?? [KeyAlias(name: MasterKeys.ownAlias, created: created, changed: created)]
    }

    package var state: State {
        guard let terms else { return .enabled }
        return terms.deletion != nil ? .pendingDeletion : terms.isEnabled ? .enabled : .disabled
    }
}
