// SPDX-License-Identifier: Apache-2.0

internal import SegmentCore
public import VolumeModel

/// Steps 3 and 4: what was found is made durable, and the rest is annulled.
extension RecoveryMachine {
    /// The most parts of a group that are pulled or pushed at once.
    static var repairWindow: Int { 32 }

    /// The payload of a part that was asked for with `.pull`.
    public mutating func pulled(group: GroupID, _ header: BatchHeader) -> [RecoveryAction] {
        guard phase == .repairing, let place = groups.place(of: group) else { return [] }
        var actions: [RecoveryAction] = []
        progressRound = round
        groups[place].pulled(header)
        repair(place, into: &actions)
        return actions
    }

    /// Asks for what is needed next in a group: payloads first, then copies of them.
    mutating func repair(_ place: Int, into actions: inout [RecoveryAction]) {
        guard phase == .repairing else { return }
        let name = groups[place].group
        for index in groups[place].wanted.indices.prefix(Self.repairWindow) {
            let part = groups[place].wanted[index]
            let reports = groups[place].reports
            if !part.hasPayload {
                guard part.askedFrom == nil, let holder = reports.first(where: { part.holders.contains($0.node) })
                else { continue }
                groups[place].wanted[index].askedFrom = holder.node
                actions.append(.pull(name, holder.node, part.header))
            } else {
                for report in reports where !part.holders.contains(report.node) && !part.pushedTo.contains(report.node)
                {
                    groups[place].wanted[index].pushedTo.append(report.node)
                    actions.append(.push(name, report.node, part.header))
                }
            }
        }
    }

    /// A node has lost a part. If no copy remains, the end of the log, which depended on that part, is determined
    /// again. Nothing has been annulled yet.
    mutating func missing(_ place: Int, _ node: NodeID, _ end: LSN, into actions: inout [RecoveryAction]) {
        guard phase == .repairing else { return }
        guard groups[place].missing(end, at: node) else { return repair(place, into: &actions) }
        abandonRepair(into: &actions)
        findEnd(into: &actions)
    }

    /// Restarts the claim after the repair has stalled. A part's holders or recipients may be gone for good, or a node
    /// that reported late may refuse the part because of a failed takeover's truncation. All nodes are asked again, and
    /// the new reports decide; promises and known history remain valid. The timeout doubles each time, in case the
    /// network is slow.
    mutating func claimAgain(into actions: inout [RecoveryAction]) {
        patience = min(2 * patience, Self.patienceMax)
        knownVDL = max(knownVDL, groups.highestVDL)
        abandonRepair(into: &actions)
        let asked = groups[0].asked
        groups = [RecoveringGroup(group: .namespace)]
        settled = 0
        ask(0, asked, into: &actions)
    }

    /// Starts over after a tenure was proposed. In the same epoch, another tenure could get the same stamp.
    mutating func claimNextEpoch(into actions: inout [RecoveryAction]) {
        epoch = epoch.next
        isUnrepaired = false
        claimAgain(into: &actions)
    }

    /// Whether a segment refuses a wanted part because of a failed takeover's truncation that a later one has replaced.
    /// Its promise to this takeover keeps it from learning of that by gossip.
    var isRepairRefused: Bool {
        let newest = end?.truncations.last?.epoch ?? .none
        return groups.contains { group in
            group.reports.lazy.map(\.report.tenure).contains { tenure in
                tenure.epoch < newest
                    && group.wanted.contains { tenure.annuls(epoch: $0.header.epoch, end: $0.header.end) }
            }
        }
    }

    /// Installs the tenure without the repair, so that the segments accept it in the next epoch. To them, this is a
    /// takeover that died in step 4.
    mutating func truncateUnrepaired(into actions: inout [RecoveryAction]) {
        abandonRepair(into: &actions)
        (phase, isUnrepaired) = (.repairing, true)
        proceed(into: &actions)
    }

    private mutating func abandonRepair(into actions: inout [RecoveryAction]) {
        for index in groups.indices {
            let group = groups[index].group
            for part in groups[index].wanted where part.hasPayload { actions.append(.release(group, part.header)) }
            groups[index].wanted = []
        }
        phase = .claiming
    }

    mutating func pushed(_ place: Int, _ node: NodeID, _ end: LSN, into actions: inout [RecoveryAction]) {
        guard phase == .repairing,
            let index = groups[place].wanted.firstIndex(where: { $0.header.end == end })
        else { return }
        if !groups[place].wanted[index].holders.contains(node) {
            groups[place].wanted[index].holders.append(node)
            progressRound = round
        }
        proceed(into: &actions)
        repair(place, into: &actions)
    }

    /// Drops the parts that are on a write quorum; without any left, goes on to the truncation.
    mutating func proceed(into actions: inout [RecoveryAction]) {
        guard phase == .repairing else { return }
        for place in groups.indices where !groups[place].wanted.isEmpty {
            let group = groups[place]
            groups[place].wanted.removeAll { part in
                guard group.isOnWriteQuorum(part, rules) else { return false }
                if part.hasPayload { actions.append(.release(group.group, part.header)) }
                return true
            }
        }
        guard groups.allSatisfy(\.wanted.isEmpty), let end else { return }
        phase = .installing
        settled = 0
        progressRound = round
        let truncation = Truncation(epoch: epoch, from: end.vdl, bound: bound(end))
        // A truncation subsumes earlier ones from the same LSN, so the list grows only when the log does.
        let truncations = Array(end.truncations.prefix { $0.from < end.vdl }) + [truncation]
        for place in groups.indices {
            guard let old = groups[place].tenure else { continue }
            groups[place].proposed = Tenure(
                truncations: truncations, membership: old.membership,
                groups: place == 0 ? old.groups : [])
            install(place, into: &actions)
        }
        finish(after: 0, into: &actions)
    }

    /// Above every LSN that an older writer can have assigned.
    private func bound(_ end: RecoveredEnd) -> LSN {
        guard rules.jumpOverAllocations else { return end.vdl }
        let seen = groups.flatMap(\.reports).flatMap(\.report.headers).map(\.end).max() ?? .zero
        let start = max(end.vdl, end.truncations.last?.bound ?? .zero)
        // Before the first writer there is nothing to jump over.
        if end.truncations.isEmpty, seen == .zero, end.vdl == .zero { return .zero }
        return max(start.advanced(by: allocationLimit), seen)
    }

    mutating func install(_ place: Int, into actions: inout [RecoveryAction]) {
        guard let tenure = groups[place].proposed else { return }
        for node in tenure.membership.nodes where !groups[place].installed.contains(node) {
            actions.append(.send(groups[place].group, node, .install(tenure)))
        }
    }

    /// Ends the takeover if every group has its tenure on a write quorum, after an answer from the one at `place`.
    mutating func finish(after place: Int, into actions: inout [RecoveryAction]) {
        guard phase == .installing, let end else { return }
        let isDone = isSettled(after: place) { [rules] group in
            group.proposed?.membership.hasWriteQuorum(rules) { group.installed.contains($0) } ?? false
        }
        guard isDone else { return }
        guard !isUnrepaired else { return claimNextEpoch(into: &actions) }
        phase = .done
        for group in groups {
            for node in group.proposed?.membership.nodes ?? [] {
                actions.append(.send(group.group, node, .vdl(end.vdl, epoch: epoch)))
            }
        }
        let recovered = groups.enumerated().compactMap { place, group in
            group.proposed.map { RecoveredVolume.Group(group: group.group, tenure: $0, end: end.ends[place]) }
        }
        let start = recovered.first?.tenure.truncations.last?.bound ?? end.vdl
        actions.append(
            .ready(RecoveredVolume(volume: volume, epoch: epoch, vdl: end.vdl, start: start, groups: recovered)))
    }

    /// The end of the log, once it is decided; nil before.
    public var decidedVDL: LSN? { phase == .done ? end?.vdl : nil }
}
