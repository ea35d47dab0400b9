// SPDX-License-Identifier: Apache-2.0

internal import LayerCore
internal import QuorumCore
internal import SegmentCore
internal import VolumeModel

/// A storage node: segments that share a flush and a clock, and fail together.
final class SimulatedNode {
    let id: NodeID
    /// By group.
    var segments: [SimulatedSegment?] = Array(repeating: nil, count: Simulation.groupsMax)
    var isUp = true
    /// Counts restarts. Timers and flushes from before a restart are ignored.
    var life = 0
    /// Counts disk losses. Connections do not survive a disk loss.
    var disk = 0
    /// Visible to the operator, who then has the node replaced.
    var hasLostDisk = false
    /// By group: the newest epoch whose tenure was on a disk that the node has lost.
    var forgottenEpochs = Array(repeating: VolumeEpoch.none, count: Simulation.groupsMax)
    var isFlushing = false
    var isFlushWanted = false
    /// The disk is full, and no flush completes, until this time.
    var fullUntil: UInt64 = 0
    /// Until this time, each message to or from the node takes up to `slowness` longer.
    var slowUntil: UInt64 = 0
    var slowness = 0
    /// The maximum duration of a normal flush.
    var flushTime = 900
    /// Its clock's rate, in quarters.
    var clockRate = 4
    /// In memory only: after a restart nothing is collected until its clock shows `graceUntil`.
    var pins = ReadPins()
    var graceUntil: Int64 = 0

    init(id: NodeID) { self.id = id }

    func clock(at now: UInt64) -> Int64 { Int64(now) * Int64(clockRate) / 4 }
}

/// A driver, which recovers, then writes, and finally stops.
final class SimulatedDriver {
    let id: Int
    var epoch: VolumeEpoch
    var recovery: RecoveryMachine?
    var writer: WriterMachine?
    var isStopped = false
    var pausedUntil: UInt64 = 0
    /// Payloads pulled by the recovery, by group and end.
    var pulled: [GroupID: [LSN: UInt64]] = [:]
    /// Whether the oracle has been told which end of the log the recovery found.
    var hasDecided = false
    /// Nodes that it has been told to replace.
    var replacements = NodeReplacements()
    /// What is blocking the recovery.
    var obstacle: RecoveryObstacle?
    /// Where its first batch starts, and the end of the batch before that.
    var firstStart = LSN.zero
    var firstPast = LSN.zero

    init(id: Int, epoch: VolumeEpoch) {
        self.id = id
        self.epoch = epoch
    }
}

/// A message on the simulated network.
enum Parcel {
    case toSegment(GroupID, SegmentMessage, payload: UInt64, from: Peer)
    /// Like an `install` from a driver, but the node makes the segment if it has none.
    case create(GroupID, Tenure, from: Peer)
    case toDriver(Int, GroupID, NodeID, SegmentReply, payload: UInt64)
    case call(Simulation.MountCall)
}

/// What happens at a point of virtual time.
enum SimulationEvent {
    /// `disk` is the node's `disk` counter at the time the parcel was sent.
    case deliver(Parcel, node: Int, disk: Int)
    case flushed(node: Int, life: Int)
    case nodeTick(node: Int, life: Int)
    case driverTick(Int)
    case driverAppend(Int)
    case mountTick(Int)
    case restart(node: Int, life: Int)
    case snapshot(node: Int, life: Int, GroupID, from: Int)
    case fault
    case spawn
}
