// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import NIOCore
internal import NamespaceCore
internal import SegmentCore
package import StorageNode
internal import StorageWire
internal import VolumeModel

/// Where a driver finds its storage nodes.
package enum StorageAccess: Sendable {
    /// In this process: no hop between driver and nodes.
    case inProcess(StorageHost)
    /// Behind sockets.
    case remote(PeerDirectory, TransportSecurity)
}

/// A message from a driver to one segment.
struct SegmentCommand: Sendable {
    var id: SegmentID
    var message: SegmentMessage
    /// The part's payload, if the message carries a part.
    var payload: ByteBuffer?
    /// Whether the node should create the segment if it is missing.
    var create = false
}

/// The one interface between a driver and its storage nodes, whichever process those are in.
///
/// Messages may be lost, and retries are up to the caller. Replies arrive on any thread.
protocol StorageTransport: Sendable {
    /// All nodes, reachable or not.
    var nodes: [NodeID] { get }
    /// Starts delivering events.
    func start()
    /// The commit path: sends each part of a batch to the nodes that it names. May block on layer writes, so do not
    /// call it while handling a reply.
    func append(_ parts: [StorageHost.AppendedPart], vdl: LSN)
    /// Whether batches are being withheld from a storage process: see `LateProcess`.
    var isAnyLate: Bool { get }
    /// Sends the withheld batches.
    /// - Parameter awaited: if commits are stalled on the other processes, since when, in monotonic nanoseconds
    func catchUp(awaitedSince awaited: Int64?)
    /// Sends messages in order, with few writes and flushes: the takeover of a large volume needs thousands of
    /// messages.
    func send(_ commands: [SegmentCommand])
    /// Starts a call. Not for the commit path.
    /// - Parameter onAnswer: called on any thread, unless the call has its answer when this returns
    func ask(_ question: ServiceCall, node: NodeID, onAnswer: @escaping @Sendable () -> Void) -> PendingCall
    /// Whether the node is disconnected or its connection is backed up.
    func isCongested(_ node: NodeID) -> Bool
    /// Whether the node is on another machine.
    func isRemote(_ node: NodeID) -> Bool
    func close()
}

/// What a transport tells its driver.
struct TransportEvents: Sendable {
    var reply: StorageHost.ReplySink
    var connection: @Sendable (_ nodes: [NodeID], _ isUp: Bool) -> Void
}

extension StorageTransport {
    /// Asks one node and waits.
    func call(_ question: ServiceCall, node: NodeID) throws -> ByteBuffer {
        try ask(question, node: node, onAnswer: {}).wait()
    }

    /// The SCL that each group's segments need to serve reads as of `lsn`. Groups without a part are omitted.
    ///
    /// Group 0 lists every group's parts. The groups' own SCLs would not do: a segment that missed a takeover counts
    /// annulled parts, and once all have learned of the takeover, none reaches that SCL until the group's next write.
    /// - Parameter nodes: asked in turn for the volume's history
    /// - Throws: if none of them has it up to `lsn`
    func ends(
        of volume: VolumeID, at lsn: LSN, from nodes: [NodeID], limit: Duration = PendingCall.limit
    ) throws -> [GroupID: LSN] {
        func tail(_ node: NodeID, _ answer: ByteBuffer) throws -> VolumeTail {
            let tail = try VolumeTail(node, answer)
            guard tail.lsn >= lsn else { throw DriverError("\(node) does not have the log up to \(lsn)") }
            return tail
        }
        let found = answers(from: nodes, limit: limit, to: { .tail(volume: volume, node: $0) }, read: tail)
        guard let tail = found.good.first else {
            throw DriverError("no responding storage node has the log up to \(lsn)")
        }
        return tail.ends
    }

    /// The namespace as of an LSN, from the first node that has it.
    func namespace(of volume: VolumeID, at lsn: LSN, complete: LSN, from nodes: [NodeID]) throws -> Namespace {
        let found = answers(
            from: nodes, to: { .namespace(volume: volume, node: $0, at: lsn, complete: complete) },
            read: { _, answer in try Namespace(decoding: answer).checkingLimits() })
        guard let namespace = found.good.first else {
            throw DriverError("no node can supply the namespace at \(lsn): \(found.failures.joined(separator: "; "))")
        }
        return namespace
    }
}

extension Namespace {
    /// - Throws: for a size or file id that no driver logs, and on which laying out a cache would overflow
    fileprivate func checkingLimits() throws(DriverError) -> Namespace {
        guard maximumFileID.value < .max, fileIDs.allSatisfy({ size(of: $0) ?? 0 <= UInt64(BX_FILE_MAX) }) else {
            throw DriverError("the namespace has an impossible file")
        }
        return self
    }
}

extension StorageAccess {
    /// - Parameter commits: whether batches will be appended
    func open(_ events: TransportEvents, commits: Bool = false) throws -> any StorageTransport {
        switch self {
        case .inProcess(let host): LocalTransport(host, events)
        case .remote(let peers, let security): try RemoteTransport(peers, security, events, commits: commits)
        }
    }
}
