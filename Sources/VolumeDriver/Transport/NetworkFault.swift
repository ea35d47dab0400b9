// SPDX-License-Identifier: Apache-2.0

internal import SegmentCore
internal import StorageNode
internal import StorageWire
package import Synchronization
internal import VolumeModel

/// A switch that simulates a network partition between a driver and its storage nodes: messages are silently dropped in
/// both directions.
package final class NetworkFault: Sendable {
    package let isCut = Atomic(false)
    package init() {}
}

/// A transport that obeys a `NetworkFault`.
final class FaultyTransport: StorageTransport {
    private let fault: NetworkFault
    private let inner: any StorageTransport

    init(_ fault: NetworkFault, _ events: TransportEvents, open: (TransportEvents) throws -> any StorageTransport)
        rethrows
    {
        self.fault = fault
        inner = try open(
            TransportEvents(
                reply: { if !fault.isCut.load(ordering: .relaxed) { events.reply($0) } }, connection: events.connection)
        )
    }

    private var isCut: Bool { fault.isCut.load(ordering: .relaxed) }

    var nodes: [NodeID] { inner.nodes }

    func start() { inner.start() }

    func append(_ parts: [StorageHost.AppendedPart], vdl: LSN) {
        if !isCut { inner.append(parts, vdl: vdl) }
    }

    var isAnyLate: Bool { inner.isAnyLate }

    func catchUp(awaitedSince awaited: Int64?) {
        if !isCut { inner.catchUp(awaitedSince: awaited) }
    }

    func send(_ commands: [SegmentCommand]) {
        if !isCut { inner.send(commands) }
    }

    func ask(_ question: ServiceCall, node: NodeID, onAnswer: @escaping @Sendable () -> Void) -> PendingCall {
        guard !isCut else { return PendingCall(answered: .failure(DriverError("\(node) is cut off by a fault"))) }
        return inner.ask(question, node: node, onAnswer: onAnswer)
    }

    func isCongested(_ node: NodeID) -> Bool { isCut || inner.isCongested(node) }

    func isRemote(_ node: NodeID) -> Bool { inner.isRemote(node) }

    func close() { inner.close() }
}
