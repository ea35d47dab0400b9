// SPDX-License-Identifier: Apache-2.0

/// Which supervisor has the region: another number each time another machine takes it over.
package struct Term: Codable, Hashable, Sendable {
    /// From 1.
    package var number: Int
    /// The address of the machine that began it.
    package var holder: String

    package init(number: Int, holder: String) {
        self.number = number
        self.holder = holder
    }
}

/// What a supervisor is told whose region another machine has.
package struct Superseded: Error, CustomStringConvertible {
    package var term: Term

    package var description: String { "\(term.holder) has taken the region over" }
}

/// How much a machine knows of the region: of two copies of the metadata the newer one is that of the newer term, and then that with the
/// higher revision.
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

/// The term that a host follows, in a file: what it has promised holds after its restart as well.
struct Allegiance {
    private let file: String

    init(_ directory: DataDirectory) { file = "\(directory.path)/term.json" }

    var term: Term? { try? ConfigurationFile.load(file) }

    /// Durable when it returns.
    func save(_ term: Term?) throws { if let term { try ConfigurationFile.save(term, to: file) } }
}
