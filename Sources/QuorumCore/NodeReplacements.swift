// SPDX-License-Identifier: Apache-2.0

public import VolumeModel

/// Which storage node is to take the place of which, in every protection group of the volume.
///
/// The request outlives a writer and is checked on each tick, so that a group created meanwhile, or one whose change
/// was interrupted by a takeover, is not missed. ``WriterMachine`` does the steps. A member that has lost its segment
/// gets no other help than this: it answers `noSegment` until its replacement is requested.
public struct NodeReplacements: Sendable {
    /// The most groups that change at once. A large volume has thousands, and until a new segment has its layers, it
    /// polls its peers on every tick and keeps new writes in memory.
    private static let groupsAtOnce = 16

    private var old: [NodeID] = []
    private var new: NodeID?

    public init() {}

    /// Starts or resumes replacing `old` with `new`. Cancels the previous request: groups that are half-way revert.
    ///
    /// - Parameter old: a node and its unfinished replacements. Each group has one of them
    public mutating func replace(_ old: [NodeID], by new: NodeID, in writer: inout WriterMachine?) -> [WriterAction] {
        defer { (self.old, self.new) = (old, new) }
        guard let former = self.new, old.contains(former) else { return [] }
        var actions: [WriterAction] = []
        for group in writer?.openGroups ?? [] { actions += writer?.reverse(group: group) ?? [] }
        return actions
    }

    /// Whether another node is to take the place of `node`.
    public func concerns(_ node: NodeID) -> Bool { old.contains(node) }

    /// Forgets a node that has left.
    public mutating func forget(_ node: NodeID) { old.removeAll { $0 == node } }

    /// The next steps of the requested replacement.
    public func pursue(in writer: inout WriterMachine?) -> [WriterAction] {
        guard let new, !old.isEmpty else { return [] }
        var actions: [WriterAction] = []
        var room = Self.groupsAtOnce - (writer?.changingGroups ?? 0)
        for group in writer?.openGroups ?? [] {
            guard let sets = writer?.membership(of: group)?.sets, let leaving = sets.last?.first(where: old.contains)
            else { continue }
            if sets.count == 2 {
                // A takeover has resumed a change that was since abandoned.
                actions += writer?.reverse(group: group) ?? []
            } else if room > 0 {
                let begun = writer?.replace(group: group, leaving, by: new) ?? []
                if !begun.isEmpty { room -= 1 }
                actions += begun
            }
        }
        return actions
    }

    /// The nodes that may fill vacancies, given all nodes of the region, reachable or not.
    public func vacancies(among known: [NodeID]) -> Vacancies { Vacancies(known: known, leaving: old, successor: new) }
}
