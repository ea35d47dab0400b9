// SPDX-License-Identifier: Apache-2.0

public import VolumeModel

/// Who sent a message to a segment, and so who gets the answer.
public enum Peer: Hashable, Sendable {
    /// A driver's connection, by the host's number for it.
    case driver(UInt64)
    /// The same group's segment on another node.
    case node(NodeID)
}

/// A message to a segment. `append`, `push` and `repair` are accompanied by the part's payload.
public enum SegmentMessage: Hashable, Sendable {
    /// The writer's next part, its VDL, and the group's membership it works under.
    case append(BatchHeader, vdl: LSN, membership: MembershipEpoch)
    /// A recovering driver of `epoch` brings a part onto a write quorum.
    case push(BatchHeader, epoch: VolumeEpoch)
    /// Gossip fills a hole.
    case repair(BatchHeader)
    /// A driver wants to be the writer of `epoch`. `claimant` is a random number that tells rivals for one epoch apart.
    case claim(VolumeEpoch, claimant: UInt64)
    /// A driver, or gossip, brings a tenure. A host that has no such segment makes one first if the *driver* says
    /// "create".
    case install(Tenure)
    /// The writer is alive and its VDL is this; answered with the SCL.
    case vdl(LSN, epoch: VolumeEpoch)
    /// A recovering driver of `epoch` wants the payload of the part that ends at `end`.
    case pull(end: LSN, epoch: VolumeEpoch)
    /// Gossip: what the sender has. The receiver sends what the sender lacks.
    case summary(SegmentSummary)
    /// Gossip's answer when the history asked for is in the sender's layers only, which reach to `floor`.
    case tooOld(floor: LSN)

    /// The part whose payload travels with the message.
    @inlinable
    public var part: BatchHeader? {
        switch self {
        case .append(let header, _, _), .push(let header, _), .repair(let header): header
        case .claim, .install, .vdl, .pull, .summary, .tooOld: nil
        }
    }
}

/// What a segment tells its peers about itself.
public struct SegmentSummary: Hashable, Sendable {
    public var scl: LSN
    public var knownVDL: LSN
    public var stamp: Tenure.Stamp
    /// Ends of the parts it holds beyond a hole, ascending, at most ``SegmentMachine/heldMax`` of them.
    public var held: [LSN]
    /// The receiver is to send its own summary back.
    public var isQuestion: Bool

    public init(scl: LSN, knownVDL: LSN, stamp: Tenure.Stamp, held: [LSN], isQuestion: Bool = false) {
        self.scl = scl
        self.knownVDL = knownVDL
        self.stamp = stamp
        self.held = held
        self.isQuestion = isQuestion
    }
}

/// A segment's reply to a driver. Large, rare cases are indirect, because each commit passes on six small ones.
public enum SegmentReply: Hashable, Sendable {
    /// Everything of this group up to `scl` is on disk. Counts only for the driver of `epoch`.
    case acknowledged(epoch: VolumeEpoch, scl: LSN)
    /// The pushed part that ends at `end` is on disk.
    case pushed(epoch: VolumeEpoch, end: LSN)
    /// A tenure at least as new as this is on disk.
    case installed(Tenure.Stamp, scl: LSN)
    /// The promise is on disk, and this is what the segment has.
    indirect case report(SegmentReport)
    /// The part that was pulled, its payload beside it.
    indirect case batch(BatchHeader)
    case refused(Refusal)
}

/// Why a segment does not do what a driver asks.
public enum Refusal: Hashable, Sendable {
    /// A newer driver has claimed: the sender is fenced.
    case staleEpoch(VolumeEpoch)
    /// The segment lacks the sender's tenure: install it and resend.
    case needsTenure(Tenure.Stamp)
    /// The sender's own newer membership arrived first: resend under it.
    case staleMembership(Membership)
    /// The segment is not in its group's membership any more.
    case notMember(Membership)
    /// The node has no such segment; sent by the host. Never a promise.
    case noSegment
    /// The part that was asked for is not here, or not readable.
    case missing(LSN)
    case malformed
}

/// A segment's state, as reported to the claimant that holds its promise.
public struct SegmentReport: Hashable, Sendable {
    public var promised: VolumeEpoch
    public var claimant: UInt64
    public var tenure: Tenure
    public var knownVDL: LSN
    /// All durable history up to here is on this segment: what it knows to be history and has without a hole.
    public var complete: LSN
    /// `previous` is the end of the group's last part at or below `complete`; `ends` are group 0's ends at `complete`.
    public var tail: Floor
    /// Headers of all parts on disk that end above `complete`, ascending, whether or not there are holes before them.
    /// At or below `knownVDL`, some may be left out: see ``SegmentMachine/reportedHistoryMax``.
    public var headers: [BatchHeader]
    /// Headers of parts above `complete` that were on disk and cannot be read any more.
    public var lost: [BatchHeader]

    public init(
        promised: VolumeEpoch, claimant: UInt64, tenure: Tenure, knownVDL: LSN, complete: LSN, tail: Floor,
        headers: [BatchHeader], lost: [BatchHeader] = []
    ) {
        self.promised = promised
        self.claimant = claimant
        self.tenure = tenure
        self.knownVDL = knownVDL
        self.complete = complete
        self.tail = tail
        self.headers = headers
        self.lost = lost
    }

    /// Whether a report received from the network is valid. A membership without nodes would be its own quorum, and a
    /// part that follows itself would make the log endless.
    public var isWellFormed: Bool { tenure.isWellFormed && headers.allSatisfy { $0.previous < $0.end } }
}

/// What a segment's host is to do, in order.
public enum SegmentAction: Hashable, Sendable {
    /// Append the record to the journal (for `.batch`: with the payload at hand); once it and all before it are on
    /// disk, call ``SegmentMachine/flushed(upTo:into:)``.
    case persist(SegmentRecord, token: UInt64)
    case reply(Peer, SegmentReply)
    case send(NodeID, SegmentMessage)
    /// Load the payload and send the part: as `.repair` to a node, as `.batch` to a driver. If it cannot be read, call
    /// ``SegmentMachine/corrupted(end:into:)``.
    case sendBatch(Peer, BatchHeader)
    /// The part is no longer held: forget its payload. Its journal space is freed as the floor advances.
    case discard(BatchHeader)
    /// Copy the layers of that node's segment, then call ``SegmentMachine/installSnapshot(_:into:)`` with their floor.
    case needSnapshot(from: NodeID, after: LSN)
}
