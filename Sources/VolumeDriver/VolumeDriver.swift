// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc
package import Keyring
internal import LayerCore
internal import Locks
package import Logging
internal import NIOCore
internal import NamespaceCore
internal import QuorumCore
internal import SegmentCore
internal import StorageNode
internal import Synchronization
internal import Threads
internal import VolumeModel

/// Carries one engine's file operations to the volume, and the volume's blocks to the engine's local cache.
///
/// The pump thread reads the ring, builds batches, sends them, and sleeps on the doorbell. Acknowledgements arrive on
/// whatever thread the transport uses. Under the driver's lock, they advance the VDL, publish it in the ring, and wake
/// the waiters. Block reads run on their own threads.
package final class VolumeDriver: Sendable {
    /// A batch is cut at this many record bytes even if more is waiting.
    static let batchBytesMax = 1 << 20
    /// Fetch threads spend most of their time waiting for storage nodes.
    static let fetchThreads = 12

    struct Core {
        var phase = DriverStatus.State.detached
        var writer: WriterMachine?
        var builder: BatchBuilder?
        var ring: Ring?
        var fetchServer: FetchServer?
        /// Batches that are not durable yet, oldest first.
        var inFlight: [Batch] = []
        /// Ring position up to which entries are in batches.
        var consumed: UInt64 = 0
        /// Replies while a recovery runs, and what it is blocked by.
        var replies: [SegmentAnswer] = []
        var obstacle: RecoveryObstacle?
        var awaited: [NodeID] = []
        /// Nodes whose lost connection no recovery has been told of.
        var disconnected: Set<NodeID> = []
        /// The SCL that a node needs in order to serve a group's blocks, as of the attach or the read point.
        var requiredSCLs: [GroupID: LSN] = [:]
        var vdl = LSN.zero
        var epoch = VolumeEpoch.none
        /// Whether this driver held the volume and found another writer's claim when it tried to reclaim it.
        var isOutbid = false
        var failure: String?
        /// A mount's namespace, as of its read point or an earlier one.
        var view: (lsn: LSN, namespace: Namespace)?
        var counters = Counters()
        var timestamper = Timestamper()
        var isGroupPending = false
        /// The `Counters.intake` above which fetches yield to eviction: by the free space, and by the limit during a
        /// sweep.
        var intakeMax = (disk: Int64.max, sweep: Int64.max)
        var isCacheOvergrown = false
        var counterparts = Counterparts()
        var prefetch = PrefetchPlan()
        var hints = Hints()
        /// Hinted chunks that are being fetched.
        var hintsUnderWay = 0
        /// Chunks that the driver is writing to the cache.
        var storesUnderWay = 0
        var reachable: Set<NodeID> = []
        var replacements = NodeReplacements()
        var pin: MountPin?
        var preference = NodePreference()
        var isRingPrivate = false
        /// Whether the engine that used `ring` has ended without a clean shutdown.
        var hasEngineCrashed = false

        var isCacheOverrun: Bool { counters.intake > min(intakeMax.disk, intakeMax.sweep) }

        /// Becomes the volume's writer where a recovery has left off.
        mutating func becomeWriter(_ recovered: RecoveredVolume, allocationLimit: Int) {
            vdl = recovered.vdl
            epoch = recovered.epoch
            writer = WriterMachine(recovered, allocationLimit: allocationLimit)
        }
    }

    struct Counters {
        var batches: UInt64 = 0
        var logBytes: UInt64 = 0
        var shippedBytes: UInt64 = 0
        var fetches: UInt64 = 0
        var fetchedBytes: UInt64 = 0
        var evictedBytes: UInt64 = 0
        var prefetchedBytes: UInt64 = 0
        var hintedBytes: UInt64 = 0

        var readBytes: UInt64 { fetchedBytes + prefetchedBytes + hintedBytes }
        /// Bytes that have come into the cache from storage, less those evicted.
        var intake: Int64 { Int64(readBytes) - Int64(evictedBytes) }
    }

    struct Batch {
        var end: LSN
        var ringPosition: UInt64
        /// Monotonic time, nanoseconds.
        var sent: Int64
        var parts: [StorageHost.AppendedPart]
    }

    package let configuration: DriverConfiguration
    let logger: Logger
    let core = UnfairMutex(Core())
    let transport: any StorageTransport
    let sealers: Sealers
    /// Signalled on every event that an attaching or waiting thread may care about.
    let changes = EventCount()
    /// Signalled when the driver fails or detaches. Separate from `changes`, which is signalled on every commit.
    let ended = EventCount()
    /// When the pump entered the transport, in monotonic nanoseconds; `max` while it is elsewhere.
    let inTransportSince = Atomic(Int64.max)
    /// Held while a mount reads the namespace again, which all its fetch threads may need at once.
    let refreshing = Mutex<Void>(())
    let pump = StoppableThread()
    let keeper = StoppableThread()
    /// Wakes the keeper.
    let keeperBell = EventCount()
    let reclaimer = StoppableThread()
    let reclaimerBell = EventCount()
    let filePaths = Mutex(FilePaths())

    package init(
        _ configuration: DriverConfiguration, storage: StorageAccess, keys: any VolumeKeySource, logger: Logger
    ) throws {
        self.configuration = configuration
        self.logger = logger
        sealers = Sealers(dataKey: try keys.dataKey(volume: configuration.volume))
        let relay = Relay()
        let events = TransportEvents(
            reply: { relay.driver?.replied($0) },
            connection: { nodes, isUp in relay.driver?.connection(nodes, isUp) })
        let commits = configuration.mode == .writer
        transport =
            if let fault = configuration.networkFault {
                try FaultyTransport(fault, events) { try storage.open($0, commits: commits) }
            } else {
                try storage.open(events, commits: commits)
            }
        relay.set(self)
        transport.start()
    }

    // MARK: - Replies

    func replied(_ answers: [SegmentAnswer]) {
        let actions = core.withLock { core -> [WriterAction] in
            switch core.phase {
            case .recovering:
                core.replies += answers.filter { $0.id.volume == configuration.volume }
                return []
            case .attached:
                var actions: [WriterAction] = []
                var durable: LSN?
                for answer in answers where answer.id.volume == configuration.volume {
                    actions += handle(answer.id, answer.reply, &durable, &core)
                }
                // Advance once for all answers, so that waiters are woken only once.
                if let durable { advance(to: durable, &core) }
                return actions
            case .detached, .failed: return []
            }
        }
        if !actions.isEmpty { perform(actions) }
        changes.signal()
    }

    /// - Parameter durable: the VDL, if the answer moves it
    private func handle(
        _ id: SegmentID, _ reply: SegmentReply, _ durable: inout LSN?, _ core: inout Core
    ) -> [WriterAction] {
        switch reply {
        case .acknowledged(let epoch, let scl):
            if let vdl = core.writer?.acknowledged(group: id.group, node: id.node, epoch: epoch, scl: scl) {
                durable = vdl
            }
            return core.writer?.continueResending(group: id.group, node: id.node) ?? []
        case .installed(let stamp, let scl):
            guard let (vdl, actions) = core.writer?.installed(group: id.group, node: id.node, stamp, scl: scl)
            else { return [] }
            if let vdl { durable = vdl }
            return actions
        case .refused(let refusal):
            return core.writer?.refused(group: id.group, node: id.node, refusal) ?? []
        case .pushed, .report, .batch: return []
        }
    }

    /// Advances the VDL and releases the waiters for entries at or below it.
    private func advance(to vdl: LSN, _ core: inout Core) {
        core.vdl = vdl
        var position: UInt64?
        var done = 0
        while done < core.inFlight.count, core.inFlight[done].end <= vdl {
            position = core.inFlight[done].ringPosition
            done += 1
        }
        // Entries that made no record lie after the last batch.
        if done == core.inFlight.count { position = core.consumed }
        // Wake the waiters before cleaning up.
        if let position { core.ring?.publish(durable: position) }
        core.inFlight.removeFirst(done)
    }

    func perform(_ actions: [WriterAction]) {
        for action in actions {
            switch action {
            case .fenced(let epoch):
                fail("fenced: another writer has taken \(configuration.volume) with epoch \(epoch)")
            case .install(let group, let node, let tenure):
                transport.send([SegmentCommand(id: id(group, node), message: .install(tenure))])
            case .create(let group, let node, let tenure):
                transport.send([SegmentCommand(id: id(group, node), message: .install(tenure), create: true)])
            case .resend(let group, let node): resend(group, node)
            case .opened(let group):
                logger.notice("protection group opened", metadata: ["group": "\(group)"])
                core.withLock { core in
                    core.builder?.fill = group
                    core.builder?.fillBytes = 0
                    core.isGroupPending = false
                }
            case .replaced(let group, let membership), .reversed(let group, let membership):
                logger.notice("members changed", metadata: ["group": "\(group)", "members": "\(membership.nodes)"])
            }
        }
    }

    func id(_ group: GroupID, _ node: NodeID) -> SegmentID {
        SegmentID(volume: configuration.volume, group: group, node: node)
    }

    /// The most that is resent at a time: duplicates do not help a slow node.
    private static let resendBytesMax = 2 << 20

    private func resend(_ group: GroupID, _ node: NodeID) {
        guard !transport.isCongested(node) else { return }
        let commands = core.withLock { core -> [SegmentCommand] in
            guard let membership = core.writer?.membership(of: group),
                let headers = core.writer?.resend(group: group, node: node, bytesMax: Self.resendBytesMax)
            else { return [] }
            let wanted = Set(headers.map(\.end))
            let parts = core.inFlight.flatMap { batch in
                batch.parts.filter { $0.header.group == group && wanted.contains($0.header.end) }
            }
            let (segment, vdl) = (id(group, node), core.vdl)
            return parts.map { part in
                SegmentCommand(
                    id: segment, message: .append(part.header, vdl: vdl, membership: membership.epoch),
                    payload: part.payload)
            }
        }
        // Not `append`: with in-process nodes it waits for layers, and this may be the thread that writes them, which
        // also flushes the journal and delivers replies to drivers.
        transport.send(commands)
    }

    private func connection(_ nodes: [NodeID], _ isUp: Bool) {
        let groups = core.withLock { core -> [GroupID] in
            if isUp { core.reachable.formUnion(nodes) } else { core.reachable.subtract(nodes) }
            let groups = core.writer?.openGroups ?? []
            if !isUp {
                for group in groups { for node in nodes { core.writer?.disconnected(group: group, node: node) } }
                core.replies.removeAll { nodes.contains($0.id.node) }
                core.disconnected.formUnion(nodes)
            }
            return groups
        }
        if isUp {
            for group in groups { for node in nodes { resend(group, node) } }
        } else {
            // Commits now need the late process.
            transport.catchUp(awaitedSince: nil)
        }
        changes.signal()
    }

    // MARK: - Failing

    /// The driver cannot go on: the engine gets EIO at its next operation and stops.
    func fail(_ reason: String) { core.withLock { fail(reason, in: &$0) } }

    func fail(_ reason: String, in core: inout Core) {
        if core.phase != .failed {
            core.phase = .failed
            core.failure = reason
            core.ring?.fail()
        }
        logger.error("the driver is stopping", metadata: ["reason": "\(reason)"])
        changes.signal()
        ended.signal()
    }

    /// Whether another writer has taken the volume.
    package var isFenced: Bool { core.withLock { $0.isOutbid || $0.writer?.isFenced == true } }

    /// The process that died during a write: nothing later becomes durable until the engine has exited. Nil if there is
    /// none, 0 if its pid is unknown.
    package var deadProducer: Int32? { core.withLock { $0.ring?.deadProducer() } }

    /// Blocks until the driver has failed, and returns the reason.
    package func waitUntilFailed() -> String {
        while true {
            let seen = ended.value
            if let reason = core.withLock({ $0.failure }) { return reason }
            ended.wait(seen: seen, milliseconds: 1000)
        }
    }
}

/// Breaks the cycle between a driver under construction and its transport's callbacks.
private final class Relay: Sendable {
    private let held = Mutex<WeakDriver>(WeakDriver())
    private struct WeakDriver { weak var driver: VolumeDriver? }
    var driver: VolumeDriver? { held.withLock { $0.driver } }
    func set(_ driver: VolumeDriver) { held.withLock { $0.driver = driver } }
}
