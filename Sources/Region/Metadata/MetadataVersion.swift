// SPDX-License-Identifier: Apache-2.0

/// Identifies a state of the metadata, even among states that have diverged.
///
/// Revision numbers alone cannot: metadata that is restored from an older copy counts through the lost ones again. So
/// each run of the supervisor records a random id, and a version names the run that made its revision.
package struct MetadataVersion: Codable, Hashable, Sendable {
    package var knowledge: Knowledge
    /// Nil if the revision is older than all recorded runs.
    package var run: UInt64?
}

extension MetadataStore {
    private struct Run: Codable {
        /// The revision that it started with.
        var after: Int
        var id = UInt64.random(in: .min ... .max)
    }

    private static let runsMax = 256

    package func knowledge() throws -> Knowledge {
        let term = try setting(RegionSetup.termSetting).map { try Self.document($0) as Term }
        return Knowledge(term: term?.number ?? 0, revision: try setting("revision").flatMap { Int($0) } ?? 0)
    }

    package func version() throws -> MetadataVersion {
        let knowledge = try knowledge()
        return MetadataVersion(knowledge: knowledge, run: try run(of: knowledge.revision))
    }

    package func beginRevision() throws { try set("revision", to: "\(try knowledge().revision + 1)") }

    /// Called once for each start of the supervisor, before its first revision.
    package func beginRun() throws {
        let runs = try runs().suffix(Self.runsMax - 1) + [Run(after: knowledge().revision)]
        try set("runs", to: try Self.text(Array(runs)))
    }

    /// Whether replacing a copy of this version loses nothing, except what an election has given up.
    package func supersedes(_ other: MetadataVersion) throws -> Bool {
        let own = try knowledge()
        guard other.knowledge.term == own.term else { return other.knowledge < own }
        return try other.knowledge <= own && run(of: other.knowledge.revision).map { $0 == other.run } ?? true
    }

    private func runs() throws -> [Run] { try setting("runs").map { try Self.document($0) } ?? [] }

    private func run(of revision: Int) throws -> UInt64? { try runs().last { $0.after < revision }?.id }
}
