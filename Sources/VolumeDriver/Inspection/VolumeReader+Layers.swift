// SPDX-License-Identifier: Apache-2.0

internal import Glibc
package import LayerCore
package import LayerStore
package import NIOCore
internal import SegmentCore
internal import StorageNode
internal import StorageWire
internal import Synchronization
internal import Threads
package import VolumeModel

/// The end of a volume's known history, and the end of each group's last part at that point.
package struct VolumeTail: Sendable {
    package var lsn: LSN
    package var ends: [GroupID: LSN]

    /// What a node has answered to `ServiceCall.tail`.
    init(_ node: NodeID, _ answer: ByteBuffer) throws {
        var answer = answer
        guard let tail = Floor(readingFrom: &answer) else { throw DriverError("\(node) sent a malformed log tail") }
        lsn = tail.lsn
        ends = Dictionary(tail.ends.map { ($0.group, $0.end) }, uniquingKeysWith: { max($0, $1) })
        ends[.namespace] = tail.previous
    }
}

/// Copying a volume as its storage nodes have it: for backups.
extension VolumeReader {
    /// A tail that covers everything known to be durable at the time of the call.
    package func tail() throws -> VolumeTail {
        let nodes = transport.nodes
        let enough = Membership.witnesses(among: nodes.count)
        let found = transport.answers(
            from: nodes, enough: enough, atOnce: nodes.count, to: { .tail(volume: volume, node: $0) },
            read: VolumeTail.init)
        guard found.good.count >= enough, let newest = found.good.max(by: { $0.lsn < $1.lsn }) else {
            let failures = found.failures.joined(separator: "; ")
            throw DriverError("too few storage nodes answer: \(failures) (see `borealis status`, and try again)")
        }
        return newest
    }

    /// A tail that reaches an LSN that the caller knows to be durable. Waits briefly for the nodes to learn of it.
    package func tail(reaching lsn: LSN) throws -> VolumeTail {
        try awaitingVDL {
            let found = try tail()
            guard found.lsn >= lsn else { throw DriverError("the storage nodes do not have the log up to \(lsn) yet") }
            return found
        }
    }

    /// Retries a request for 5 s. A group learns the VDL from its next part or heartbeat, which can be later than both
    /// the writer and group 0.
    private func awaitingVDL<Answer>(_ request: () throws -> Answer) throws -> Answer {
        let deadline = ContinuousClock.now + .seconds(5)
        while true {
            do { return try request() } catch  where ContinuousClock.now < deadline { usleep(50_000) }
        }
    }

    /// The timestamps around an LSN, from the first node that has one at or after it. Empty if no node does.
    package func timeline(around lsn: LSN) -> [TimelinePoint] {
        func read(_ node: NodeID, _ answer: ByteBuffer) throws -> [TimelinePoint] {
            let timeline = try TimelinePoint.decode(answer)
            guard timeline.contains(where: { $0.lsn >= lsn }) else {
                throw DriverError("\(node) has no timestamp after \(lsn)")
            }
            return timeline
        }
        let found = transport.answers(
            from: transport.nodes, to: { .timeline(volume: volume, node: $0, around: lsn) }, read: read)
        return found.good.first ?? []
    }

    /// The last timestamp before a durable LSN, if there is one.
    /// - Throws: if no node answers
    package func timestamp(before lsn: LSN) throws -> TimelinePoint? {
        let nodes = transport.nodes
        let found = transport.answers(
            from: nodes, enough: Membership.readQuorum, atOnce: Membership.readQuorum,
            to: { .timeline(volume: volume, node: $0, around: lsn) }, read: { try TimelinePoint.decode($1) })
        guard !found.good.isEmpty else { throw DriverError("no storage node answers") }
        return found.good.joined().filter { $0.lsn < lsn }.max { $0.lsn < $1.lsn }
    }

    /// The oldest time that a node knows, microseconds since 1970.
    package func earliestTime() -> UInt64? { timeline(around: .zero).first?.microseconds }

    /// The log's tail, at or after `lsn`, and all timestamps up to it.
    package func history(reaching lsn: LSN) throws -> (tail: VolumeTail, timeline: [TimelinePoint]) {
        let tail = try tail(reaching: lsn)
        for node in transport.nodes {
            // Check the node's log first: a node that is behind lacks the timestamps too.
            guard (try? transport.ends(of: volume, at: tail.lsn, from: [node])) != nil,
                let times = try? TimelinePoint.decode(transport.call(.timeline(volume: volume, node: node), node: node))
            else { continue }
            return (tail, times)
        }
        throw DriverError("no responding storage node has the log up to \(tail.lsn)")
    }

    /// Starts copying a group's layers from the first node that is complete up to `lsn`, which must be durable. The
    /// node cuts a layer if necessary.
    package func copy(_ group: GroupID, reaching lsn: LSN) throws -> SegmentCopy {
        try awaitingVDL { try beginCopy(of: group, reaching: lsn) }
    }

    /// Makes later copies prefer the other nodes. Returns false if they already did.
    @discardableResult
    package func avoid(_ node: NodeID) -> Bool { avoided.withLock { $0.insert(node).inserted } }

    /// Nodes are tried in a fixed order, because they may have merged their layers differently.
    private func beginCopy(of group: GroupID, reaching lsn: LSN) throws -> SegmentCopy {
        var failures: [String] = []
        let avoided = self.avoided.withLock { $0 }
        for node in transport.nodes.filter({ !avoided.contains($0) }) + avoided.sorted() {
            let asked = ContinuousClock.now
            do {
                var answer = try transport.call(
                    .layers(volume: volume, group: group, node: node, atLeast: lsn), node: node)
                guard let number: UInt64 = answer.readLittle(), Floor(readingFrom: &answer) != nil else {
                    throw DriverError("malformed response")
                }
                let description = try SegmentDescription(decoding: &answer)
                try description.checkWhole()
                return SegmentCopy(description: description, node: node, number: number, transport: transport)
            } catch {
                failures.append("\(node): \(error)")
                if ContinuousClock.now - asked >= PendingCall.limit { avoid(node) }
            }
        }
        throw DriverError("no storage node can supply the layers of \(group): \(failures.joined(separator: "; "))")
    }
}

/// A snapshot of a segment's layers. The node keeps them for two minutes after the last request.
package struct SegmentCopy: Sendable {
    private static let pieceBytes: UInt32 = 1 << 20
    /// Short, because a node with many copies drops the idlest.
    private static let renewalInterval = Duration.seconds(5)

    package let description: SegmentDescription
    package let node: NodeID
    fileprivate let number: UInt64
    fileprivate let transport: any StorageTransport

    /// Makes the node keep the layers while `body` runs, however long it goes without a request.
    package func holding<T>(_ body: () throws -> T) rethrows -> T {
        let renewal = Renewal("copy", every: Self.renewalInterval) {
            guard let layer = description.layers.first?.number else { return }
            _ = try? transport.call(.layerContent(copy: number, layer: layer, offset: 0, count: 0), node: node)
        }
        defer { renewal.end() }
        return try body()
    }

    /// The layer's plain stream, piece by piece.
    package func read(_ layer: UInt32, _ take: (ByteBuffer) throws -> Void) throws {
        guard let index = description.layers.firstIndex(where: { $0.number == layer }) else { return }
        let length = description.streamBytes[index]
        var offset: UInt64 = 0
        while offset < length {
            let piece = try transport.call(
                .layerContent(copy: number, layer: layer, offset: offset, count: Self.pieceBytes), node: node)
            guard piece.readableBytes > 0 else { throw DriverError("layer \(layer) of \(node) is too short") }
            offset += UInt64(piece.readableBytes)
            guard offset <= length else { throw DriverError("layer \(layer) of \(node) is too long") }
            try take(piece)
        }
    }
}
