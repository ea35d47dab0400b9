// SPDX-License-Identifier: Apache-2.0

internal import VolumeModel

/// Two segments of a group with equal states have nothing to exchange.
struct GossipState: Hashable, Sendable {
    var scl: LSN
    /// The LSN up to which the parts are known to be history. A VDL beyond the SCL adds nothing.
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
/// Gossip stops in an idle group: a segment without news polls the other members, one per tick, until each has reported
/// the same state. It is then *settled*. After a change or a restart, it polls again until all members have confirmed
/// the new state, including those that are currently unreachable.
extension SegmentMachine {
    /// A segment does not copy a peer's layers if the writer has extended its chain within this many ticks (2 s).
    static let fedTicks = 20

    /// Sends a summary to one other member, preferring those whose state may differ.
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

    /// Whether ticks have nothing to do. The host then ticks rarely but never stops, because reordered messages can
    /// leave two segments with stale views of each other.
    public var isSettled: Bool {
        guard isMember else { return lastToken <= tickTokens.previous }
        return isQuiet && tenure.membership.nodes.allSatisfy { $0 == node || agrees($0) }
    }

    /// Whether a tick would do nothing but poll a peer, which can wait.
    public var isOnlyPolling: Bool { isQuiet && ticksFed == 0 }

    /// Whether there are no holes and every record was already on disk a tick ago.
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
        // A peer with a newer tenure answers our summary with that tenure and the parts that we lack.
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
            // A full list may be truncated: the peer has many of the later parts, if not all.
            if held.isEmpty, summary.held.count == Self.heldMax, count > 0 { return }
            // Skip parts that the peer has, that are not durable here, or that may still be in flight to the peer.
            guard held.first != entry.header.end, entry.token <= tickTokens.previous else { continue }
            actions.append(.sendBatch(.node(node), entry.header))
            count += 1
            bytes += Int(entry.header.payloadBytes)
        }
    }
}
