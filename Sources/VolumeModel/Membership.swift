// SPDX-License-Identifier: Apache-2.0

/// The segments of a protection group and the quorums over them.
///
/// Normally one set of six, two in each of three zones. While a node is being replaced there are two overlapping sets,
/// and a quorum must hold in both (Verbitski et al., SIGMOD 2018, section 4.1): the change can be finished or
/// reversed, and commits continue while four up-to-date nodes of each set answer. A group that was created while nodes
/// were down has four or five members until they return, with the same write quorum.
public struct Membership: Hashable, Sendable {
    public static let copies = 6
    public static let copiesPerZone = 2
    public static let writeQuorum = 4
    public static let readQuorum = 3

    public var epoch: MembershipEpoch
    /// One or two sets of up to `copies` nodes, each sorted.
    public var sets: [[NodeID]]

    public init(epoch: MembershipEpoch, sets: [[NodeID]]) {
        self.epoch = epoch
        self.sets = sets.map { $0.sorted() }
    }

    /// Every node of any set, sorted.
    public var nodes: [NodeID] { sets.count == 1 ? sets[0] : Set(sets.joined()).sorted() }

    /// How many of `count` nodes must answer to include one of every write quorum, and so every durable record.
    public static func witnesses(among count: Int) -> Int { count - writeQuorum + 1 }

    /// Whether at least `needed` nodes of every set satisfy the predicate.
    public func hasQuorum(_ needed: Int, _ holds: (NodeID) -> Bool) -> Bool {
        sets.allSatisfy { set in set.reduce(0) { $0 + (holds($1) ? 1 : 0) } >= needed }
    }
}
