// SPDX-License-Identifier: Apache-2.0

package import VolumeModel

/// How an instance uses a volume.
package enum AttachMode: Sendable, Hashable {
    /// Takes the epoch: the one writer.
    case writer
    /// A copy-on-write mount at an LSN (nil: the newest durable one). What the engine writes stays local.
    case local(at: LSN?)
}

package struct DriverConfiguration: Sendable {
    package var volume: VolumeID
    /// The instance's directory: holds `volume/`, the root that the engine sees.
    package var directory: String
    package var mode: AttachMode
    /// Content bytes after which the next protection group is opened.
    package var groupBytes: UInt64 = 10 << 30
    /// Content bytes beyond which no more chunks are assigned to groups: Aurora's largest volume.
    package var volumeBytesMax: UInt64 = 128 << 40
    /// Unit in which content is assigned to groups; the same for the life of a volume.
    package var chunkBytes: UInt64 = 16 << 20
    /// Size cap of the local cache, bytes; nil: only its disk limits it (`CacheBudget`).
    package var cacheBytesMax: UInt64?
    /// How much of the files in use is fetched in the background after an attach with a cold cache, bytes.
    package var prefetchBytes: UInt64 = 0
    /// Account that owns the files; -1 keeps the caller's.
    package var owner: (uid: Int32, gid: Int32) = (-1, -1)
    /// fnmatch patterns of the names of files and directories under the root that are not part of the volume.
    package var localNames: [String] = []
    /// fnmatch patterns of the engine's log files. The newest are not evicted from, because commits would wait for that.
    package var logs: [String] = []
    /// fnmatch patterns of files whose existence keeps all `logs` from being evicted.
    package var logHolds: [String] = []
    /// fnmatch patterns of the files that a writer fetches again after `noteEngineCrash`.
    package var recoveryPaths: [String] = []
    /// For a mount whose read point moves: fnmatch patterns of the files that its engine changes only by replaying the
    /// writer's log. Each of their blocks begins with the 8-byte LSN of its last change. The mask selects the leading
    /// bits that identify a block's version. No other file is evicted from (`Counterparts`).
    package var replayed: (paths: [String], versionMask: [UInt8])?
    /// Nodes of a new volume's first protection group: six, two in each zone.
    package var nodes: [NodeID] = []
    /// Log area of the ring, bytes, a power of two.
    package var ringBytes = 16 << 20
    /// LSN allocation limit: how far the writer may run ahead of the VDL, bytes.
    package var allocationLimit = 64 << 20
    /// How long a mount waits for enough nodes to answer.
    package var surveyPatience: Duration = .seconds(15)
    /// The fault injection switch, if the instance allows faults.
    package var networkFault: NetworkFault?

    package init(volume: VolumeID, directory: String, mode: AttachMode) {
        self.volume = volume
        self.directory = directory
        self.mode = mode
    }
}

/// What an engine needs to run on an attached volume.
package struct Attachment: Sendable {
    /// Absolute path of the volume's root.
    package var root: String
    package var ringPath: String
    package var vdl: LSN
    package var epoch: VolumeEpoch
    /// The volume has no files and no directory but its root.
    package var isEmpty: Bool
}

package struct DriverStatus: Sendable, Codable {
    package enum State: String, Sendable, Codable {
        /// The volume is not open.
        case detached
        /// A takeover is under way.
        case recovering
        /// The volume is open.
        case attached
        /// The driver has stopped serving the volume; `waiting` says why.
        case failed
    }

    package var state: State
    /// Why commits wait, if they do.
    package var waiting: String?
    package var vdl: UInt64
    package var end: UInt64
    package var epoch: UInt32
    package var groups: Int
    package var records: UInt64
    package var batches: UInt64
    /// Record bytes per copy.
    package var logBytes: UInt64
    /// Sealed bytes shipped per copy, headers included.
    package var shippedBytes: UInt64
    package var syncs: UInt64
    package var engineWrites: UInt64
    package var engineWriteBytes: UInt64
    package var fetches: UInt64
    package var fetchedBytes: UInt64
    package var ringWakes: UInt64
    package var evictedBytes: UInt64
    package var prefetchedBytes: UInt64
    /// Fetched because the engine said that it would read them.
    package var hintedBytes: UInt64
    /// The members of each protection group. Nil without a writer, and in a brief status.
    package var members: [GroupMembers]?
}

/// A protection group's effective membership, for status and the metadata.
package struct GroupMembers: Sendable, Codable, Hashable {
    package var group: UInt32
    /// The membership epoch.
    package var epoch: UInt32
    /// One set of six, or two while a node is being replaced, until that is decided.
    package var sets: [[NodeID]]

    init(group: GroupID, _ membership: Membership) {
        self.group = group.value
        epoch = membership.epoch.value
        sets = membership.sets
    }
}

/// An attach or driver failure, worded for an operator.
package struct DriverError: Error, CustomStringConvertible, Sendable {
    package var description: String
    package init(_ description: String) { self.description = description }
}
