// SPDX-License-Identifier: Apache-2.0

public import VolumeModel

/// Taking parts of batches: from the writer, from a recovering driver, from gossip.
extension SegmentMachine {
    /// What became of a part that was offered.
    enum Taken: Hashable {
        /// On its way to the disk under this token.
        case underWay(UInt64)
        case durable
        /// Annulled, or not of this volume's history: not held.
        case refused
    }

    /// The writer's next part; see `SegmentMessage.append`.
    public mutating func append(
        _ header: BatchHeader, vdl: LSN, under epoch: MembershipEpoch, from peer: Peer,
        into actions: inout [SegmentAction]
    ) {
        if header.epoch != tenure.epoch || header.epoch != promised || epoch != tenure.membership.epoch || !isMember {
            if let refusal = refusal(of: header.epoch, under: epoch) {
                return actions.append(.reply(peer, .refused(refusal)))
            }
        }
        writer = (peer, header.epoch)
        learn(vdl: vdl, under: header.epoch)
        switch store(header, into: &actions) {
        case .underWay(let token):
            ticksFed = Self.fedTicks
            unacknowledged =
                min(unacknowledged?.lowerBound ?? token, token)...max(unacknowledged?.upperBound ?? token, token)
            if !rules.acknowledgeAfterFlush {
                actions.append(.reply(peer, .acknowledged(epoch: header.epoch, scl: chainEnd)))
            }
        case .durable: actions.append(.reply(peer, .acknowledged(epoch: header.epoch, scl: scl)))
        case .refused: actions.append(.reply(peer, .refused(.malformed)))
        }
    }

    /// Why the writer of `epoch`, working under a membership, may not append; nil if it may.
    private func refusal(of epoch: VolumeEpoch, under membership: MembershipEpoch) -> Refusal? {
        if epoch < promised { return rules.refuseOldEpochs ? .staleEpoch(promised) : nil }
        // A segment that has promised but not been told what the takeover annulled cannot judge its chain yet.
        if epoch > tenure.epoch || membership > tenure.membership.epoch { return .needsTenure(tenure.stamp) }
        if !isMember { return .notMember(tenure.membership) }
        if membership < tenure.membership.epoch { return .staleMembership(tenure.membership) }
        return nil
    }

    mutating func heartbeat(_ vdl: LSN, epoch: VolumeEpoch, from peer: Peer, into actions: inout [SegmentAction]) {
        if let refusal = refusal(of: epoch, under: tenure.membership.epoch) {
            return actions.append(.reply(peer, .refused(refusal)))
        }
        writer = (peer, epoch)
        learn(vdl: vdl, under: epoch)
        toldSCL = scl
        actions.append(.reply(peer, .acknowledged(epoch: epoch, scl: scl)))
    }

    mutating func push(_ header: BatchHeader, epoch: VolumeEpoch, from peer: Peer, into actions: inout [SegmentAction])
    {
        // An acknowledged repair must be visible to every later claim, so it must come before any later promise.
        guard epoch >= promised || !rules.fenceRepairs else {
            return actions.append(.reply(peer, .refused(.staleEpoch(promised))))
        }
        switch store(header, into: &actions) {
        case .underWay(let token):
            // Queue after the existing answers, which are sent in token order.
            let due = max(token, waiting.last?.token ?? 0)
            waiting.append(Waiting(token: due, answer: .pushed(epoch, end: header.end), peer: peer))
        case .durable: actions.append(.reply(peer, .pushed(epoch: epoch, end: header.end)))
        case .refused: actions.append(.reply(peer, .refused(.malformed)))
        }
    }

    mutating func pull(_ end: LSN, epoch: VolumeEpoch, from peer: Peer, into actions: inout [SegmentAction]) {
        guard epoch >= promised else { return actions.append(.reply(peer, .refused(.staleEpoch(promised)))) }
        if let entry = entry(endingAt: end), isDurable(entry) {
            actions.append(.sendBatch(peer, entry.header))
        } else {
            actions.append(.reply(peer, .refused(.missing(end))))
        }
    }

    /// Learns a VDL from a sender that works under the truncations of `epoch`.
    mutating func learn(vdl: LSN, under epoch: VolumeEpoch) {
        if vdl > knownVDL, epoch <= tenure.epoch || !rules.vdlNeedsTenure { knownVDL = vdl }
    }

    /// The VDL for a part's record. A torn write could keep that record and lose the tenure's, and the parts that the
    /// tenure annuls would then be replayed as history.
    private var journaledVDL: LSN { tenureToken <= flushedToken || !rules.tenureBeforeJournaledVDL ? knownVDL : .zero }

    // MARK: - The store

    /// Stores a part in the chain or in `loose`. O(1) if parts arrive in order.
    /// - Parameter isOnDisk: at start-up, when the part comes from the journal and is not written again
    mutating func store(
        _ header: BatchHeader, isOnDisk: Bool = false, into actions: inout [SegmentAction]
    ) -> Taken {
        guard header.group == group, header.volume == volume, header.start < header.end, header.previous < header.end
        else { return .refused }
        if header.end <= floor.lsn { return .durable }
        if header.epoch < tenure.epoch, isAnnulled(header) { return .refused }
        let end = chainEnd
        if header.previous == end {
            let token = isOnDisk ? 0 : persist(.batch(header, vdl: journaledVDL), into: &actions)
            if isOnDisk { lost.removeAll { $0.end == header.end } }
            chain.append(Entry(header: header, token: token))
            if !loose.isEmpty { absorb(into: &actions) }
            return .underWay(token)
        }
        if header.end <= end {
            let index = chain.partition { $0.header.end < header.end }
            // A part within the chain's range that is not in the chain has been annulled by a truncation unknown here:
            // a writer's chain contains all of its history, and later writers' LSNs are all above.
            guard index < chain.count, chain[index].header.end == header.end else { return .refused }
            return isDurable(chain[index]) ? .durable : .underWay(chain[index].token)
        }
        let index = loosePosition(of: header.end)
        if index < loose.count, loose[index].header.end == header.end {
            return isDurable(loose[index]) ? .durable : .underWay(loose[index].token)
        }
        let token = isOnDisk ? 0 : persist(.batch(header, vdl: journaledVDL), into: &actions)
        if isOnDisk { lost.removeAll { $0.end == header.end } }
        loose.insert(Entry(header: header, token: token), at: index)
        return .underWay(token)
    }

    func isAnnulled(_ header: BatchHeader) -> Bool {
        rules.truncateOnTakeover && tenure.annuls(epoch: header.epoch, end: header.end)
    }

    /// Moves from `loose` what follows the chain's end, and forgets what cannot follow any more.
    mutating func absorb(into actions: inout [SegmentAction]) {
        var end = chainEnd
        var kept: [Entry] = []
        var index = 0
        while index < loose.count {
            let entry = loose[index]
            if entry.header.previous == end {
                chain.append(entry)
                end = entry.header.end
            } else if entry.header.end <= end {
                // A duplicate may have joined the chain while this entry waited beyond a hole. Keep its payload then.
                if !isInChain(entry.header) { actions.append(.discard(entry.header)) }
            } else {
                // Entries are sorted by end, so all the remaining ones lie beyond the hole too.
                if entry.header.previous > end { break }
                kept.append(entry)
            }
            index += 1
        }
        // In place, because every new part accumulates here while a long hole is being filled.
        if kept.count < index { loose.replaceSubrange(..<index, with: kept) }
        settle()
    }

    /// Removes the parts that the tenure annuls. Parts that followed them in the chain become loose.
    mutating func annul(into actions: inout [SegmentAction]) {
        lost.removeAll(where: isAnnulled)
        rearrange(into: &actions) { [tenure, rules] in
            !(rules.truncateOnTakeover && tenure.annuls(epoch: $0.epoch, end: $0.end))
        }
    }

    /// Rebuilds `chain` and `loose` from the parts that satisfy `keep`. O(parts after the first one dropped).
    mutating func rearrange(into actions: inout [SegmentAction], keeping keep: (BatchHeader) -> Bool) {
        let first = chain.suffix(from: 0).firstIndex { !keep($0.header) }
        let position = first.map { $0 - chain.suffix(from: 0).startIndex } ?? chain.count
        var rest = chain.cut(after: position) + loose
        durableCount = min(durableCount, position)
        rest.removeAll { entry in
            if keep(entry.header) { return false }
            actions.append(.discard(entry.header))
            return true
        }
        loose = rest
        absorb(into: &actions)
    }

    /// Moves the durable mark over what has reached the disk.
    mutating func settle() {
        while durableCount < chain.count, chain[durableCount].token <= flushedToken { durableCount += 1 }
    }

    func loosePosition(of end: LSN) -> Int {
        // The usual case is the newest part, after all others.
        if let last = loose.last, last.header.end < end { return loose.count }
        return loose.partitioningIndex { $0.header.end >= end }
    }

    private func isInChain(_ header: BatchHeader) -> Bool {
        let index = chain.partition { $0.header.end < header.end }
        return index < chain.count && chain[index].header == header
    }

    func entry(endingAt end: LSN) -> Entry? {
        // Each commit asks for the newest part. A search would cost it a dozen cache misses per node.
        if let last = chain.last, last.header.end == end { return last }
        let index = chain.partition { $0.header.end < end }
        if index < chain.count, chain[index].header.end == end { return chain[index] }
        let position = loosePosition(of: end)
        return position < loose.count && loose[position].header.end == end ? loose[position] : nil
    }
}
