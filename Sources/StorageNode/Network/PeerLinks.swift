// SPDX-License-Identifier: Apache-2.0

internal import NIOCore
internal import SegmentCore
internal import StorageWire
internal import VolumeModel

/// Connections to the other storage processes, for gossip and for copying layers. Messages to a peer that is
/// unreachable, or does not keep up, are lost.
final class PeerLinks: Sendable {
    private let directory: PeerDirectory
    /// By index of the directory; nil for this process.
    private let clients: [StorageClient?]

    init(_ configuration: StorageHostConfiguration) throws {
        directory = configuration.peers
        clients = try directory.addresses.map { peer in
            guard Set(peer.nodes).isDisjoint(with: configuration.nodes) else { return nil }
            return try StorageClient(peer, role: .peer, security: configuration.security)
        }
    }

    /// How many other processes there are.
    var count: Int { clients.count { $0 != nil } }

    func start() { for client in clients { client?.start() } }

    func stop() { for client in clients { client?.close() } }

    private func client(of node: NodeID) -> StorageClient? { directory.index(of: node).flatMap { clients[$0] } }

    func send(_ message: SegmentMessage, to id: SegmentID, from: NodeID, payload: ByteBuffer?) {
        guard let client = client(of: id.node), client.isWritable else { return }
        client.send(.message(id.volume, id.group, to: id.node, from: from, create: false, message, payload: payload))
    }

    func askAll(_ call: ServiceCall) -> [PendingCall] { clients.compactMap { $0?.ask(call, onAnswer: {}) } }

    /// Asks a peer's process and waits.
    func call(_ call: ServiceCall, node: NodeID) throws -> ByteBuffer {
        guard let client = client(of: node) else { throw CallFailure("no process hosts \(node)") }
        return try client.call(call)
    }
}
