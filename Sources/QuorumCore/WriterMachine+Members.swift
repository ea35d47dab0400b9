// SPDX-License-Identifier: Apache-2.0

public import SegmentCore
public import VolumeModel

/// New groups and changed members, while writing goes on.
///
/// Each change is a new revision of a group's tenure. It is decided once a write quorum of its own membership has it on
/// disk. A membership of two sets leads from one to the other, and its quorum is one of each, so a later claim under
/// any of the three memberships finds the newest. Until a change is decided, batches need the quorums of both
/// memberships. Sources: Verbitski et al., SIGMOD 2018, section 4; Ongaro and Ousterhout, "In Search of an
/// Understandable Consensus Algorithm", section 6.
extension WriterMachine {
    /// Groups with steps of a change of members still to come.
    var changingGroups: Int { groups.count { !$0.plan.isEmpty } }

    /// Begins to put `new` in the place of `old`.
    /// - Returns: nothing if the group is unknown, or already changing, or the nodes are not as described
    public mutating func replace(group: GroupID, _ old: NodeID, by new: NodeID) -> [WriterAction] {
        guard !isFenced, let place = place(of: group), groups[place].plan.isEmpty, groups[place].pending.isEmpty,
            groups[place].tenure.membership.sets.count == 1, let set = groups[place].tenure.membership.sets.first,
            set.contains(old), !set.contains(new)
        else { return [] }
        let next = (set.filter { $0 != old } + [new]).sorted()
        groups[place].plan = [
            .init(sets: [set, next], creates: new, outcome: .stepped),
            .init(sets: [next], after: new, outcome: .replaced),
        ]
        var actions: [WriterAction] = []
        step(place, into: &actions)
        return actions
    }

    /// Abandons a membership change and reverts to the old set. Possible until the last step is proposed.
    public mutating func reverse(group: GroupID) -> [WriterAction] {
        guard !isFenced, let place = place(of: group) else { return [] }
        guard groups[place].tenure.membership.sets.count == 2 else {
            // Nothing has been proposed yet, or the last step has.
            groups[place].plan = []
            return []
        }
        let old = groups[place].tenure.membership.sets[0]
        groups[place].plan = [.init(sets: [old], outcome: .reversed)]
        var actions: [WriterAction] = []
        step(place, into: &actions)
        return actions
    }

    /// A membership of two sets, found at takeover, goes on to its second one.
    mutating func resume(_ place: Int) {
        let sets = groups[place].tenure.membership.sets
        guard let new = sets[1].first(where: { !sets[0].contains($0) }) else { return }
        groups[place].plan = [.init(sets: [sets[1]], after: new, outcome: .replaced)]
    }

    /// Creates the next group, on the nodes of group 0, unless one is being created. `opened` follows when all have
    /// their segment and batches may name the group; until then the last group keeps filling.
    public mutating func grow() -> [WriterAction] {
        guard !isFenced, let last = groups.last, last.isOpen else { return [] }
        return make(GroupID(last.group.value + 1))
    }

    private mutating func make(_ group: GroupID) -> [WriterAction] {
        let namespace = groups[0].tenure
        // A node that is joining stays. An earlier attempt, on earlier members of group 0, had a lower revision.
        let tenure = Tenure(
            truncations: namespace.truncations,
            membership: Membership(epoch: MembershipEpoch(1), sets: Array(namespace.membership.sets.suffix(1))),
            revision: namespace.revision)
        var made = WriterGroup(.init(group: group, tenure: tenure, end: .zero), isOpen: false)
        for index in made.nodes.indices { made.nodes[index].isFresh = true }
        made.pending = [(tenure.revision, .populated)]
        if let place = place(of: group) { groups[place] = made } else { add(made) }
        return made.nodes.map { propose(to: $0, of: made) }
    }

    /// A segment has a tenure with this stamp on disk.
    public mutating func installed(
        group: GroupID, node: NodeID, _ stamp: Tenure.Stamp, scl: LSN
    ) -> (vdl: LSN?, actions: [WriterAction]) {
        guard !isFenced, stamp.epoch == epoch, let place = place(of: group), let index = groups[place].index(of: node)
        else { return (nil, []) }
        groups[place].nodes[index].revision = max(groups[place].nodes[index].revision, stamp.revision)
        groups[place].nodes[index].isFresh = false
        let acknowledged = acknowledged(group: group, node: node, epoch: stamp.epoch, scl: scl)
        var actions: [WriterAction] = []
        conclude(place, into: &actions)
        // With a new membership, existing acknowledgements may form a different quorum.
        return (advance(place) ?? acknowledged, actions)
    }

    /// Applies the outcomes of the revisions that have been decided.
    private mutating func conclude(_ place: Int, into actions: inout [WriterAction]) {
        while let first = groups[place].pending.first, groups[place].isFirstDecided(rules) {
            groups[place].pending.removeFirst()
            if groups[place].pending.isEmpty { settle(place) }
            let membership = groups[place].tenure.membership
            switch first.outcome {
            case .stepped: break
            case .replaced:
                actions.append(.replaced(groups[place].group, membership))
                remap(into: &actions)
            case .reversed: actions.append(.reversed(groups[place].group, membership))
            case .populated: remap(into: &actions)
            case .mapped(let names):
                for name in names {
                    guard let opened = self.place(of: name), !groups[opened].isOpen else { continue }
                    groups[opened].isOpen = true
                    actions.append(.opened(name))
                }
            }
        }
        if groups[place].pending.isEmpty { step(place, into: &actions) }
    }

    /// Keeps only the newest membership, so that nodes that have left no longer count.
    private mutating func settle(_ place: Int) {
        let membership = groups[place].tenure.membership
        groups[place].memberships = [membership]
        let members = membership.nodes
        groups[place].nodes.removeAll { !members.contains($0.node) }
        groups[place].indexSets()
    }

    /// Proposes a map of all groups whose segments exist.
    private mutating func remap(into actions: inout [WriterAction]) {
        var tenure = groups[0].tenure
        let populated = groups.filter(\.isPopulated)
        tenure.groups = populated.map { GroupPlacement(group: $0.group, nodes: $0.tenure.membership.nodes) }
            .sorted { $0.group < $1.group }
        guard tenure.groups != groups[0].tenure.groups || populated.contains(where: { !$0.isOpen }) else { return }
        propose(tenure, at: 0, .mapped(tenure.groups.map(\.group)), into: &actions)
    }

    /// Takes the next step of a change of members, if its time has come.
    mutating func step(_ place: Int, into actions: inout [WriterAction]) {
        guard groups[place].pending.isEmpty, let next = groups[place].plan.first else { return }
        if let node = next.creates, !prepare(node, at: place, into: &actions) { return }
        if let node = next.after, rules.catchUpBeforeFinish,
            !groups[place].hasCaughtUp(node, for: next.sets, rules)
        {
            return
        }
        // A proposal binds the next writer even if undecided, so one that cannot reach a quorum would cause an outage.
        guard groups[place].canDecide(next.sets, rules) else { return }
        take(groups[place].plan.removeFirst(), at: place, into: &actions)
    }

    /// Proposes a step's members.
    mutating func take(_ next: WriterGroup.Step, at place: Int, into actions: inout [WriterAction]) {
        var tenure = groups[place].tenure
        tenure.membership = Membership(epoch: tenure.membership.epoch.next, sets: next.sets)
        propose(tenure, at: place, next.outcome, into: &actions)
        groups[place].goal = groups[place].pgcl
        // A group that is being created follows group 0 to its new members: an old one may be gone for good. Once a
        // map names it, it must not start over: it would open without its new segments, and drop out of the next map.
        if place == 0, let last = groups.last, !last.isPopulated { actions += make(last.group) }
    }

    /// Requests the creation of a segment outside the membership. Returns whether it exists yet.
    mutating func prepare(_ node: NodeID, at place: Int, into actions: inout [WriterAction]) -> Bool {
        if let index = groups[place].index(of: node) { return groups[place].nodes[index].isKnown }
        let member = WriterGroup.Member(node: node, isFresh: true)
        groups[place].nodes.append(member)
        groups[place].nodes.sort { $0.node < $1.node }
        groups[place].indexSets()
        actions.append(propose(to: member, of: groups[place]))
        return false
    }

    private mutating func propose(
        _ tenure: Tenure, at place: Int, _ outcome: WriterGroup.Outcome, into actions: inout [WriterAction]
    ) {
        var tenure = tenure
        tenure.revision = groups[place].tenure.revision + 1
        groups[place].tenure = tenure
        groups[place].memberships.append(tenure.membership)
        groups[place].indexSets()
        groups[place].pending.append((tenure.revision, outcome))
        for member in groups[place].nodes { actions.append(propose(to: member, of: groups[place])) }
    }

    func propose(to member: WriterGroup.Member, of group: WriterGroup) -> WriterAction {
        member.isFresh && mayCreate(on: member.node)
            ? .create(group.group, member.node, group.tenure) : .install(group.group, member.node, group.tenure)
    }
}
