// SPDX-License-Identifier: Apache-2.0

internal import LayerStore
package import NIOCore
package import SegmentCore
package import VolumeModel

/// A segment with its disk: the machine, the layers, and the group's shared tail.
///
/// A class, so that looking a segment up copies no machine. `layers` and `tail` are thread-safe by themselves; the
/// variables are read and written under the host's state lock only, which is what makes it sendable.
final class HostedSegment: @unchecked Sendable {
    let id: SegmentID
    var machine: SegmentMachine
    let layers: LayerStore
    let tail: GroupTail
    /// The segment serves no reads, and the group's tail is not retained for it. Either a copy of a peer's layers is
    /// running or queued, or it is cutting layers from parts that are only in its journal.
    var isWithdrawn = false
    /// The segment is too far behind and is queued for a copy, which may take hours. It skips parts beyond its hole:
    /// they would count toward no commit and fill the journal, and the copied layers will contain them.
    var awaitsCopy = false
    /// It has a hole while memory or the journal's disk is full, or its node came back with much log beyond one, as
    /// after a copy that filled its disk. It skips such parts until a copy succeeds or the hole closes.
    var isBacklogged = false
    /// How many deltas beyond the limit are left from catching up, when nothing is merged.
    var excusedDeltas = 0
    /// Where reads have found its layers damaged, and the places that were sound at a second look.
    var suspects: Set<ScrubPosition> = []
    var cleared: Set<ScrubPosition> = []
    /// The suspects are being read again.
    var isRechecking = false
    /// The end of the last part skipped.
    var passedOver = LSN.zero
    /// The host has dropped this segment, and may have replaced it with another instance.
    var isReleased = false
    /// Tokens of the newest record queued for the journal and of the newest record in the current flush.
    var queued: UInt64 = 0
    var flushing: UInt64 = 0
    /// Whether the segment gossips at every tick.
    var isRestless = false

    /// Layers that the journal relies on are missing. Do not read or change the segment until they are copied.
    var lacksLayers: Bool { lacksLayers(below: machine.floor.lsn) }
    /// Needs no state lock, given a floor that was read under it.
    func lacksLayers(below floor: LSN) -> Bool { layers.layeredLSN < floor }
    /// Whether its layers can be read and merged.
    var isServing: Bool { !isWithdrawn && !lacksLayers }

    /// The tail may have dropped parts that are not in this segment's layers, leaving them only in the journal.
    var mayLackPayloads: Bool { machine.firstRetained.map { $0 <= tail.dropped } ?? false }
    /// Whether the tail actually lacks such parts. A later replay of the node's journal may have restored them.
    var lacksPayloads: Bool {
        mayLackPayloads && machine.retained.contains { $0.end <= tail.dropped && tail.payload($0) == nil }
    }

    init(_ id: SegmentID, machine: SegmentMachine, layers: LayerStore, tail: GroupTail) {
        self.id = id
        self.machine = machine
        self.layers = layers
        self.tail = tail
    }

    /// Decides whether to skip a part from the writer, and remembers it if so.
    func passesOver(_ part: BatchHeader) -> Bool {
        if isBacklogged, !machine.hasHoles { isBacklogged = false }
        // Perhaps only the writer can close a backlog's hole.
        guard isBacklogged && part.previous > machine.scl || isWithdrawn && awaitsCopy && machine.hasHoles else {
            return false
        }
        passedOver = part.end
        return true
    }
}

/// What a segment says to a driver.
package struct SegmentAnswer: Sendable {
    /// The driver's connection number, used only by the host.
    var driver: UInt64 = 0
    package var id: SegmentID
    package var reply: SegmentReply
    /// The part's bytes, if the reply carries one.
    package var payload: ByteBuffer?
}

/// Work involving other nodes, deferred until the state lock is released.
enum Outgoing {
    case message(from: SegmentID, to: NodeID, SegmentMessage, payload: ByteBuffer?)
    case copy(SegmentID, from: NodeID)
}
