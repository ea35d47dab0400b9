// SPDX-License-Identifier: Apache-2.0

internal import LayerCore
internal import LayerStore
internal import NIOCore
internal import SegmentCore
internal import VolumeModel

extension StorageHost {
    /// Everything under the state lock.
    struct State {
        /// The nodes of this host, sorted, and those that keep their segments in a directory of their own.
        var nodes: [NodeID] = []
        var directories: [NodeID: String] = [:]
        var disks: [NodeID: WatchedDisk] = [:]
        var segments: [SegmentID: HostedSegment] = [:]
        /// Segments that gossip: a superset of those that are not settled.
        var restless: [HostedSegment] = []
        var tails: [GroupKey: GroupTail] = [:]
        /// The groups whose tails hold something, and maybe some whose tails do not any more.
        var unlayered: Set<GroupKey> = []
        /// Groups that have gained layers since they were last compacted.
        var uncompacted: Set<GroupKey> = []
        /// Segments whose last merge did not fit on the disk. They are not merged until their retry is due.
        var cramped: Set<SegmentID> = []
        /// A group with so many layers that its cuts are delayed.
        var overgrown: GroupKey?
        /// The segments of the merge step that is under way.
        var inMergeStep: [SegmentID] = []
        /// Volumes in the journal whose data key could not be opened, as with an older key ring. Their entries are kept
        /// until the key arrives (`noteKey`), and other volumes are served meanwhile.
        var locked: Set<VolumeID> = []
        /// Segments that threads are making for drivers.
        var making: Set<SegmentID> = []
        /// The entries of the next journal write, and the segments that they belong to.
        var queue: [JournalEntry] = []
        var writing: [HostedSegment] = []
        var answers: [SegmentAnswer] = []
        var outbox: [Outgoing] = []
        var sinks: [UInt64: ReplySink] = [:]
        var lastConnection: UInt64 = 0
        /// Nodes stopped by a fault.
        var down: Set<NodeID> = []
        /// Nodes that a fault has cut off: nothing reaches them.
        var isolated: Set<NodeID> = []
        /// Nodes that are replaying their journal. They receive no messages until they finish.
        var starting: Set<NodeID> = []
        /// Nodes that a failure of their disk has taken out, and the failure.
        var failed: [NodeID: StorageFailure] = [:]
        /// Nodes whose directory was restored from an older copy. They are out until they are replaced.
        var rolledBack: Set<NodeID> = []
        /// The lineage that this run started with, if there was one.
        var startLineage: Lineage?
        /// Nodes whose own directory still has the lineage of an earlier run.
        var unchecked: Set<NodeID> = []
        /// The peers that lineages have been compared with since the start, and the generation of this directory that
        /// each has saved.
        var witnesses: [Lineage.DirectoryID: UInt64] = [:]
        /// Layers of forgotten nodes, which other threads may still be using.
        var abandoned: [NodeID: [LayerStore]] = [:]
        /// Why the log device failed. While this is set, nothing can be persisted.
        var deviceFailure: StorageFailure?
        var damaged: [NodeID: Int] = [:]
        var repaired: [NodeID: Int] = [:]
        /// Segments whose damaged layers have not been replaced yet.
        var unrepaired: Set<SegmentID> = []
        /// Segments to copy from peers.
        var copies = CopyQueue()
        /// Segments that peers are copying, and the time of the last request in monotonic nanoseconds.
        var exports: [UInt64: (id: SegmentID, layers: LayerStore, content: SegmentExport, used: Int64)] = [:]
        /// Where mounts read.
        var pins = ReadPins()
        /// Since when mounts can connect and renew their pins, in monotonic nanoseconds.
        var listeningSince: Int64?
        /// Volumes that are gone for good.
        var removed: Set<VolumeID> = []
        var scratch: [SegmentAction] = []

        /// The estimated size of these groups' tails.
        func bytes(in groups: Set<GroupKey>) -> Int { groups.reduce(0) { $0 + (tails[$1]?.bytes ?? 0) } }

        /// Queues a reply to a driver. Other nodes get none.
        mutating func answer(_ peer: Peer, from id: SegmentID, _ reply: SegmentReply, payload: ByteBuffer? = nil) {
            guard case .driver(let connection) = peer else { return }
            answers.append(SegmentAnswer(driver: connection, id: id, reply: reply, payload: payload))
        }

        /// Whether messages reach the node.
        func hears(_ node: NodeID) -> Bool { isReady(node) && !isolated.contains(node) && deviceFailure == nil }

        /// The segment, unless it is withdrawn or lacks layers.
        func servingSegment(_ id: SegmentID) -> HostedSegment? {
            isReady(id.node) ? segments[id].flatMap { $0.isServing ? $0 : nil } : nil
        }

        /// Whether the node's segments are in memory and fully replayed.
        func isReady(_ node: NodeID) -> Bool { !isOut(node) && !starting.contains(node) }

        /// Whether the node's segments are not in memory.
        func isOut(_ node: NodeID) -> Bool { down.contains(node) || failed[node] != nil || rolledBack.contains(node) }

        /// Whether the segment's journal entries should be replayed.
        func replays(_ id: SegmentID) -> Bool {
            nodes.contains(id.node) && !isOut(id.node) && !removed.contains(id.volume)
        }

        /// Whether the segment is missing and may be created for a driver.
        func lacks(_ id: SegmentID) -> Bool { segments[id] == nil && replays(id) && hears(id.node) }

        /// Keeps a part's payload until it is in layers.
        mutating func keep(_ payload: ByteBuffer, of header: BatchHeader, in tail: GroupTail) {
            if tail.add(header, payload) { unlayered.insert(GroupKey(volume: tail.volume, group: tail.group)) }
        }

        /// Forgets the payload of a part that was refused or annulled, unless a segment of its group holds the part.
        func releasePayload(_ header: BatchHeader, of segment: HostedSegment) {
            let key = segment.id.groupKey
            let isHeld =
                segment.machine.retains(header)
                || nodes.contains { segments[key.segment(on: $0)]?.machine.retains(header) == true }
            if !isHeld { segment.tail.discard(header) }
        }

        /// Makes a segment gossip at the next tick, and from then on until it is settled.
        mutating func rouse(_ segment: HostedSegment) {
            guard !segment.isRestless else { return }
            segment.isRestless = true
            restless.append(segment)
        }

        /// Removes a segment and marks it released, for operations still in progress.
        @discardableResult
        mutating func removeSegment(_ id: SegmentID) -> HostedSegment? {
            let segment = segments.removeValue(forKey: id)
            segment?.isReleased = true
            return segment
        }
    }
}
