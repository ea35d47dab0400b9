// SPDX-License-Identifier: Apache-2.0

/// The latest known generation of each storage directory in a region: a version vector (Parker et al., "Detection of
/// Mutual Inconsistency in Distributed Systems", IEEE TSE 1983).
///
/// A directory that is restored from an older copy looks sound from the inside, but its nodes have forgotten promises
/// and acknowledged records. Only others can tell. So each directory counts generations, and storage processes remember
/// each other's.
///
/// A generation is on its owner's disk before anyone hears of it. If a peer knows a later one than the owner, the
/// owner's directory has therefore been rolled back. No clock is involved, and no crash has that effect.
public struct Lineage: Hashable, Sendable {
    /// Chosen at random when a directory is first used.
    public typealias DirectoryID = UInt64

    public var owner: DirectoryID
    public var generations: [DirectoryID: UInt64]

    public init(owner: DirectoryID, generations: [DirectoryID: UInt64] = [:]) {
        self.owner = owner
        self.generations = generations
    }

    /// Zero for a directory that is unknown.
    public func generation(of directory: DirectoryID) -> UInt64 { generations[directory, default: 0] }

    /// Whether a peer has seen this directory in a later state.
    public func isRolledBack(accordingTo peer: Lineage) -> Bool {
        peer.generation(of: owner) > generation(of: owner)
    }

    /// Learns what a peer knows of all other directories.
    public mutating func merge(_ peer: Lineage) {
        generations.merge(peer.generations.filter { $0.key != owner }, uniquingKeysWith: max)
    }

    public mutating func advance() { generations[owner, default: 0] += 1 }
}
