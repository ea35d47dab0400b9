// SPDX-License-Identifier: Apache-2.0

package import LogWire
internal import NIOCore
package import NamespaceCore
package import StorageNode
internal import StorageWire
internal import Synchronization
internal import Threads
package import VolumeModel

/// Looks at a volume through its storage nodes, without claiming it: for tools.
package final class VolumeReader: Sendable {
    package let volume: VolumeID
    let transport: any StorageTransport
    /// Nodes that timed out or failed to supply a layer. They are asked last for layers.
    let avoided = Mutex<Set<NodeID>>([])

    /// How long connections to other processes may take.
    private static let connectionLimit: Duration = .seconds(1)

    /// Returns once all nodes are connected or `connectionLimit` has passed.
    package init(volume: VolumeID, access: StorageAccess) throws {
        self.volume = volume
        let news = EventCount()
        transport = try access.open(TransportEvents(reply: { _ in }, connection: { _, _ in news.signal() }))
        transport.start()
        let end = ContinuousClock.now + Self.connectionLimit
        while true {
            let seen = news.value
            let rest = ContinuousClock.now.duration(to: end)
            guard rest > .zero, transport.nodes.contains(where: { transport.isCongested($0) }) else { return }
            news.wait(seen: seen, milliseconds: Int32(rest / .milliseconds(1)) + 1)
        }
    }

    package func close() { transport.close() }

    /// All nodes, reachable or not.
    package var nodes: [NodeID] { transport.nodes }

    /// Keeps an LSN readable while `body` runs.
    /// - Parameter leaseSeconds: for how long it stays so if this process is killed
    package func holding<T>(_ lsn: LSN, leaseSeconds: UInt32? = nil, _ body: () throws -> T) rethrows -> T {
        let lease = ReadLease(lsn, from: self, seconds: leaseSeconds ?? ReadLease.seconds)
        defer { lease.release() }
        return try body()
    }

    /// Takes or renews a lease on an LSN. Zero seconds releases it.
    /// - Parameter chosen: the nodes to ask; nil for all
    /// - Returns: the nodes that accepted it, and why the others did not
    func pin(
        _ lsn: LSN, holder: UInt64, seconds: UInt32, on chosen: [NodeID]? = nil
    ) -> (good: [NodeID], failures: [String]) {
        transport.answers(
            fromAll: chosen ?? nodes, to: { .pin(volume: volume, node: $0, holder: holder, at: lsn, seconds: seconds) },
            read: { node, _ in node })
    }

    /// The status of each node that answers, and the nodes that do not.
    package func survey() -> (nodes: [NodeStatus], silent: [NodeID]) {
        func status(_ node: NodeID, _ answer: ByteBuffer) throws -> NodeStatus? {
            try StorageInventory(decoding: answer).nodes.first { $0.node == node }
        }
        let found = transport.answers(fromAll: nodes, to: { _ in .inventory() }, read: status).good
            .compactMap { $0 }.sorted { $0.node < $1.node }
        return (found, transport.nodes.filter { node in !found.contains { $0.node == node } })
    }

    /// The volume's segments among a survey's nodes.
    package func segments(of nodes: [NodeStatus]) -> [(node: NodeID, segment: NodeStatus.Segment)] {
        nodes.copies.filter { $0.segment.volume == volume.description }
    }

    /// For each group, the SCL that a node needs to serve reads as of `lsn`.
    /// - Parameter limit: the timeout for the last node asked
    package func ends(at lsn: LSN, limit: Duration = PendingCall.limit) throws -> [GroupID: LSN] {
        try transport.ends(of: volume, at: lsn, from: transport.nodes, limit: limit)
    }

    /// The namespace as of an LSN, from the first node that has it.
    package func namespace(at lsn: LSN, from nodes: [NodeID], complete: LSN) throws -> Namespace {
        try transport.namespace(of: volume, at: lsn, complete: complete, from: nodes)
    }

    /// CRC32C of each block as one node has it; 0 for an all-zero block.
    package func digests(
        group: GroupID, node: NodeID, file: FileID, first: UInt64, count: Int, at lsn: LSN, complete: LSN
    ) throws -> [UInt32] {
        var body = try transport.call(
            .digests(
                volume: volume, group: group, node: node, file: file, first: first, count: UInt32(count), at: lsn,
                complete: complete), node: node)
        var digests: [UInt32] = []
        while let value: UInt32 = body.readLittle() { digests.append(value) }
        guard digests.count == count else { throw DriverError("\(node) returned \(digests.count) of \(count) blocks") }
        return digests
    }

    /// Makes a node authenticate all of a group's layers on its disk.
    ///
    /// - Parameter progress: called with the bytes read so far; return false to stop
    /// - Returns: the number of damaged layers, which the node replaces from a peer
    package func scrub(group: GroupID, node: NodeID, progress: (UInt64) -> Bool) throws -> Int {
        var bytes: UInt64 = 0
        var at: (layer: UInt32, chunk: UInt32) = (0, 0)
        while true {
            var body = try transport.call(
                .scrub(volume: volume, group: group, node: node, layer: at.layer, chunk: at.chunk), node: node)
            guard
                let (read, damaged, hasMore, layer, chunk) = body.readMultipleIntegers(
                    endianness: .little, as: (UInt64, UInt32, UInt8, UInt32, UInt32).self)
            else { throw DriverError("\(node) answered a scrub with too few bytes") }
            bytes += read
            // After finding damage, the node recopies the segment, so there is no point in reading on.
            if damaged > 0 || hasMore == 0 || !progress(bytes) { return Int(damaged) }
            at = (layer, chunk)
        }
    }

    /// Counts the intact and the missing parts among those that a node keeps in its journal because no layer has them.
    package func audit(node: NodeID) throws -> (sound: Int, missing: Int) {
        var body = try transport.call(.audit(volume: volume, node: node), node: node)
        guard let (sound, missing) = body.readMultipleIntegers(endianness: .little, as: (UInt32, UInt32).self) else {
            throw DriverError("\(node) answered an audit with too few bytes")
        }
        return (Int(sound), Int(missing))
    }

    /// Records that a node has not put into layers yet, from an LSN on; at most as many as one answer holds.
    package func log(group: GroupID, node: NodeID, after lsn: LSN) throws -> (records: [Record], end: LSN) {
        var body = try transport.call(
            .log(volume: volume, group: group, node: node, after: lsn, limit: 4096), node: node)
        var records: [Record] = []
        var end = lsn
        while let (_, batchEnd, _, length) = body.readMultipleIntegers(
            endianness: .little, as: (UInt64, UInt64, UInt32, UInt32).self)
        {
            guard let plain = body.readSlice(length: Int(length)) else { break }
            var decoder = RecordDecoder(plain)
            while let record = try decoder.next() { records.append(record) }
            end = LSN(batchEnd)
        }
        return (records, end)
    }
}

extension Namespace {
    /// The content of a file as runs of blocks, each of one group.
    package func runs(of id: FileID, chunkBytes: UInt64) -> [(group: GroupID, first: UInt64, count: Int)] {
        guard let file = file(id), file.size > 0 else { return [] }
        let blockBytes = UInt64(BlockAnswer.blockBytes)
        var runs: [(group: GroupID, first: UInt64, count: Int)] = []
        var at: UInt64 = 0
        while at < file.size {
            let chunk = at / chunkBytes
            let end = min(file.size, (chunk + 1) * chunkBytes)
            let owner = group(of: id, chunk: chunk) ?? .namespace
            runs.append((owner, at / blockBytes, Int((end - at + blockBytes - 1) / blockBytes)))
            at = end
        }
        return runs
    }
}
