// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import NIOCore
internal import NamespaceCore
internal import SegmentCore
package import StorageNode
internal import StorageWire
internal import Synchronization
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
    func ends(of volume: VolumeID, at lsn: LSN, from nodes: [NodeID]) throws -> [GroupID: LSN] {
        func tail(_ node: NodeID, _ answer: ByteBuffer) throws -> VolumeTail {
            let tail = try VolumeTail(node, answer)
            guard tail.lsn >= lsn else { throw DriverError("\(node) does not have the log up to \(lsn)") }
            return tail
        }
        let found = answers(from: nodes, to: { .tail(volume: volume, node: $0) }, read: tail)
        guard let tail = found.good.first else {
            throw DriverError("no responding storage node has the log up to \(lsn)")
        }
        return tail.ends
    }

    /// The namespace as of an LSN, from the first node that has it.
    func namespace(of volume: VolumeID, at lsn: LSN, complete: LSN, from nodes: [NodeID]) throws -> Namespace {
        let found = answers(
            from: nodes, to: { .namespace(volume: volume, node: $0, at: lsn, complete: complete) },
            read: { _, answer in try Namespace(decoding: answer) })
        guard let namespace = found.good.first else {
            throw DriverError("no node can supply the namespace at \(lsn): \(found.failures.joined(separator: "; "))")
        }
        return namespace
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

/// Calls the host's functions: an append returns when the batch is on the device.
final class LocalTransport: StorageTransport {
    private let host: StorageHost
    private let events: TransportEvents
    private let connection: UInt64

    init(_ host: StorageHost, _ events: TransportEvents) {
        self.host = host
        self.events = events
        connection = host.connect(events.reply)
    }

    var nodes: [NodeID] { host.nodes }

    func start() { events.connection(nodes, true) }

    func append(_ parts: [StorageHost.AppendedPart], vdl: LSN) { host.append(parts, vdl: vdl, connection: connection) }

    var isAnyLate: Bool { false }

    func catchUp(awaitedSince awaited: Int64?) {}

    /// Roughly how much is journaled per flush, so that other drivers can commit in between.
    private static let flushBytes = 1 << 20

    func send(_ commands: [SegmentCommand]) {
        guard !commands.isEmpty else { return }
        var bytes = 0
        for command in commands {
            host.take(
                command.message, to: command.id, from: .driver(connection), payload: command.payload,
                create: command.create)
            bytes += 1024 + (command.payload?.readableBytes ?? 0)
            guard bytes >= Self.flushBytes else { continue }
            host.settle()
            bytes = 0
        }
        host.settle()
    }

    func ask(_ question: ServiceCall, node: NodeID, onAnswer: @escaping @Sendable () -> Void) -> PendingCall {
        PendingCall(answered: Result { try host.answer(question) })
    }

    func isCongested(_ node: NodeID) -> Bool { false }

    func isRemote(_ node: NodeID) -> Bool { false }

    func close() { host.disconnect(connection) }
}

/// One connection per storage process. A batch is sent to each process once, for all its nodes.
///
/// A writer reads blocks over a second connection. On the first, a request would wait for the journal flush before it,
/// and an acknowledgement for the blocks before it.
final class RemoteTransport: StorageTransport {
    private struct Batch {
        var parts: [StorageHost.AppendedPart]
        var vdl: LSN
    }

    private let directory: PeerDirectory
    /// By index of the directory.
    private let clients: [StorageClient]
    /// Likewise; empty if nothing is appended.
    private let readClients: [StorageClient]
    private let late: Mutex<LateProcess<Batch>>

    init(_ peers: PeerDirectory, _ security: TransportSecurity, _ events: TransportEvents, commits: Bool) throws {
        directory = peers
        clients = try peers.addresses.enumerated().map { index, peer in
            try StorageClient(
                peer, role: .driver, security: security,
                onConnect: { events.connection(peers.nodes(at: index), $0) }, onReply: events.reply)
        }
        readClients = commits ? try peers.addresses.map { try StorageClient($0, role: .tool, security: security) } : []
        late = Mutex(LateProcess(of: clients.count))
    }

    var nodes: [NodeID] { directory.nodes }

    func start() { for client in clients + readClients { client.start() } }

    func append(_ parts: [StorageHost.AppendedPart], vdl: LSN) {
        let batch = Batch(parts: parts, vdl: vdl)
        let now = bx_monotonic_ns()
        let spared = late.withLock { late in
            canSpare(late.index, batch) && late.keepsWaiting(batch, now: now) ? late.index : nil
        }
        if spared == nil { catchUp(awaitedSince: nil) }
        for index in clients.indices where index != spared { send([batch], to: index) }
        if late.withLock({ $0.isFarBehind(now: now) }) { catchUp(awaitedSince: nil) }
    }

    /// Whether a batch can become durable just as fast without a process. Never true across machines: they use none of
    /// this machine's CPU, and a commit should wait only for the faster of two.
    private func canSpare(_ spared: Int, _ batch: Batch) -> Bool {
        guard !clients.contains(where: \.isRemote) else { return false }
        let nodes = directory.nodes(at: spared)
        return batch.parts.allSatisfy { part in
            part.nodes.count { !nodes.contains($0) } >= Membership.writeQuorum
        } && clients.indices.allSatisfy { $0 == spared || clients[$0].isWritable }
    }

    var isAnyLate: Bool { late.withLock { $0.isBehind } }

    func catchUp(awaitedSince awaited: Int64?) {
        let (index, batches) = late.withLock { late in
            let missed = (late.index, late.catchUp())
            if let awaited { late.commitsWait(since: awaited, now: bx_monotonic_ns()) }
            return missed
        }
        if !batches.isEmpty { send(batches, to: index) }
    }

    private func send(_ batches: [Batch], to index: Int) {
        let hosted = directory.nodes(at: index)
        clients[index].send { buffer in
            for batch in batches {
                for part in batch.parts {
                    let nodes = part.nodes.filter { hosted.contains($0) }
                    guard !nodes.isEmpty else { continue }
                    Frame.append(
                        nodes: nodes, part.header, vdl: batch.vdl, membership: part.membership, payload: part.payload
                    ).write(to: &buffer)
                }
            }
        }
    }

    private func client(of node: NodeID) -> StorageClient? { directory.index(of: node).map { clients[$0] } }

    func send(_ commands: [SegmentCommand]) {
        for (client, address) in zip(clients, directory.addresses) {
            let own = commands.filter { address.nodes.contains($0.id.node) }
            guard !own.isEmpty else { continue }
            client.send { buffer in
                for command in own {
                    let id = command.id
                    Frame.message(
                        id.volume, id.group, to: id.node, from: nil, create: command.create, command.message,
                        payload: command.payload
                    ).write(to: &buffer)
                }
            }
        }
    }

    func ask(_ question: ServiceCall, node: NodeID, onAnswer: @escaping @Sendable () -> Void) -> PendingCall {
        guard let index = directory.index(of: node) else {
            return PendingCall(answered: .failure(DriverError("no storage process hosts \(node)")))
        }
        if case .blocks = question, !readClients.isEmpty, readClients[index].isWritable {
            return readClients[index].ask(question, onAnswer: onAnswer)
        }
        return clients[index].ask(question, onAnswer: onAnswer)
    }

    func isCongested(_ node: NodeID) -> Bool { !(client(of: node)?.isWritable ?? false) }

    func isRemote(_ node: NodeID) -> Bool { client(of: node)?.isRemote ?? false }

    func close() { for client in clients + readClients { client.close() } }
}
