// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Foundation

/// Identifies the region's supervisor. The number rises each time another machine takes over.
package struct Term: Codable, Equatable, Sendable {
    /// Starts at 1.
    package var number: Int
    /// The address at which the machine began it. It stays the same if the machine moves.
    package var holder: String
    /// Where the machine has moved since. Only for messages, and no part of the term's identity.
    package var movedTo: String?

    package init(number: Int, holder: String) {
        self.number = number
        self.holder = holder
    }

    /// The supervisor's last known address.
    package var address: String { movedTo ?? holder }

    /// Ignores a move, so that a supervisor at a new address is not taken for its own rival.
    package static func == (left: Term, right: Term) -> Bool {
        left.number == right.number && left.holder == right.holder
    }

    /// Whether this is another term than `known`, or the same one at another address.
    func isNews(after known: Term?) -> Bool { self != known || address != known?.address }
}

/// Tells a supervisor that another machine has taken over its region.
package struct Superseded: Error, CustomStringConvertible {
    package var term: Term

    package var description: String { "\(term.address) has taken the region over" }
}

/// The version of a metadata copy, ordered by term and then by revision.
package struct Knowledge: Codable, Hashable, Comparable, Sendable {
    package var term: Int
    package var revision: Int

    package static let none = Knowledge(term: 0, revision: 0)

    package init(term: Int, revision: Int) {
        self.term = term
        self.revision = revision
    }

    package static func < (left: Knowledge, right: Knowledge) -> Bool {
        (left.term, left.revision) < (right.term, right.revision)
    }
}

/// Persists the term that a host follows, so that its vote survives a restart.
package struct TermStore {
    private let file: String

    package init(_ directory: DataDirectory) { file = "\(directory.path)/term.json" }

    /// Nil if no term was ever saved. An unreadable file throws: a host that forgot its vote could vote twice.
    package func load() throws -> Term? {
        guard !PrivateFile.isAbsent(file) else { return nil }
        return try ConfigurationFile.load(file) as Term
    }

    /// Durable when it returns. Writes even an unchanged term, because the last attempt may have failed to sync it.
    func save(_ term: Term) throws { try PrivateFile.write(JSONEncoder().encode(term), to: file) }
}
