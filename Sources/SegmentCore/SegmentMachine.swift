// SPDX-License-Identifier: Apache-2.0

public import VolumeModel

/// One segment: a protection group's copy on one storage node, without its disk and its network.
///
/// Invariants:
/// 1. *Promise.* Once a claim of epoch e is on disk, nothing of an older driver is acknowledged here, and a tenure of
///    an older epoch is not taken.
/// 2. *Chain.* `chain` holds the parts that follow the floor without a hole, by `previous`; the SCL is the end of its
///    durable prefix. Parts beyond a hole wait in `loose`, sorted by end.
/// 3. *Annulment.* Neither holds a part that the tenure's truncations annul.
/// 4. *History.* What ends at or below min(SCL, `knownVDL`) is the volume's history for ever. `knownVDL` is taken only
///    from a sender whose tenure is not newer than ours, because under older truncations an annulled part looks alive.
///
/// Everything that answers "it is on disk" waits in a queue for `flushed`. Records are flushed in token order, but a
/// crash may keep any subset of the unflushed ones. The host calls one method at a time and performs the actions in
/// order. Sources: Verbitski et al., SIGMOD 2017 section 3 (SCL, gossip) and SIGMOD 2018 sections 2 to 4 (epochs,
/// truncation, membership).
public struct SegmentMachine: Sendable {
    public let volume: VolumeID
    public let group: GroupID
    public let node: NodeID
    public let rules: SafetyRules

    /// Limits on the batches and payload bytes sent in reply to one summary. At ten summaries a second a segment
    /// catches up on small commits faster than they were made.
    public static let gossipBatches = 1024
    public static let gossipBytes = 1 << 20
    /// The most parts beyond a hole that a summary names.
    public static let heldMax = 64

    public internal(set) var promised = VolumeEpoch.none
    var claimant: UInt64 = 0
    /// The peer that received the promise, if still known.
    var promisee: Peer?
    public internal(set) var tenure = Tenure(membership: Membership(epoch: MembershipEpoch(0), sets: []), revision: 0)
    public internal(set) var knownVDL = LSN.zero
    public internal(set) var floor = Floor()

    var chain = Window<Entry>()
    /// How many of the chain's entries, from its start, are on disk.
    var durableCount = 0
    var loose: [Entry] = []
    /// Parts that were on this disk and cannot be read any more. They may have been acknowledged, so their place is not
    /// simply empty: a takeover is told (Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage", FAST
    /// 2018).
    public internal(set) var lost: [BatchHeader] = []

    var lastToken: UInt64 = 0
    var flushedToken: UInt64 = 0
    /// The token of the tenure's record.
    var tenureToken: UInt64 = 0
    /// What `flushedToken` was at the last tick and at the one before.
    var tickTokens: (last: UInt64, previous: UInt64) = (0, 0)
    /// For how many more ticks the writer is assumed to be appending to this segment.
    var ticksFed = 0
    /// This segment's state when it last heard from a peer, and the peers that reported the same state.
    var agreement: (state: GossipState?, peers: [NodeID]) = (nil, [])
    var waiting = Window<Waiting>()
    /// The connection that the writer of the promised epoch last used, and what it has not been told.
    var writer: (peer: Peer, epoch: VolumeEpoch)?
    var unacknowledged: ClosedRange<UInt64>?
    var toldSCL = LSN.zero
    /// A snapshot's floor, in force once its record is on disk.
    var arrivingFloor: (floor: Floor, token: UInt64)?

    struct Entry: Sendable {
        var header: BatchHeader
        /// The journal record's token; 0 for a record read at start-up.
        var token: UInt64
    }

    /// An answer that is due once everything up to `token` is on disk.
    struct Waiting: Sendable {
        var token: UInt64
        var answer: Answer
        var peer: Peer

        enum Answer: Sendable {
            case pushed(VolumeEpoch, end: LSN)
            case installed
            case report(VolumeEpoch)
        }
    }

    /// A segment with nothing in it and no promise; it takes part once it is given a tenure.
    public init(volume: VolumeID, group: GroupID, node: NodeID, rules: SafetyRules = .all) {
        self.volume = volume
        self.group = group
        self.node = node
        self.rules = rules
    }

    // MARK: - State

    public var membership: Membership { tenure.membership }
    public var isMember: Bool { tenure.membership.sets.contains { $0.contains(node) } }

    /// The end of the unbroken chain, whether on disk or not.
    var chainEnd: LSN { chain.last?.header.end ?? floor.previous }

    /// The end of the unbroken chain that is on disk: always the end of a part, or zero.
    public var scl: LSN {
        if !rules.stopAtHoles, let end = loose.last(where: { isDurable($0) })?.header.end { return end }
        return durableCount > 0 ? chain[durableCount - 1].header.end : floor.previous
    }

    /// The volume's history is complete here up to this: what a read may ask for and layers may hold.
    public var complete: LSN { max(floor.lsn, min(scl, knownVDL)) }

    /// Headers of the durable parts that end in (`after`, `upTo`] without a hole, ascending. Cost: their number.
    /// - Parameter isWanted: the list ends before the first part for which this is false
    public func history(
        after: LSN, upTo: LSN, while isWanted: (BatchHeader) -> Bool = { _ in true }
    ) -> [BatchHeader] {
        let start = chain.partition { $0.header.end <= after }
        return chain.suffix(from: min(start, durableCount))
            .prefix { $0.header.end <= upTo && isDurable($0) && isWanted($0.header) }.map(\.header)
    }

    /// Headers of the durable parts above the floor and ending after `after` that a read as of `at` has to see,
    /// ascending: the last one may end after `at`, because an LSN lies within a batch more often than at its end. Cost:
    /// their number.
    public func history(after: LSN, asOf at: LSN) -> [BatchHeader] {
        let start = chain.partition { $0.header.end <= after }
        return chain.suffix(from: min(start, durableCount)).prefix { $0.header.start < at && isDurable($0) }
            .map(\.header)
    }

    /// Every part held above the floor, on disk or on its way there: the chain, then those beyond holes.
    public var retained: [BatchHeader] { chain.suffix(from: 0).map(\.header) + loose.map(\.header) }

    /// Whether a part is in `retained`. O(log n).
    public func retains(_ header: BatchHeader) -> Bool { entry(endingAt: header.end)?.header == header }

    /// The end of the first retained part; nil if there is none.
    public var firstRetained: LSN? { chain.first?.header.end ?? loose.first?.header.end }

    /// Whether it holds parts beyond a hole.
    public var hasHoles: Bool { !loose.isEmpty }

    /// Whether the payloads beyond a hole are longer than this. Stops counting there.
    public func hasBacklog(over bytes: Int) -> Bool { Self.arePayloads(of: loose, over: bytes) }

    /// Like `hasBacklog`, for the payloads before any hole.
    public func hasChain(over bytes: Int) -> Bool { Self.arePayloads(of: chain.suffix(from: 0), over: bytes) }

    private static func arePayloads(of entries: some Sequence<Entry>, over bytes: Int) -> Bool {
        var sum = 0
        return entries.contains { entry in
            sum += Int(entry.header.payloadBytes)
            return sum > bytes
        }
    }

    /// Where the last hole ends; nil if there is none. O(parts after it).
    public var lastHoleEnd: LSN? {
        loose.indices.last { $0 == 0 || loose[$0].header.previous != loose[$0 - 1].header.end }
            .map { loose[$0].header.previous }
    }

    func isDurable(_ entry: Entry) -> Bool { entry.token <= flushedToken }

    // MARK: - Messages

    /// - Parameter actions: what the host has to do, appended in order.
    public mutating func receive(_ message: SegmentMessage, from peer: Peer, into actions: inout [SegmentAction]) {
        switch message {
        case .append(let header, let vdl, let membership):
            append(header, vdl: vdl, under: membership, from: peer, into: &actions)
        case .push(let header, let epoch): push(header, epoch: epoch, from: peer, into: &actions)
        case .repair(let header): _ = store(header, into: &actions)
        case .claim(let epoch, let claimant): claim(epoch, by: claimant, from: peer, into: &actions)
        case .install(let tenure): install(tenure, from: peer, into: &actions)
        case .vdl(let vdl, let epoch): heartbeat(vdl, epoch: epoch, from: peer, into: &actions)
        case .pull(let end, let epoch): pull(end, epoch: epoch, from: peer, into: &actions)
        case .summary(let summary): answer(summary, from: peer, into: &actions)
        case .tooOld(let floor):
            // The backlog of a slow link is smaller than a full copy of a peer's layers.
            if ticksFed > 0, loose.isEmpty { return }
            if case .node(let node) = peer, floor > complete { actions.append(.needSnapshot(from: node, after: scl)) }
        }
    }

    @discardableResult
    mutating func persist(_ record: SegmentRecord, into actions: inout [SegmentAction]) -> UInt64 {
        lastToken += 1
        actions.append(.persist(record, token: lastToken))
        return lastToken
    }
}
