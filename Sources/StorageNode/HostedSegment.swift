// SPDX-License-Identifier: Apache-2.0

internal import LayerStore
package import NIOCore
package import SegmentCore
package import VolumeModel

/// A segment with its disk: the machine, the layers, and the group's shared tail.
///
/// A class, so that looking a segment up copies no machine. `layers` and `tail` are thread-safe by themselves; the variables
/// are read and written under the host's state lock only, which is what makes it sendable.
final class HostedSegment: @unchecked Sendable {
    let id: SegmentID
    var machine: SegmentMachine
    let layers: LayerStore
    let tail: GroupTail
    /// A peer's layers are to take the place of its own: they are being copied, or it waits for its turn. Nobody reads here, and
    /// the group's tail is not kept for it.
    var isCopying = false
    /// It is too far behind, and waits for its turn, which may take hours. Parts beyond its hole would count for no commit, and fill
    /// the journal: it passes them over, for the layers will have them.
    var awaitsCopy = false
    /// Where the last of these ends.
    var passedOver = LSN.zero
    /// The host has let go of it; another may have taken its place.
    var isReleased = false
    /// The newest record of the machine's that has been queued for the journal, and the newest that the flush under way writes.
    var queued: UInt64 = 0
    var flushing: UInt64 = 0
    /// It is among those that gossip at every tick.
    var isRestless = false

    /// Layers that the journal counts on are not there. Read and change nothing before they are copied.
    var lacksLayers: Bool { layers.layeredLSN < machine.floor.lsn }

    /// The tail may have dropped parts that it has in no layer: they are in its journal only.
    var mayLackPayloads: Bool { machine.firstRetained.map { $0 <= tail.dropped } ?? false }
    /// Whether the tail has. What its node read in the journal after that is there again.
    var lacksPayloads: Bool {
        mayLackPayloads && machine.retained.contains { $0.end <= tail.dropped && tail.payload($0) == nil }
    }

    init(_ id: SegmentID, machine: SegmentMachine, layers: LayerStore, tail: GroupTail) {
        self.id = id
        self.machine = machine
        self.layers = layers
        self.tail = tail
    }
}

/// What a segment says to a driver.
package struct SegmentAnswer: Sendable {
    /// The host's number for the driver; nobody else looks at it.
    var driver: UInt64 = 0
    package var id: SegmentID
    package var reply: SegmentReply
    /// The part's bytes, if the reply carries one.
    package var payload: ByteBuffer?
}

/// What the host owes other nodes once the lock is released.
enum Outgoing {
    case message(from: SegmentID, to: NodeID, SegmentMessage, payload: ByteBuffer?)
    case copy(SegmentID, from: NodeID)
}
