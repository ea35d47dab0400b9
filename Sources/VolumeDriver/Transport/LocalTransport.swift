// SPDX-License-Identifier: Apache-2.0

internal import NIOCore
internal import SegmentCore
internal import StorageNode
internal import StorageWire
internal import VolumeModel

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
