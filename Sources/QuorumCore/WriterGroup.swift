// SPDX-License-Identifier: Apache-2.0

internal import SegmentCore
internal import VolumeModel

/// The writer's view of one protection group: who has what, and which changes are under way.
struct WriterGroup: Sendable {
    let group: GroupID
    /// The newest tenure proposed, decided or not.
    var tenure: Tenure
    /// Every segment the group has had since the writer began that may still count, sorted.
    var nodes: [Member]
    /// The sets of every membership from the last decided one to the newest: a quorum is needed in each.
    var sets: [[Int]] = []
    var memberships: [Membership]
    /// End of the group's last part, of its last durable part, and the highest LSN on its write quorum.
    var end: LSN
    var durableEnd: LSN
    var pgcl: LSN
    /// A member complete to this LSN has caught up. It is the PGCL at the last tick, or when the newest members were
    /// proposed. Later parts already required a quorum of those members.
    var goal: LSN
    /// Parts that are not durable yet.
    var parts = Window<BatchHeader>()
    /// What becomes true once a revision is decided, ascending.
    var pending: [(revision: UInt32, outcome: Outcome)] = []
    /// Steps of a change of members still to come.
    var plan: [Step] = []
    /// Whether batches may name the group.
    var isOpen: Bool
    /// The group has durable parts that its members have not been told are durable.
    var hasNews = true

    struct Member: Sendable {
        let node: NodeID
        var scl = LSN.zero
        /// The newest revision of this epoch that it has on disk.
        var revision: UInt32 = 0
        /// It has answered this writer, so it exists and has the writer's tenure.
        var isKnown = false
        /// Added by this writer and not yet heard from. Only such segments may be created.
        var isFresh = false
        /// The group's end when it first answered on this connection. Earlier parts may never have reached it.
        var missedUpTo = LSN.zero
        /// The end of the last resend, if that left parts out.
        var resentUpTo: LSN?
    }

    enum Outcome: Hashable, Sendable {
        case stepped
        case replaced
        case reversed
        case populated
        case mapped([GroupID])
    }

    /// One change of the membership.
    struct Step: Hashable, Sendable {
        var sets: [[NodeID]]
        /// A segment to make first.
        var creates: NodeID?
        /// A segment that must catch up before this step.
        var after: NodeID?
        var outcome: Outcome
    }

    init(_ recovered: RecoveredVolume.Group, isOpen: Bool = true) {
        group = recovered.group
        tenure = recovered.tenure
        nodes = recovered.tenure.membership.nodes.map { Member(node: $0) }
        memberships = [recovered.tenure.membership]
        (end, durableEnd, pgcl, goal) = (recovered.end, recovered.end, recovered.end, recovered.end)
        self.isOpen = isOpen
        indexSets()
    }

    func index(of node: NodeID) -> Int? { nodes.firstIndex { $0.node == node } }

    /// False while a new group waits for its members to create their segments.
    var isPopulated: Bool { !pending.contains { $0.outcome == .populated } }

    /// All its parts are durable, and none of its members is changing.
    var isIdle: Bool { durableEnd == end && pending.isEmpty && plan.isEmpty }

    /// Whether the members may lack the VDL. They do not persist heartbeats, so after a restart they depend on a peer
    /// that stayed connected.
    var needsHeartbeat: Bool { hasNews || nodes.count(where: \.isKnown) < Membership.writeQuorum }

    /// The members that count: those of the last membership decided, and of every newer one, which a takeover may find.
    var membershipInForce: Membership {
        var seen: [[NodeID]] = []
        for set in memberships.flatMap(\.sets) where !seen.contains(set) { seen.append(set) }
        return Membership(epoch: memberships[0].epoch, sets: seen)
    }

    /// Sets as indices into `nodes`.
    mutating func indexSets() { sets = membershipInForce.sets.map { set in set.compactMap { index(of: $0) } } }

    /// A segment says that it has all up to `scl` on disk.
    /// - Returns: whether a write quorum may have more now
    mutating func acknowledged(by node: NodeID, scl: LSN) -> Bool {
        guard let index = index(of: node) else { return false }
        if !nodes[index].isKnown { nodes[index].missedUpTo = end }
        nodes[index].isKnown = true
        nodes[index].isFresh = false
        guard scl > nodes[index].scl else { return false }
        nodes[index].scl = scl
        return scl > pgcl
    }

    /// Recomputes the PGCL.
    /// - Returns: whether it advanced
    mutating func raiseQuorumLSN(_ rules: SafetyRules) -> Bool {
        let reached = quorumLSN(rules)
        guard reached > pgcl else { return false }
        pgcl = reached
        return true
    }

    /// The highest LSN that a write quorum of every set has reached.
    private func quorumLSN(_ rules: SafetyRules) -> LSN {
        var lowest = LSN(.max)
        var highest = LSN.zero
        for set in sets {
            let reached = quorumLSN(of: set, rules.writeQuorum)
            lowest = min(lowest, reached)
            highest = max(highest, reached)
        }
        return rules.bothSetsDuringChange ? lowest : highest
    }

    /// The `quorum`-th highest SCL of a set. Sets are of six: counting beats sorting.
    private func quorumLSN(of set: [Int], _ quorum: Int) -> LSN {
        var best = LSN.zero
        for candidate in set where nodes[candidate].scl > best {
            let scl = nodes[candidate].scl
            var count = 0
            for other in set where nodes[other].scl >= scl { count += 1 }
            if count >= quorum { best = scl }
        }
        return best
    }

    /// Whether a change is waiting for the member to confirm the newest tenure or, for the next step, to report its
    /// SCL. It may be long before a batch prompts a reply.
    func awaits(_ member: Member) -> Bool {
        guard pending.isEmpty else { return member.revision < tenure.revision }
        return !plan.isEmpty && !hasCaughtUp(member)
    }

    /// Whether a write quorum of its own membership has the oldest pending revision. A new group's first revision needs
    /// all members: only the writer that creates a group may create its segments, so a node that was down then would
    /// never get one.
    func isFirstDecided(_ rules: SafetyRules) -> Bool {
        guard let first = pending.first else { return false }
        func has(_ node: NodeID) -> Bool { index(of: node).map { nodes[$0].revision >= first.revision } ?? false }
        let membership = memberships[memberships.count - pending.count]
        return first.outcome == .populated ? membership.nodes.allSatisfy(has) : membership.hasWriteQuorum(rules, has)
    }

    /// Whether the members that have accepted a revision prove that no takeover had its promises before the proposal.
    /// Even with vacancies, a takeover needs those of a read quorum.
    func rulesOutTakeover(before revision: UInt32) -> Bool {
        sets.allSatisfy { set in set.count { nodes[$0].revision < revision } < Membership.readQuorum }
    }

    /// Compares with `goal` instead of the current PGCL: under load, the slowest member always lags by a few batches.
    private func hasCaughtUp(_ member: Member) -> Bool { member.isKnown && member.scl >= goal }

    /// Whether `node` and a write quorum of the sets to come have caught up.
    func hasCaughtUp(_ node: NodeID, for sets: [[NodeID]], _ rules: SafetyRules) -> Bool {
        func has(_ node: NodeID) -> Bool { index(of: node).map { hasCaughtUp(nodes[$0]) } ?? false }
        return has(node) && Membership(epoch: tenure.membership.epoch, sets: sets).hasQuorum(rules.writeQuorum, has)
    }

    /// Whether a write quorum of each set has been heard from.
    func canDecide(_ sets: [[NodeID]], _ rules: SafetyRules) -> Bool {
        Membership(epoch: tenure.membership.epoch, sets: sets).hasQuorum(rules.writeQuorum) { node in
            index(of: node).map { nodes[$0].isKnown } ?? false
        }
    }
}
