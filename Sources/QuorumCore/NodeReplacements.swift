// SPDX-License-Identifier: Apache-2.0

public import VolumeModel

/// Which storage node is to take the place of which, in every protection group of the volume.
///
/// The wish outlives a writer and is looked at in each tick, so that a group that comes to exist meanwhile, or one whose change
/// was interrupted by a takeover, is not missed. ``WriterMachine`` does the steps. A member that has lost its segment gets no other
/// help than this: it answers `noSegment` until somebody wishes for another node in its place.
public struct NodeReplacements: Sendable {
    /// More groups do not change at once. A large volume has thousands, and each new segment asks its peers in every tick, and keeps
    /// in memory what is written, until it has its layers.
    private static let groupsAtOnce = 16

    private var old: [NodeID] = []
    private var new: NodeID?

    public init() {}

    /// Begins to put `new` in the place of `old`, or goes on with it. The wish before ends: groups that are half-way go back.
    ///
    /// - Parameter old: a node, and those that had begun to take its place. A group has one of them
    public mutating func replace(_ old: [NodeID], by new: NodeID, in writer: inout WriterMachine?) -> [WriterAction] {
        defer { (self.old, self.new) = (old, new) }
        guard let former = self.new, old.contains(former) else { return [] }
        var actions: [WriterAction] = []
        for group in writer?.openGroups ?? [] { actions += writer?.reverse(group: group) ?? [] }
        return actions
    }

    /// Whether another node is to take the place of `node`.
    public func concerns(_ node: NodeID) -> Bool { old.contains(node) }

    /// Of a node that has left.
    public mutating func forget(_ node: NodeID) { old.removeAll { $0 == node } }

    /// The next steps of what is wished for.
    public func pursue(in writer: inout WriterMachine?) -> [WriterAction] {
        guard let new, !old.isEmpty else { return [] }
        var actions: [WriterAction] = []
        var room = Self.groupsAtOnce - (writer?.changingGroups ?? 0)
        for group in writer?.openGroups ?? [] {
            guard let sets = writer?.membership(of: group)?.sets, let leaving = sets.last?.first(where: old.contains)
            else { continue }
            if sets.count == 2 {
                // A takeover carries a change on that has been given up since.
                actions += writer?.reverse(group: group) ?? []
            } else if room > 0 {
                let begun = writer?.replace(group: group, leaving, by: new) ?? []
                if !begun.isEmpty { room -= 1 }
                actions += begun
            }
        }
        return actions
    }
}
