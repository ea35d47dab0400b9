// SPDX-License-Identifier: Apache-2.0

public import SegmentCore
public import VolumeModel

/// What the writer's host is to do.
public enum WriterAction: Hashable, Sendable {
    /// A newer driver has claimed the volume: stop the engine. The machine announces nothing any more.
    case fenced(by: VolumeEpoch)
    /// Bring the segment to this tenure; report the answer with `installed`.
    case install(GroupID, NodeID, Tenure)
    /// The same, for a segment that the node is to create if it has none.
    case create(GroupID, NodeID, Tenure)
    /// Send the segment the parts from ``WriterMachine/resend(group:node:bytesMax:)``.
    case resend(GroupID, NodeID)
    /// Batches may name the group now.
    case opened(GroupID)
    /// A change of members has ended, as asked for or reversed.
    case replaced(GroupID, Membership)
    case reversed(GroupID, Membership)
}

/// One part of a batch to be appended.
public struct BatchPart: Hashable, Sendable {
    public var group: GroupID
    public var payloadBytes: UInt32
    public var payloadCRC: UInt32

    public init(group: GroupID, payloadBytes: UInt32, payloadCRC: UInt32) {
        self.group = group
        self.payloadBytes = payloadBytes
        self.payloadCRC = payloadCRC
    }
}

/// The writer's bookkeeping: cuts no batch itself, but gives each its place in the log and says when it is durable.
///
/// A batch is durable when each group it has a part in has all its parts up to there on a write quorum, and all batches
/// before it are durable; the VDL is the end of the last such batch. Only positive knowledge moves it (an SCL
/// acknowledged by a segment that had promised this epoch), so acknowledgements may be late, duplicated or reordered.
/// `append` and `acknowledged` are amortised O(1) in the batches in flight.
public struct WriterMachine: Sendable {
    public let volume: VolumeID
    public let epoch: VolumeEpoch
    public let rules: SafetyRules
    /// How far beyond the VDL an LSN may be assigned (the LSN allocation limit), bytes.
    public let allocationLimit: Int
    let start: LSN
    /// The end of the last batch assigned, and of the last one that is durable.
    public private(set) var end: LSN
    public private(set) var vdl: LSN
    public private(set) var isFenced = false

    var groups: [WriterGroup]
    private var places: [GroupID: Int] = [:]
    private var batches = Window<(end: LSN, places: [Int])>()
    private var lastTick: (vdl: LSN, end: LSN)
    /// Counts the calls of `heartbeats`, up to the end of a round.
    private var turn = 0
    /// Counts the calls of `fill` that found a vacancy.
    var vacancyTurn = 0
    /// By revision of group 0's tenure.
    var permits = CreationPermits<UInt32>()

    /// - Parameter allocationLimit: at most the limit that the recovery used
    public init(_ recovered: RecoveredVolume, allocationLimit: Int, rules: SafetyRules = .all) {
        volume = recovered.volume
        epoch = recovered.epoch
        self.rules = rules
        self.allocationLimit = allocationLimit
        start = recovered.start
        end = recovered.start
        vdl = recovered.vdl
        groups = recovered.groups.map { WriterGroup($0) }
        lastTick = (vdl, end)
        for (place, group) in groups.enumerated() {
            places[group.group] = place
            // A change of members that the last writer left half-way is carried on.
            if group.tenure.membership.sets.count == 2 { resume(place) }
        }
    }

    // MARK: - Batches

    /// Whether the log may grow by `bytes` now; if not, wait for the VDL.
    public func canAppend(bytes: Int) -> Bool {
        !isFenced && end.advanced(by: bytes) <= max(vdl, start).advanced(by: allocationLimit)
    }

    /// Gives the next batch its place.
    /// - Parameters:
    ///   - parts: one for each open group that has records in it, each group once
    ///   - end: above the last batch's end, and within what `canAppend` allows
    /// - Returns: a header for each part, in order; and, if no part is group 0's, then last a header for it, without
    ///   payload
    public mutating func append(parts: [BatchPart], end: LSN) -> [BatchHeader] {
        precondition(end > self.end, "a batch must end after the previous one")
        var headers: [BatchHeader] = []
        var touched: [Int] = []
        headers.reserveCapacity(parts.count + 1)
        touched.reserveCapacity(parts.count + 1)
        var others: [GroupID] = []
        for part in parts where part.group != .namespace { others.append(part.group) }
        if others.count > 1 { others.sort() }
        var hasNamespace = false
        for part in parts {
            if part.group == .namespace { hasNamespace = true }
            headers.append(place(part, end: end, participants: others, touched: &touched))
        }
        if !hasNamespace {
            let empty = BatchPart(group: .namespace, payloadBytes: 0, payloadCRC: 0)
            headers.append(place(empty, end: end, participants: others, touched: &touched))
        }
        batches.append((end, touched))
        self.end = end
        return headers
    }

    private mutating func place(
        _ part: BatchPart, end: LSN, participants: [GroupID], touched: inout [Int]
    ) -> BatchHeader {
        guard let index = places[part.group], groups[index].isOpen else {
            preconditionFailure("a batch names a group that is not open")
        }
        let header = BatchHeader(
            volume: volume, group: part.group, epoch: epoch, membershipEpoch: groups[index].tenure.membership.epoch,
            start: self.end, end: end, previous: groups[index].end,
            participants: part.group == .namespace ? participants : [], payloadBytes: part.payloadBytes,
            payloadCRC: part.payloadCRC)
        groups[index].end = end
        groups[index].parts.append(header)
        touched.append(index)
        return header
    }

    /// A segment says that it has all of its group up to `scl` on disk.
    /// - Returns: the new VDL, if it advanced
    public mutating func acknowledged(group: GroupID, node: NodeID, epoch: VolumeEpoch, scl: LSN) -> LSN? {
        guard !isFenced, epoch == self.epoch, let place = places[group],
            groups[place].acknowledged(by: node, scl: scl)
        else { return nil }
        return advance(place)
    }

    mutating func advance(_ place: Int) -> LSN? {
        guard groups[place].raiseQuorumLSN(rules) else { return nil }
        let before = vdl
        while let batch = batches.first, batch.places.allSatisfy({ groups[$0].pgcl >= batch.end }) {
            for place in batch.places {
                groups[place].parts.dropFirst(1)
                groups[place].durableEnd = batch.end
                groups[place].hasNews = true
            }
            vdl = batch.end
            batches.dropFirst(1)
        }
        return vdl > before ? vdl : nil
    }

    /// The connection to a segment was lost. Its acknowledgements may be stale, since it may return without its disk.
    public mutating func disconnected(group: GroupID, node: NodeID) {
        permits.revoke(node)
        guard let place = places[group], let index = groups[place].index(of: node) else { return }
        guard groups[place].sets.contains(where: { $0.contains(index) }) else {
            // No quorum depends on a segment that is not yet a member, so it can be created again.
            groups[place].nodes.remove(at: index)
            return groups[place].indexSets()
        }
        groups[place].nodes[index].scl = .zero
        groups[place].nodes[index].isKnown = false
    }

    // MARK: - State

    /// The newest membership proposed, which batches are sent under.
    public func membership(of group: GroupID) -> Membership? { places[group].map { groups[$0].tenure.membership } }
    /// The last decided membership. While a change is undecided, it includes both the old and the new sets.
    public func membershipInForce(of group: GroupID) -> Membership? {
        places[group].map { groups[$0].membershipInForce }
    }
    public func tenure(of group: GroupID) -> Tenure? { places[group].map { groups[$0].tenure } }
    public var openGroups: [GroupID] { groups.compactMap { $0.isOpen ? $0.group : nil } }
    /// The highest LSN that a write quorum of the group has.
    public func pgcl(of group: GroupID) -> LSN? { places[group].map { groups[$0].pgcl } }

    /// The SCL that a segment has last reported to this writer; zero before its first answer.
    public func scl(of group: GroupID, on node: NodeID) -> LSN? {
        guard let place = places[group], let index = groups[place].index(of: node) else { return nil }
        return groups[place].nodes[index].scl
    }

    /// Parts that are not durable and that the segment has not acknowledged, oldest first.
    public func undurable(group: GroupID, node: NodeID) -> [BatchHeader] {
        guard let place = places[group], let scl = scl(of: group, on: node) else { return [] }
        let parts = groups[place].parts
        return Array(parts.suffix(from: parts.partition { $0.end <= scl }))
    }

    /// What to send a segment again: the oldest `undurable` parts that fit into `bytesMax` of payload, or else one.
    public mutating func resend(group: GroupID, node: NodeID, bytesMax: Int) -> [BatchHeader] {
        guard let place = places[group], let index = groups[place].index(of: node) else { return [] }
        let all = undurable(group: group, node: node)
        var bytes = 0
        let fitting = all.prefix { part in
            bytes += Int(part.payloadBytes)
            return bytes <= bytesMax
        }
        let parts = all.prefix(max(1, fitting.count))
        groups[place].nodes[index].resentUpTo = parts.count < all.count ? parts.last?.end : nil
        return Array(parts)
    }

    /// Called after `acknowledged`. Once a reconnected segment has what was resent, it gets more of what it missed,
    /// without waiting for a `tick`. A segment that is merely slow does not: it would only get duplicates.
    public mutating func continueResending(group: GroupID, node: NodeID) -> [WriterAction] {
        guard !isFenced, let place = places[group], let index = groups[place].index(of: node) else { return [] }
        let member = groups[place].nodes[index]
        guard let resent = member.resentUpTo, member.scl >= resent else { return [] }
        groups[place].nodes[index].resentUpTo = nil
        return member.scl < member.missedUpTo ? [.resend(group, node)] : []
    }

    func place(of group: GroupID) -> Int? { places[group] }

    mutating func add(_ group: WriterGroup) {
        places[group.group] = groups.count
        groups.append(group)
    }

    // MARK: - Refusals and time

    public mutating func refused(group: GroupID, node: NodeID, _ refusal: Refusal) -> [WriterAction] {
        guard !isFenced, let place = places[group], let index = groups[place].index(of: node) else { return [] }
        let tenure = groups[place].tenure
        switch refusal {
        case .staleEpoch(let promised):
            // A duplicate of our own claim can be refused with our own epoch.
            guard promised > epoch else { return [] }
            isFenced = true
            return [.fenced(by: promised)]
        case .needsTenure(let stamp):
            return stamp < tenure.stamp ? [.install(group, node, tenure), .resend(group, node)] : []
        case .staleMembership: return [.resend(group, node)]
        case .notMember: return []
        case .noSegment:
            // Only a segment that has never answered may be made: one that has lost its disk has forgotten its
            // promises.
            guard groups[place].nodes[index].isFresh || !rules.forgetfulNodesStayOut else { return [] }
            requestPermit(for: node)
            return mayCreate(on: node) ? [.create(group, node, tenure)] : []
        case .missing, .malformed: return []
        }
    }

    /// Called periodically: resends what may have been lost on the way, and takes the next step of a change.
    public mutating func tick() -> [WriterAction] {
        guard !isFenced else { return [] }
        var actions = confirmations
        for place in groups.indices where !groups[place].isIdle {
            let group = groups[place]
            for member in group.nodes where group.awaits(member) { actions.append(propose(to: member, of: group)) }
            step(place, into: &actions)
            groups[place].goal = groups[place].pgcl
            guard vdl == lastTick.vdl, let oldest = group.parts.first, oldest.end <= lastTick.end else { continue }
            for member in group.nodes where member.scl < oldest.end {
                actions.append(.resend(group.group, member.node))
            }
        }
        lastTick = (vdl, end)
        return actions
    }

    /// Segments to send the VDL to, which they answer with their SCL. Called after each `tick`.
    ///
    /// A group's members get a heartbeat when more of its parts are durable, and until a write quorum has answered on
    /// its current connections. Every group also gets one every `round` calls, so that no change goes unnoticed.
    public mutating func heartbeats(round: Int) -> [(group: GroupID, node: NodeID)] {
        guard !isFenced else { return [] }
        turn = (turn + 1) % round
        var due: [(group: GroupID, node: NodeID)] = []
        for place in groups.indices where groups[place].isOpen {
            guard groups[place].needsHeartbeat || place % round == turn else { continue }
            groups[place].hasNews = false
            due += groups[place].tenure.membership.nodes.map { (groups[place].group, $0) }
        }
        return due
    }
}
