// SPDX-License-Identifier: Apache-2.0

internal import Glibc
package import LayerCore
package import LayerStore
package import NIOCore
internal import SegmentCore
internal import StorageNode
internal import StorageWire
internal import Synchronization
package import VolumeModel

/// Up to where a volume's history is known, and where each group's last part ends there.
package struct VolumeTail: Sendable {
    package var lsn: LSN
    package var ends: [GroupID: LSN]

    /// What a node has answered to `ServiceCall.tail`.
    init(_ node: NodeID, _ answer: ByteBuffer) throws {
        var answer = answer
        guard let tail = Floor(readingFrom: &answer) else { throw DriverError("\(node) answered no tail") }
        lsn = tail.lsn
        ends = Dictionary(tail.ends.map { ($0.group, $0.end) }, uniquingKeysWith: { max($0, $1) })
        ends[.namespace] = tail.previous
    }
}

/// Copying a volume as its storage nodes have it: for backups.
extension VolumeReader {
    /// What was known to be durable when this was called is at or below it.
    package func tail() throws -> VolumeTail {
        let nodes = transport.nodes
        // What is durable is on a write quorum, so one of these has it.
        let enough = nodes.count - Membership.writeQuorum + 1
        let found = transport.answers(
            from: nodes, enough: enough, beside: nodes.count, to: { .tail(volume: volume, node: $0) },
            read: VolumeTail.init)
        guard found.good.count >= enough, let newest = found.good.max(by: { $0.lsn < $1.lsn }) else {
            throw DriverError("too few storage nodes answer: \(found.failures.joined(separator: "; "))")
        }
        return newest
    }

    /// The same, once it has got to what somebody knows to be durable. Connections take a moment, and the storage nodes
    /// hear of that a moment after the writer.
    package func tail(reaching lsn: LSN) throws -> VolumeTail {
        var trouble = DriverError("they do not have it up to \(lsn) yet")
        for _ in 0..<100 {
            do {
                let found = try tail()
                if found.lsn >= lsn { return found }
            } catch { trouble = DriverError("\(error)") }
            usleep(50_000)
        }
        throw trouble
    }

    /// The volume's times around an LSN, from the first node that knows one at or after it; none if no node does.
    package func timeline(around lsn: LSN) -> [TimelinePoint] {
        func read(_ node: NodeID, _ answer: ByteBuffer) throws -> [TimelinePoint] {
            let timeline = try TimelinePoint.decode(answer)
            guard timeline.contains(where: { $0.lsn >= lsn }) else {
                throw DriverError("\(node) knows no time after \(lsn)")
            }
            return timeline
        }
        let found = transport.answers(
            from: transport.nodes, to: { .timeline(volume: volume, node: $0, around: lsn) }, read: read)
        return found.good.first ?? []
    }

    /// The oldest time that a node knows, microseconds since 1970.
    package func earliestTime() -> UInt64? { timeline(around: .zero).first?.microseconds }

    /// Up to where the log is known, at or after an LSN, and all of its times up to there.
    package func history(reaching lsn: LSN) throws -> (tail: VolumeTail, timeline: [TimelinePoint]) {
        let tail = try tail(reaching: lsn)
        for node in transport.nodes {
            // First: of a log that it has not got it does not know the times either.
            guard (try? transport.ends(of: volume, at: tail.lsn, from: [node])) != nil,
                let times = try? TimelinePoint.decode(transport.call(.timeline(volume: volume, node: node), node: node))
            else { continue }
            return (tail, times)
        }
        throw DriverError("no storage node that answers has the log up to \(tail.lsn)")
    }

    /// Begins to copy a group's layers from the first node that has got all up to `lsn`; what is not in layers yet is put there.
    ///
    /// Always in the same order, for nodes may have merged their layers differently: but one that hangs is waited for once.
    package func copy(_ group: GroupID, atLeast lsn: LSN) throws -> SegmentCopy {
        var failures: [String] = []
        let silent = self.silent.withLock { $0 }
        for node in transport.nodes.filter({ !silent.contains($0) }) + silent.sorted() {
            let asked = ContinuousClock.now
            do {
                var answer = try transport.call(
                    .layers(volume: volume, group: group, node: node, atLeast: lsn), node: node)
                guard let number: UInt64 = answer.readLittle(), Floor(readingFrom: &answer) != nil else {
                    throw DriverError("a malformed answer")
                }
                return SegmentCopy(
                    description: try SegmentDescription(decoding: &answer), node: node, number: number,
                    transport: transport)
            } catch {
                failures.append("\(node): \(error)")
                if ContinuousClock.now - asked >= PendingCall.limit { _ = self.silent.withLock { $0.insert(node) } }
            }
        }
        throw DriverError("no storage node gives the layers of \(group): \(failures.joined(separator: "; "))")
    }
}

/// The layers of a segment at one moment. The node keeps them for two minutes after the last question.
package struct SegmentCopy: Sendable {
    private static let pieceBytes: UInt32 = 1 << 20

    package let description: SegmentDescription
    package let node: NodeID
    fileprivate let number: UInt64
    fileprivate let transport: any StorageTransport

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
            try take(piece)
        }
    }
}
