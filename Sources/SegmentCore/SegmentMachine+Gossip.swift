// SPDX-License-Identifier: Apache-2.0

internal import VolumeModel

/// Two segments of a group that are equal in this have nothing to tell each other.
struct GossipState: Hashable, Sendable {
    var scl: LSN
    /// Up to where the parts are known to be history: a VDL beyond the SCL says nothing of them.
    var history: LSN
    var stamp: Tenure.Stamp

    init(_ summary: SegmentSummary) {
        scl = summary.scl
        history = min(summary.scl, summary.knownVDL)
        stamp = summary.stamp
    }
}

/// Peers tell each other what they have and send what the other lacks.
///
/// In a group that nobody writes to this comes to an end: a segment without news asks the other members, one a tick, until each
/// has shown the same state. Then it is settled. One that changes or starts again has been shown its new state by nobody, and
/// asks until everybody has it, also those that are away now.
extension SegmentMachine {
    /// A segment whose chain the writer has made longer within so many ticks, two seconds' worth, copies no peer's layers.
    static let fedTicks = 20

    /// Time to gossip: a summary to one other member, and first to those that may have another state.
    public mutating func tick(random: inout some RandomNumberGenerator, into actions: inout [SegmentAction]) {
        tickTokens = (flushedToken, tickTokens.last)
        ticksFed = max(0, ticksFed - 1)
        guard isMember else { return }
        let peers = tenure.membership.nodes.filter { $0 != node }
        let others = isQuiet ? peers.filter { !agrees($0) } : []
        guard let peer = (others.isEmpty ? peers : others).randomElement(using: &random) else { return }
        var summary = self.summary()
        summary.isQuestion = isQuiet
        actions.append(.send(peer, .summary(summary)))
    }

    /// Whether ticks have nothing to do here. Then the host makes them rare, but does not leave them out: messages that
    /// overtake each other can make two segments believe of each other what is past.
    public var isSettled: Bool {
        guard isMember else { return lastToken <= tickTokens.previous }
        return isQuiet && tenure.membership.nodes.allSatisfy { $0 == node || agrees($0) }
    }

    /// Whether there is no hole, and all that there is was on disk a tick ago.
    private var isQuiet: Bool { loose.isEmpty && lastToken <= tickTokens.previous }

    private func agrees(_ peer: NodeID) -> Bool {
        agreement.state == GossipState(summary()) && agreement.peers.contains(peer)
    }

    private mutating func compare(_ summary: SegmentSummary, of peer: NodeID) {
        let state = GossipState(self.summary())
        if agreement.state != state { agreement = (state, []) }
        agreement.peers.removeAll { $0 == peer }
        if GossipState(summary) == state, summary.held.isEmpty { agreement.peers.append(peer) }
    }

    func summary() -> SegmentSummary {
        SegmentSummary(
            scl: scl, knownVDL: knownVDL, stamp: tenure.stamp,
            held: loose.prefix(Self.heldMax).map(\.header.end))
    }

    mutating func answer(_ summary: SegmentSummary, from peer: Peer, into actions: inout [SegmentAction]) {
        guard case .node(let node) = peer, tenure.revision > 0 else { return }
        if summary.stamp < tenure.stamp { actions.append(.send(node, .install(tenure))) }
        learn(vdl: summary.knownVDL, under: summary.stamp.epoch)
        // One with a newer tenure will send that, and what we lack, in answer to ours.
        if summary.isQuestion || summary.stamp > tenure.stamp {
            actions.append(.send(node, .summary(self.summary())))
        }
        compare(summary, of: node)
        if summary.scl < floor.previous {
            return actions.append(.send(node, .tooOld(floor: floor.lsn)))
        }
        sendMissing(summary, to: node, into: &actions)
    }

    private func sendMissing(_ summary: SegmentSummary, to node: NodeID, into actions: inout [SegmentAction]) {
        var bytes = 0
        var count = 0
        var held = summary.held[...]
        let start = chain.partition { $0.header.end <= summary.scl }
        let beyond = loose[loosePosition(of: summary.scl)...]
        for entry in [chain.suffix(from: start), beyond].joined() where entry.header.end > summary.scl {
            guard count < Self.gossipBatches, bytes < Self.gossipBytes else { return }
            while let first = held.first, first < entry.header.end { held.removeFirst() }
            // Beyond the end of a full list it has much, if not all.
            if held.isEmpty, summary.held.count == Self.heldMax, count > 0 { return }
            // What it has is not sent, nor what may still be lost here, nor what is so new that it may be on its way to it.
            guard held.first != entry.header.end, entry.token <= tickTokens.previous else { continue }
            actions.append(.sendBatch(.node(node), entry.header))
            count += 1
            bytes += Int(entry.header.payloadBytes)
        }
    }
}
