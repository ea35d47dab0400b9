// SPDX-License-Identifier: Apache-2.0

import CBorealis
import Crypto
import Foundation
import Keyring
import LayerStore
import LogWire
import Logging
import NIOCore
import SegmentCore
import StorageNode
import Synchronization
import Testing
import Threads
import VolumeModel

/// A host with nodes a1 and a2 and no network. It cuts a layer for each part as soon as the part is durable.
struct HostFixture {
    static let volume = VolumeID(1)
    static let a1 = NodeID("a1")!
    static let a2 = NodeID("a2")!
    static let both = [a1, a2]
    private static let key = SymmetricKey(data: Data(repeating: 7, count: 32))

    let host: StorageHost
    let directory: String
    private let connection: UInt64
    /// The volume and group that the helpers operate on.
    var volume = Self.volume
    var group = GroupID(1)

    static func run(
        layerBytes: Int = 1, tailBytesMax: Int? = nil, deltasMax: Int? = nil, delayMillisecondsPerDelta: Int? = nil,
        journalFilesMax: Int? = nil, onLayerStep: LayerStore.StepHook? = nil, port: Int = 0,
        logger: Logger = Logger(label: "test"),
        _ body: (HostFixture) throws -> Void
    ) throws {
        let directory = FileManager.default.temporaryDirectory.path + "/fixture-\(UUID().uuidString)"
        defer { try? FileManager.default.removeItem(atPath: directory) }
        var configuration = StorageHostConfiguration(
            directory: directory, nodes: both,
            peers: PeerDirectory([PeerAddress(nodes: both, host: "127.0.0.1", port: 1)]), listenHost: "127.0.0.1",
            listenPort: port, security: .plain)
        configuration.journalFileBytes = 1 << 20
        configuration.layerBytes = layerBytes
        if let tailBytesMax { configuration.tailBytesMax = tailBytesMax }
        if let deltasMax { configuration.deltasMax = deltasMax }
        if let delayMillisecondsPerDelta { configuration.delayMillisecondsPerDelta = delayMillisecondsPerDelta }
        if let journalFilesMax { configuration.journalFilesMax = journalFilesMax }
        configuration.onLayerStep = onLayerStep
        let host = try StorageHost(configuration, keys: FixedVolumeKey(key), logger: logger)
        try host.start()
        defer { host.stop() }
        try body(HostFixture(host: host, directory: directory, connection: host.connect { _ in }))
    }

    /// Whether the current thread has this name. Used by hooks that block one of the host's threads.
    static func isOnThread(_ name: String) -> Bool {
        (try? String(contentsOfFile: "/proc/thread-self/comm", encoding: .utf8)) == "\(name)\n"
    }

    /// A fixture for another group on the same host.
    func about(group: UInt32) -> HostFixture {
        var other = self
        other.group = GroupID(group)
        return other
    }

    /// A fixture for another volume on the same host.
    func about(volume: UInt64) -> HostFixture {
        var other = self
        other.volume = VolumeID(volume)
        return other
    }

    func tell(_ node: NodeID, _ message: SegmentMessage, create: Bool = false) {
        let id = SegmentID(volume: volume, group: group, node: node)
        host.deliver(message, to: id, from: .driver(connection), payload: nil, create: create)
    }

    /// Gives a node's segment a tenure; makes the segment if there is none.
    /// - Parameter membership: the membership's epoch, and the tenure's revision
    func install(_ members: [NodeID], membership: UInt32 = 1, truncations: [Truncation] = [], on node: NodeID) {
        let tenure = Tenure(
            truncations: truncations, membership: Membership(epoch: MembershipEpoch(membership), sets: [members]),
            revision: membership)
        tell(node, .install(tenure), create: true)
    }

    /// Sends nodes the group's next part: eight bytes of a file. All before it is durable.
    /// - Parameters:
    ///   - previous: the end of the group's last part
    ///   - start: where it begins, if other groups' parts lie between
    ///   - participants: of group 0's part
    /// - Returns: where it ends
    @discardableResult
    func append(
        after previous: LSN, from start: LSN? = nil, vdl: LSN? = nil, membership: UInt32 = 1,
        participants: [GroupID] = [], to nodes: [NodeID]
    ) throws -> LSN {
        let part = part(after: previous, from: start, membership: membership, participants: participants, to: nodes)
        host.append([part], vdl: vdl ?? previous, connection: connection)
        return part.header.end
    }

    /// The part that `append` would send.
    func part(
        after previous: LSN, from start: LSN? = nil, membership: UInt32 = 1, participants: [GroupID] = [],
        to nodes: [NodeID]
    ) -> StorageHost.AppendedPart {
        let start = start ?? previous
        var encoder = RecordEncoder(reusing: ByteBuffer())
        let end = Self.write(&encoder, at: start)
        var header = BatchHeader(
            volume: volume, group: group, epoch: .none, membershipEpoch: MembershipEpoch(membership),
            start: start, end: end, previous: previous, participants: participants)
        let payload = PartSealer(group: group, dataKey: Self.key).seal(encoder.buffer, header)
        header.payloadBytes = UInt32(payload.readableBytes)
        header.payloadCRC = payload.checksum
        return .init(header: header, payload: payload, membership: header.membershipEpoch, nodes: nodes)
    }

    /// Appends several parts and then declares them all durable.
    func append(_ count: Int, after previous: LSN, membership: UInt32 = 1, to nodes: [NodeID]) throws -> LSN {
        var end = previous
        for _ in 0..<count { end = try append(after: end, membership: membership, to: nodes) }
        for node in nodes { tell(node, .vdl(end, epoch: .none)) }
        return end
    }

    private static func write(_ encoder: inout RecordEncoder, at position: LSN) -> LSN {
        [bx_range(at: 0, length: 8)].withUnsafeBufferPointer { ranges in
            withUnsafeBytes(of: position.value) { data in
                encoder.write(
                    file: FileID(1), offset: position.value, ranges: ranges, data: data, flags: 1, epoch: .none,
                    position: position)
            }
        }
    }

    /// Where a node has the group's layers.
    func layers(of node: NodeID) -> String { "\(directory)/\(node)/\(volume)/\(group)" }

    /// Flips a bit in the header of one of a node's layers.
    func damageLayer(of node: NodeID) throws {
        let directory = layers(of: node)
        let names = try FileManager.default.contentsOfDirectory(atPath: directory)
        let name = try #require(names.first { $0.hasPrefix("layer-") })
        let layer = URL(fileURLWithPath: "\(directory)/\(name)")
        var content = try Data(contentsOf: layer)
        content[20] ^= 1
        try content.write(to: layer)
    }

    func segment(of node: NodeID) -> NodeStatus.Segment? {
        host.status().first { $0.node == node }?.segments.first { $0.volume == "\(volume)" && $0.group == group.value }
    }

    /// Waits for the host's background work to satisfy a condition.
    func wait(until isSo: () throws -> Bool) throws {
        try until(state: { "\(host.status())" }, isSo)
    }
}

/// Blocks the creation of a segment, simulating a slow disk.
final class SlowSegment: Sendable {
    let isAwaited = Latch()
    let mayGoOn = Latch()
    /// How many times creation has started.
    let attempts = Atomic<Int>(0)
    private let list = Mutex<String?>(nil)
    /// The thread to block, or 0 for any. Other nodes' manifests are written while it is blocked.
    private let maker = Atomic<UInt>(0)

    /// Call from the creating thread if other threads are working on layers at the same time.
    func makeHere() { maker.store(pthread_self(), ordering: .relaxed) }

    /// Call before the segment is created.
    /// - Returns: the segment's directory
    @discardableResult
    func prepare(_ fixture: HostFixture, on node: NodeID) -> String {
        let directory = fixture.layers(of: node)
        list.withLock { $0 = "\(directory)/MANIFEST.tmp" }
        return directory
    }

    /// Blocks when the new segment's first manifest is written.
    var onStep: LayerStore.StepHook {
        { [self] step in
            let maker = maker.load(ordering: .relaxed)
            guard step == .manifestWritten, maker == 0 || maker == pthread_self(), let path = list.withLock({ $0 }),
                FileManager.default.fileExists(atPath: path)
            else { return }
            attempts.add(1, ordering: .relaxed)
            isAwaited.open()
            _ = mayGoOn.wait(.seconds(60))
        }
    }
}
