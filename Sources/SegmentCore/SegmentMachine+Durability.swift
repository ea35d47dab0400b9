// SPDX-License-Identifier: Apache-2.0

public import VolumeModel

/// The journal's side of a segment: start-up, flushes, floors and lost parts.
extension SegmentMachine {
    /// Replays the journal's records at start-up, in any order. The host skips unreadable records. Losing a promise,
    /// tenure or floor means losing the segment, so the host must store those twice.
    public mutating func replay(_ record: SegmentRecord) {
        var ignored: [SegmentAction] = []
        switch record {
        case .batch(let header, let vdl):
            knownVDL = max(knownVDL, vdl)
            _ = store(header, isOnDisk: true, into: &ignored)
        case .epoch(let epoch, let claimant):
            if epoch > promised { (promised, self.claimant) = (epoch, claimant) }
        case .tenure(let tenure):
            guard tenure.stamp > self.tenure.stamp else { return }
            adopt(tenure)
            annul(into: &ignored)
        case .floor(let floor): apply(floor, into: &ignored)
        }
        settle()
    }

    /// Start-up: a part's record is there but its payload cannot be read, nor can a later copy of it.
    public mutating func replayUnreadable(_ header: BatchHeader) {
        guard header.end > floor.lsn, !isAnnulled(header), entry(endingAt: header.end) == nil, !lost.contains(header)
        else { return }
        lost.append(header)
    }

    /// All records with tokens up to `token` are on disk.
    public mutating func flushed(upTo token: UInt64, into actions: inout [SegmentAction]) {
        guard token > flushedToken else { return }
        flushedToken = min(token, lastToken)
        if let arriving = arrivingFloor, arriving.token <= flushedToken {
            arrivingFloor = nil
            apply(arriving.floor, into: &actions)
        }
        settle()
        // Not before: a report would list the part neither as held nor as lost.
        if !lost.isEmpty { lost = lost.filter { entry(endingAt: $0.end).map(isDurable) != true } }
        var due = 0
        while due < waiting.count, waiting[due].token <= flushedToken {
            deliver(waiting[due], into: &actions)
            due += 1
        }
        waiting.dropFirst(due)
        acknowledge(into: &actions)
    }

    /// Sends one acknowledgement per flush, however many parts it covers, and also when gossip has closed a hole.
    private mutating func acknowledge(into actions: inout [SegmentAction]) {
        var isDue = scl > toldSCL
        if let range = unacknowledged, range.lowerBound <= flushedToken {
            isDue = true
            unacknowledged = range.upperBound > flushedToken ? (flushedToken + 1)...range.upperBound : nil
        }
        guard isDue, let (peer, epoch) = writer, epoch == promised || !rules.refuseOldEpochs else { return }
        toldSCL = scl
        actions.append(.reply(peer, .acknowledged(epoch: epoch, scl: scl)))
    }

    // MARK: - Floors

    /// Records that the layers reach `lsn`, and drops the parts up to there that this segment knows to be history.
    ///
    /// The host may recycle their journal space once the `.floor` record that this persists is on disk.
    /// - Parameter last: the end of the last part in the layers, if the host knows it
    /// - Returns: the headers dropped, oldest first
    public mutating func layered(
        upTo lsn: LSN, last: LSN? = nil, into actions: inout [SegmentAction]
    ) -> [BatchHeader] {
        let lsn = min(lsn, reach(of: lsn, last: last))
        guard lsn > floor.lsn else { return [] }
        let count = min(chain.partition { $0.header.end <= lsn }, durableCount)
        let dropped = chain.suffix(from: 0).prefix(count).map(\.header)
        for header in dropped { floor.ends.note(header) }
        floor.lsn = lsn
        floor.previous = dropped.last?.end ?? floor.previous
        lost.removeAll { $0.end <= lsn }
        chain.dropFirst(count)
        durableCount -= count
        persist(.floor(floor), into: &actions)
        return dropped
    }

    /// How far the floor may advance, given layers that reach `lsn` and end with the part `last`.
    ///
    /// The absence of parts between the two may have been inferred from a later part that a takeover has since
    /// annulled; the layers still prove it. If the segment does hold a part there, the layers came from a peer, and the
    /// segment has not yet learned that the part is annulled.
    private func reach(of lsn: LSN, last: LSN?) -> LSN {
        let complete = complete
        guard let last, last <= complete else { return complete }
        let next = chain.suffix(from: chain.partition { $0.header.end <= complete }).first ?? loose.first
        return next.map { $0.header.end > lsn } ?? true ? lsn : complete
    }

    /// The journal need not keep the parts that end up to here. Valid only while no floor is waiting to be flushed.
    ///
    /// Any such parts above the floor are annulled. The floor passes them only when the group is written to again,
    /// which may never happen.
    public var released: LSN {
        // The tenure that annulled them may not be flushed yet either.
        lastToken <= flushedToken ? releasedByCheckpoint : floor.lsn
    }

    /// What `released` becomes once `checkpoint` is on disk.
    public var releasedByCheckpoint: LSN {
        let last = LSN(.max)
        let needed = min(firstRetained ?? last, lost.map(\.end).min() ?? last)
        return LSN(needed.value - 1)
    }

    /// Forgets old parts beyond a hole, so that the journal need not keep them. O(parts beyond the hole).
    ///
    /// The newest part that this tenure's writer has made durable stays. The write quorum that acknowledged it has all
    /// earlier ones, and does not include this segment, whose SCL ends at the hole.
    /// - Returns: the end of the last part forgotten, if any
    public mutating func forgetBacklog(into actions: inout [SegmentAction]) -> LSN? {
        // Parts that follow a lost one may have been acknowledged. If even its header is gone, that cannot be known,
        // and they keep three copies.
        guard lost.isEmpty,
            let kept = loose.lastIndex(where: { $0.header.end <= knownVDL && $0.header.epoch == tenure.epoch })
        else { return nil }
        for entry in loose[..<kept] { actions.append(.discard(entry.header)) }
        defer { loose.removeFirst(kept) }
        return loose[..<kept].last?.header.end
    }

    /// A peer's layers up to its floor have been copied and are on disk.
    /// - Returns: false if they are of no use any more; the host may delete them.
    public mutating func installSnapshot(_ snapshot: Floor, into actions: inout [SegmentAction]) -> Bool {
        guard snapshot.lsn > complete, arrivingFloor == nil else { return false }
        persist(.floor(snapshot), into: &actions)
        arrivingFloor = (snapshot, lastToken)
        return true
    }

    private mutating func apply(_ floor: Floor, into actions: inout [SegmentAction]) {
        guard floor.lsn > self.floor.lsn else { return }
        let rest = chain.cut(after: 0) + loose
        // A floor is history, but it does not raise `knownVDL`: a snapshot may come from a peer with newer truncations,
        // and a segment that learned its LSN from us, under our older tenure, would mistake its own annulled parts for
        // history.
        self.floor = floor
        lost.removeAll { $0.end <= floor.lsn }
        durableCount = 0
        for entry in rest where entry.header.end <= floor.lsn { actions.append(.discard(entry.header)) }
        loose = rest.filter { $0.header.end > floor.lsn }
        absorb(into: &actions)
    }

    /// The payload of the part that ends at `end` cannot be read: the part is a hole until gossip brings it again. The
    /// host keeps its journal record until then, for ``replayUnreadable(_:)``. O(parts after it).
    public mutating func corrupted(end: LSN, into actions: inout [SegmentAction]) {
        guard let bad = entry(endingAt: end) else { return }
        rearrange(into: &actions) { $0 != bad.header }
        lost.append(bad.header)
        toldSCL = min(toldSCL, scl)
    }
}
