// SPDX-License-Identifier: Apache-2.0

internal import SegmentCore
internal import VolumeModel

/// What a recovering driver knows of one group.
struct RecoveringGroup: Sendable {
    let group: GroupID
    var asked: [NodeID] = []
    /// Reports of the nodes that have promised, in order of arrival.
    var reports: [(node: NodeID, report: SegmentReport)] = []
    /// Nodes that have promised the epoch to another claimant, and the round in which each first refused.
    var refusals: [(node: NodeID, round: Int)] = []
    /// The newest tenure reported, plus the member that this takeover adds to it, if any (``Vacancies``).
    var tenure: Tenure?
    var wanted: [Part] = []
    var proposed: Tenure?
    var installed: [NodeID] = []

    /// A part that has to be on a write quorum.
    struct Part: Sendable {
        var header: BatchHeader
        /// Nodes that have it on disk, by their report or by their answer to a push.
        var holders: [NodeID]
        var askedFrom: NodeID?
        var hasPayload = false
        var pushedTo: [NodeID] = []
    }

    var hasVacancy: Bool { tenure?.membership.sets.contains { $0.count < Membership.copies } ?? false }

    func report(of node: NodeID) -> SegmentReport? { reports.first { $0.node == node }?.report }

    /// - Parameter isDecided: the end of the log has been found, so a tenure first reported now was never decided
    mutating func note(_ report: SegmentReport, of node: NodeID, isDecided: Bool) {
        guard self.report(of: node) == nil else { return }
        reports.append((node, report))
        refusals.removeAll { $0.node == node }
        if !isDecided, tenure.map({ $0.stamp < report.tenure.stamp }) ?? true { tenure = report.tenure }
        for index in wanted.indices where Self.holds(wanted[index].header, report) {
            wanted[index].holders.append(node)
        }
    }

    /// Whether a write quorum of the newest membership has promised.
    func isClaimed(_ rules: SafetyRules) -> Bool {
        tenure?.membership.hasWriteQuorum(rules) { report(of: $0) != nil } ?? false
    }

    func isOnWriteQuorum(_ part: Part, _ rules: SafetyRules) -> Bool {
        tenure?.membership.hasWriteQuorum(rules) { part.holders.contains($0) } ?? false
    }

    /// Notes that a node has promised the epoch to another claimant.
    /// - Returns: whether the claim is lost: the node refused again in a later round, or no write quorum remains
    mutating func refused(by node: NodeID, round: Int, _ rules: SafetyRules) -> Bool {
        guard report(of: node) == nil else { return false }
        if let earlier = refusals.first(where: { $0.node == node }) { return earlier.round < round }
        refusals.append((node, round))
        let membership = tenure?.membership ?? Membership(epoch: MembershipEpoch(0), sets: [asked])
        return !membership.hasWriteQuorum(rules) { node in !refusals.contains { $0.node == node } }
    }

    /// Whether a live part that matches `fits`, and that no report holds, may have been on a write quorum. Counts the
    /// nodes that lost it and those that have not reported. During a change of members only the old set counts: a part
    /// from before the change needed no quorum of the new one.
    func mayHaveBeenDurable(_ newest: Tenure, _ rules: SafetyRules, _ fits: (BatchHeader) -> Bool) -> Bool {
        let had = reports.filter { _, report in
            report.lost.contains { fits($0) && !newest.annuls(epoch: $0.epoch, end: $0.end) }
        }.map(\.node)
        guard rules.waitForLostParts, !had.isEmpty, let old = tenure?.membership.sets.first else { return false }
        let possible = old.filter { had.contains($0) || report(of: $0) == nil }
        return possible.count >= rules.writeQuorum
    }

    static func holds(_ header: BatchHeader, _ report: SegmentReport) -> Bool {
        report.complete >= header.end || report.headers.contains { $0.end == header.end && $0.epoch == header.epoch }
    }

    /// Starts tracking a part that has to be on a write quorum.
    func part(_ header: BatchHeader) -> Part {
        Part(header: header, holders: reports.filter { Self.holds(header, $0.report) }.map(\.node))
    }

    mutating func pulled(_ header: BatchHeader) {
        guard let index = wanted.firstIndex(where: { $0.header == header }) else { return }
        wanted[index].hasPayload = true
    }

    /// Notes that a node has lost a part since reporting it.
    /// - Returns: whether no copy of the part remains
    mutating func missing(_ end: LSN, at node: NodeID) -> Bool {
        guard let index = wanted.firstIndex(where: { $0.header.end == end }) else { return false }
        let header = wanted[index].header
        wanted[index].holders.removeAll { $0 == node }
        if wanted[index].askedFrom == node { wanted[index].askedFrom = nil }
        if let place = reports.firstIndex(where: { $0.node == node }),
            let at = reports[place].report.headers.firstIndex(of: header)
        {
            reports[place].report.headers.remove(at: at)
            reports[place].report.lost.append(header)
        }
        return wanted[index].holders.isEmpty && !wanted[index].hasPayload
    }

    /// Allows unanswered requests to be retried.
    mutating func forgetRequests() {
        for index in wanted.indices {
            wanted[index].askedFrom = nil
            wanted[index].pushedTo.removeAll()
        }
    }
}

extension [RecoveringGroup] {
    /// The first index whose group is not below `group`. The array is sorted.
    func position(of group: GroupID) -> Int { partitioningIndex { $0.group >= group } }

    /// The index of a group, if present.
    func place(of group: GroupID) -> Int? {
        let place = position(of: group)
        return place < count && self[place].group == group ? place : nil
    }
}
