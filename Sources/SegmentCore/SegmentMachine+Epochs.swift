// SPDX-License-Identifier: Apache-2.0

internal import VolumeModel

/// Promises and tenures: who may write here, and under which truncations and members.
extension SegmentMachine {
    /// Promises `epoch` to a claimant unless that epoch or a higher one is already promised; the report follows once
    /// that is on disk.
    mutating func claim(
        _ epoch: VolumeEpoch, by claimant: UInt64, from peer: Peer, into actions: inout [SegmentAction]
    ) {
        // Before its first tenure a segment is in no membership: its promise would count for nothing.
        guard tenure.revision > 0 else { return actions.append(.reply(peer, .refused(.noSegment))) }
        if epoch > promised {
            promised = epoch
            self.claimant = claimant
            promisee = peer
            persist(.epoch(epoch, claimant: claimant), into: &actions)
        } else if epoch < promised || claimant != self.claimant {
            // The same driver has retried with a higher epoch, and would take a refusal for the reply to that claim.
            if epoch < promised, peer == promisee { return }
            return actions.append(.reply(peer, .refused(.staleEpoch(promised))))
        }
        // The report must include everything accepted before the promise, so it waits until all of that is flushed.
        answer(.report(epoch), to: peer, into: &actions)
    }

    /// Accepts a tenure from any sender, if it is newer than ours and our promise allows it.
    mutating func install(_ offered: Tenure, from peer: Peer, into actions: inout [SegmentAction]) {
        let fromDriver = if case .driver = peer { true } else { false }
        guard offered.isWellFormed else {
            if fromDriver { actions.append(.reply(peer, .refused(.malformed))) }
            return
        }
        if offered.epoch < promised, fromDriver || rules.tenureHonoursPromise {
            if fromDriver { actions.append(.reply(peer, .refused(.staleEpoch(promised)))) }
            return
        }
        if offered.stamp > tenure.stamp {
            adopt(offered)
            tenureToken = persist(.tenure(offered), into: &actions)
            annul(into: &actions)
        }
        if fromDriver { answer(.installed, to: peer, into: &actions) }
    }

    /// Adopts a tenure, without yet dropping the parts that it annuls.
    mutating func adopt(_ offered: Tenure) {
        if offered.epoch > promised {
            promised = offered.epoch
            // The winning claimant has finished claiming, and no other driver may claim this epoch.
            claimant = 0
            promisee = nil
        }
        // This does not yet make the log below its last truncation history: until a write quorum has the tenure,
        // another takeover may continue from an older one that this driver did not see, and end the log earlier.
        tenure = offered
    }

    /// Answers once every record persisted so far is flushed, which may be immediately.
    private mutating func answer(_ answer: Waiting.Answer, to peer: Peer, into actions: inout [SegmentAction]) {
        if lastToken <= flushedToken {
            deliver(Waiting(token: lastToken, answer: answer, peer: peer), into: &actions)
        } else {
            waiting.append(Waiting(token: lastToken, answer: answer, peer: peer))
        }
    }

    func deliver(_ due: Waiting, into actions: inout [SegmentAction]) {
        switch due.answer {
        case .pushed(let epoch, let end): actions.append(.reply(due.peer, .pushed(epoch: epoch, end: end)))
        case .installed:
            // A newer tenure has arrived meanwhile. Its sender gets an answer of its own, and others ask again.
            guard tenureToken <= flushedToken else { return }
            actions.append(.reply(due.peer, .installed(tenure.stamp, scl: scl)))
        case .report(let epoch):
            if promised == epoch {
                actions.append(.reply(due.peer, .report(report())))
            } else if due.peer != promisee {
                actions.append(.reply(due.peer, .refused(.staleEpoch(promised))))
            }
        }
    }

    /// The end of this segment's complete history. O(parts above the floor).
    public var tail: Floor {
        let complete = complete
        let parts = chain.suffix(from: 0).prefix { $0.header.end <= complete }
        var tail = Floor(lsn: complete, previous: parts.last?.header.end ?? floor.previous, ends: floor.ends)
        for entry in parts { tail.ends.note(entry.header) }
        return tail
    }

    /// How many parts a report lists that lie beyond a hole and are known to be history. A segment collects millions
    /// during a long copy, more than a message can hold.
    ///
    /// Leaving some out cannot shorten the log: at or below a reported VDL, a takeover waits for a missing part.
    public static let reportedHistoryMax = 1 << 16

    /// What is on disk here. Cost: the parts above the floor.
    public func report() -> SegmentReport {
        let tail = tail
        let count = chain.partition { $0.header.end <= tail.lsn }
        let history = loose.partitioningIndex { $0.header.end > knownVDL }
        let beyond = loose.dropFirst(max(0, history - Self.reportedHistoryMax))
        let headers = chain.suffix(from: count).filter(isDurable) + beyond.filter(isDurable)
        return SegmentReport(
            promised: promised, claimant: claimant, tenure: tenure, knownVDL: knownVDL, complete: tail.lsn, tail: tail,
            headers: headers.map(\.header), lost: lost.filter { $0.end > tail.lsn })
    }
}
