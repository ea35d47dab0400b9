// SPDX-License-Identifier: Apache-2.0

package import Foundation

/// An operation on master keys. A key is named by its id or by an alias.
///
/// The operations are those of <https://docs.aws.amazon.com/kms/latest/APIReference/API_Operations.html>.
package enum KeyCommand: Codable, Sendable {
    /// Nil describes all keys.
    case describe(String?)
    /// Like `describe`, but refused while the key is unusable.
    case use(String)
    case create(description: String, tags: [String: String], policy: String?)
    case change(String, KeyChange)
    /// Makes a new version.
    case rotate(String)
    /// Creates an alias, or moves one from another key.
    case setAlias(String, of: String, isNew: Bool)
    case removeAlias(String)
    case seal(Data, under: String, context: [String: String])
    /// If a key is named, refused unless the data was sealed under it.
    case open(Data, under: String?, context: [String: String])

    /// Whether the operation may modify the keys.
    package var isChange: Bool {
        switch self {
        case .describe, .use, .seal, .open: false
        case .create, .change, .rotate, .setAlias, .removeAlias: true
        }
    }
}

package enum KeyChange: Codable, Sendable {
    case enable, disable
    case delete(afterDays: Int)
    /// Cancels a deletion and leaves the key disabled.
    case keep
    /// Nil turns automatic rotation off.
    case rotate(everyDays: Int?)
    case describe(String)
    case tag([String: String])
    case untag([String])
    case setPolicy(String)
}

package struct KeyAnswer: Codable, Sendable {
    /// The keys that the operation concerned. Empty if an alias was removed.
    package var keys: [KeyFacts]
    /// What was sealed or opened.
    package var data: Data?
}

/// Why an operation was refused.
package struct KeyRefusal: Error, Codable, Sendable, Equatable, CustomStringConvertible {
    /// AWS's names.
    package enum Kind: String, Codable, Sendable {
        case notFound = "NotFoundException"
        case exists = "AlreadyExistsException"
        case disabled = "DisabledException"
        case wrongState = "KMSInvalidStateException"
        case denied = "AccessDeniedException"
        case tooMany = "LimitExceededException"
        case wrongText = "InvalidCiphertextException"
        case wrongKey = "IncorrectKeyException"
    }

    package var kind: Kind
    package var description: String

    package init(_ kind: Kind, _ description: String) {
        self.kind = kind
        self.description = description
    }
}
