// SPDX-License-Identifier: Apache-2.0

package import Foundation

/// What a customer has decided of a master key.
package struct KeyTerms: Codable, Sendable {
    package var description: String
    package var isEnabled = true
    /// When it may go; nil: it stays.
    package var deletion: Date?
    /// From one version to the next; nil: there is a new one only on demand.
    package var rotationDays: Int?
    package var nextRotation: Date?
    package var tags: [String: String]
    /// Who may do what with it, in IAM's language, which the API goes by; nil: the one that every key has.
    package var policy: String?
    package var aliases: [KeyAlias] = []
}

/// Another name of a master key.
package struct KeyAlias: Codable, Sendable {
    /// `alias/` and more.
    package var name: String
    package var created: Date
    package var changed: Date
}

/// A master key as it is shown: all but its material.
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
    /// Nil: it is the region's own, which nobody manages.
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
