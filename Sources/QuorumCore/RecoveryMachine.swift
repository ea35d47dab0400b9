// SPDX-License-Identifier: Apache-2.0

public import SegmentCore
public import VolumeModel

/// What a recovering driver's host is to do.
public enum RecoveryAction: Hashable, Sendable {
    /// Send the message; report the answer with `replied`.
    case send(GroupID, NodeID, SegmentMessage)
    /// Create the segment with this tenure, unless it exists.
    case create(GroupID, NodeID, Tenure)
    /// Ask the segment for the part's payload (`.pull`); report it with `pulled`.
    case pull(GroupID, NodeID, BatchHeader)
    /// Send the part, with the payload that was pulled, as `.push`.
    case push(GroupID, NodeID, BatchHeader)
    /// The part is on a write quorum: forget its payload.
    case release(GroupID, BatchHeader)
    /// Data that may have been durable is missing from all reports so far. Service is refused until a report has it.
    case blocked(RecoveryObstacle)
    case ready(RecoveredVolume)
    /// Another driver has claimed this epoch or a higher one: retry with a higher epoch, or yield the volume.
    case lost(VolumeEpoch)
}

/// Durable history that no responding node has.
public enum RecoveryObstacle: Hashable, Sendable {
    /// A part of the group that follows the one ending at `after`.
    case missing(GroupID, after: LSN)
    /// A group that the log names and the map of groups does not.
    case unmapped(GroupID)
}

/// A takeover: claim, find the log's end, repair, truncate.
///
/// 1. *Claim* the epoch at every segment of group 0 and of the groups in its map, until a write quorum of each group's
///    newest membership has promised and reported. From then on no older writer can get anything acknowledged, and
///    everything already acknowledged is in the reports: a write quorum and a write quorum share a segment, even if one
///    copy was lost.
/// 2. *Find the end.* What is at or below the highest VDL reported is history; from there the log goes on as long as
///    the next batch, by group 0's chain and the newest truncations reported, has every part on some segment.
/// 3. *Repair.* Each part above the highest VDL reported goes onto a write quorum.
/// 4. *Truncate.* The tenure with the truncation goes onto a write quorum of every group. Only now is the end decided:
///    the segments are told of it, and the writer starts above all that an older one can have assigned.
///
/// A claim after step 4 finds this end. An earlier claim may find another, which is equally valid: nothing beyond the
/// highest VDL was ever acknowledged unless it is in every write quorum's reports. An earlier end is found where a
/// report shows the tenure of a takeover that died in step 4 and that this one has not seen. So the machine may die at
/// any point and any number of them may run at once. Messages may be lost, late or duplicated; `tick` resends them.
public struct RecoveryMachine: Sendable {
    public let volume: VolumeID
    /// Rises when the takeover starts over after step 4, because an epoch has only one proposal, and when it needs
    /// ``CreationPermits``.
    public internal(set) var epoch: VolumeEpoch
    public let claimant: UInt64
    public let allocationLimit: Int
    public let rules: SafetyRules

    var phase = Phase.claiming
    /// Group 0 first, then those of its map, sorted.
    var groups: [RecoveringGroup]
    /// All groups before this index have the quorum that the phase waits for. A large volume has thousands, and an
    /// answer rechecks only its own group.
    var settled = 0
    /// Where group 0 is looked for.
    let nodes: [NodeID]
    /// What the takeover is blocked by, if anything.
    public private(set) var obstacle: RecoveryObstacle?
    /// Counts the ticks.
    var round = 0
    /// The last round with progress (a payload pulled, a copy or a tenure flushed), and how many rounds may pass
    /// without any.
    var progressRound = 0
    var patience = Self.patienceMin
    static let (patienceMin, patienceMax) = (5, 320)
    /// Whether step 4 runs ahead of step 3, and so decides nothing.
    var isUnrepaired = false
    /// The highest VDL reported before the claim was restarted.
    var knownVDL = LSN.zero
    var end: RecoveredEnd?
    var permits = CreationPermits<VolumeEpoch>()

    enum Phase: Hashable, Sendable {
        /// Exits: `repairing` when the log's end is found, `lost`.
        case claiming
        /// Exits: `installing` when all parts are on a write quorum or refused, `claiming` when the repair stalls,
        /// `lost`.
        case repairing
        /// Exits: `done` when the tenure is on a write quorum of each group, `claiming` in the next epoch, `lost`.
        case installing
        case done
        case lost
    }

    /// - Parameters:
    ///   - claimant: a fresh random number
    ///   - allocationLimit: the LSN allocation limit, at least that of every writer before
    ///   - nodes: where to look for group 0, which names the other groups. Nodes that do not have it have no influence.
    public init(
        volume: VolumeID, epoch: VolumeEpoch, claimant: UInt64, allocationLimit: Int, nodes: [NodeID],
        rules: SafetyRules = .all
    ) {
        self.volume = volume
        self.epoch = epoch
        self.claimant = claimant
        self.allocationLimit = allocationLimit
        self.nodes = nodes
        self.rules = rules
        groups = [RecoveringGroup(group: .namespace)]
    }

    /// The nodes whose answers could let the takeover go on.
    public var awaited: [NodeID] {
        // A blocked takeover has all its quorums, and any node may have the missing part.
        let waiting = settled < groups.count ? groups[settled...settled] : groups[...]
        let nodes = waiting.flatMap { group in
            (group.tenure?.membership.nodes ?? group.asked).filter { node in
                phase == .installing ? !group.installed.contains(node) : group.report(of: node) == nil
            }
        }
        return Set(nodes).sorted()
    }

    public mutating func start() -> [RecoveryAction] {
        var actions: [RecoveryAction] = []
        ask(0, nodes, into: &actions)
        return actions
    }

    /// A segment's answer to anything that was sent.
    public mutating func replied(group: GroupID, node: NodeID, _ reply: SegmentReply) -> [RecoveryAction] {
        guard phase != .lost, phase != .done, let place = groups.place(of: group) else { return [] }
        var actions: [RecoveryAction] = []
        switch reply {
        case .report(let report):
            guard report.promised == epoch, report.claimant == claimant, report.isWellFormed else { return [] }
            self.reported(place, node, report, into: &actions)
        case .pushed(let epoch, let end):
            guard epoch == self.epoch else { return [] }
            pushed(place, node, end, into: &actions)
        case .installed(let stamp, _):
            guard stamp.epoch == epoch, phase == .installing else { return [] }
            if !groups[place].installed.contains(node) {
                groups[place].installed.append(node)
                progressRound = round
            }
            finish(after: place, into: &actions)
        case .refused(let refusal): refused(place, node, refusal, into: &actions)
        case .acknowledged, .batch: break
        }
        return actions
    }

    private mutating func refused(
        _ place: Int, _ node: NodeID, _ refusal: Refusal, into actions: inout [RecoveryAction]
    ) {
        switch refusal {
        case .staleEpoch(let promised):
            if promised > epoch {
                phase = .lost
                return actions.append(.lost(promised))
            }
            // A refusal with our own epoch comes from a segment promised to a rival, or is a late reply to an earlier
            // claim of ours.
            guard promised == epoch, phase == .claiming, groups[place].refused(by: node, round: round, rules)
            else { return }
            phase = .lost
            actions.append(.lost(promised))
        case .missing(let end): missing(place, node, end, into: &actions)
        case .noSegment: _ = permits.request(node, in: epoch.next)
        case .needsTenure, .staleMembership, .notMember, .malformed: break
        }
    }

    /// The connection to a node was lost. None of its earlier answers may be reported after this.
    public mutating func disconnected(_ node: NodeID) { permits.revoke(node) }

    /// Called periodically to retry unanswered requests.
    public mutating func tick() -> [RecoveryAction] {
        var actions: [RecoveryAction] = []
        round += 1
        let isStalled = round > progressRound + patience
        switch phase {
        case .claiming where isStalled && obstacle != nil && settled == groups.count:
            // The missing part may have come by gossip since the reports, or only have gone into a layer.
            claimAgain(into: &actions)
        case .claiming:
            for place in groups.indices {
                for node in groups[place].asked where groups[place].report(of: node) == nil {
                    actions.append(claim(at: place, node))
                }
            }
        case .repairing where isStalled && isRepairRefused: truncateUnrepaired(into: &actions)
        case .repairing where isStalled: claimAgain(into: &actions)
        case .repairing:
            for place in groups.indices {
                // A late promise is one more segment to repair.
                for node in groups[place].asked where groups[place].report(of: node) == nil {
                    actions.append(claim(at: place, node))
                }
                groups[place].forgetRequests()
                repair(place, into: &actions)
            }
            proceed(into: &actions)
        case .installing where isStalled && groups.contains(where: \.hasVacancy):
            // A member may be gone for good, and only a claim can fill a vacancy.
            claimNextEpoch(into: &actions)
        case .installing:
            for place in groups.indices { install(place, into: &actions) }
        case .done, .lost: break
        }
        return actions
    }

    // MARK: - Claiming

    /// Asks those of the nodes that have not been asked.
    mutating func ask(_ place: Int, _ nodes: [NodeID], into actions: inout [RecoveryAction]) {
        for node in nodes where !groups[place].asked.contains(node) {
            groups[place].asked.append(node)
            actions.append(claim(at: place, node))
        }
    }

    private func claim(at place: Int, _ node: NodeID) -> RecoveryAction {
        .send(groups[place].group, node, .claim(epoch, claimant: claimant))
    }

    private mutating func reported(
        _ place: Int, _ node: NodeID, _ report: SegmentReport, into actions: inout [RecoveryAction]
    ) {
        groups[place].note(report, of: node, isDecided: phase != .claiming)
        switch phase {
        case .claiming:
            // The membership may be newer than the hint, so ask its nodes too.
            ask(place, groups[place].tenure?.membership.nodes ?? [], into: &actions)
            countPromises(after: place, into: &actions)
        case .repairing: repair(place, into: &actions)
        case .installing, .done, .lost: break
        }
    }

    /// Ends the claim if all groups have their quorum, after a change in the one at `place`.
    mutating func countPromises(after place: Int, into actions: inout [RecoveryAction]) {
        if place == 0 { discover(into: &actions) }
        guard isSettled(after: place, { [rules] group in group.isClaimed(rules) }) else { return }
        findEnd(into: &actions)
    }

    /// Whether all groups have a quorum, after an answer from the one at `place`.
    mutating func isSettled(after place: Int, _ hasQuorum: (RecoveringGroup) -> Bool) -> Bool {
        // A newer membership may lack the quorum that the one before had.
        if place < settled, !hasQuorum(groups[place]) { settled = place }
        while settled < groups.count, hasQuorum(groups[settled]) { settled += 1 }
        return settled == groups.count
    }

    /// Group 0's newest map says which groups there are: a group is entered there before any batch names it. A group
    /// that appears only in an older map was never opened: the takeover that left it out would have seen it.
    private mutating func discover(into actions: inout [RecoveryAction]) {
        guard groups[0].isClaimed(rules) else { return }
        let map = groups[0].tenure?.groups ?? []
        let names = Set(map.map(\.group))
        groups.removeAll { $0.group != .namespace && !names.contains($0.group) }
        settled = 0
        for placement in map where placement.group != .namespace {
            let place = groups.position(of: placement.group)
            if place == groups.count || groups[place].group != placement.group {
                groups.insert(RecoveringGroup(group: placement.group), at: place)
            }
            ask(place, placement.nodes, into: &actions)
        }
    }

    mutating func findEnd(into actions: inout [RecoveryAction]) {
        switch RecoveredEnd.find(in: groups, known: knownVDL, rules) {
        case .success(let end):
            // The time spent blocked says nothing about the network.
            if obstacle != nil { patience = Self.patienceMin }
            obstacle = nil
            self.end = end
            phase = .repairing
            progressRound = round
            for place in groups.indices {
                groups[place].wanted = rules.repairBeforeTruncation ? end.parts[place] : []
                repair(place, into: &actions)
            }
            proceed(into: &actions)
        case .failure(let found):
            if obstacle != found.obstacle { actions.append(.blocked(found.obstacle)) }
            obstacle = found.obstacle
            progressRound = round
        }
    }
}
