// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import NIOCore
internal import StorageNode
internal import StorageWire
internal import Synchronization
internal import VolumeModel

/// One connection per storage process. A batch is sent to each process once, for all its nodes.
///
/// A writer reads blocks over a second connection. On the first, a request would wait for the journal flush before it,
/// and an acknowledgement for the blocks before it. Its probes of the nodes go there too, or slow disks would look like
/// a partition and cause a failover.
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
        let isRead =
            switch question {
            case .blocks: true
            // A node that commits cannot get to must not count as reached.
            case .pin: clients[index].isConnected
            default: false
            }
        let useReads = isRead && !readClients.isEmpty && readClients[index].isWritable
        return (useReads ? readClients : clients)[index].ask(question, onAnswer: onAnswer)
    }

    func isCongested(_ node: NodeID) -> Bool { !(client(of: node)?.isWritable ?? false) }

    func isRemote(_ node: NodeID) -> Bool { client(of: node)?.isRemote ?? false }

    func close() { for client in clients + readClients { client.close() } }
}
