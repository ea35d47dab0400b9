// SPDX-License-Identifier: Apache-2.0

import Crypto
import Keyring
import LayerCore
import LogWire
import NIOCore
import StorageNode
import Testing
import VolumeModel

/// The nodes of a host share one index, and their layers reach to different LSNs.
@Suite struct GroupTailTests {
    private let tail: GroupTail
    private let headers: [BatchHeader]

    /// Ten parts of ten bytes.
    init() {
        let sealer = PartSealer(group: .namespace, dataKey: DataKey(size: .bits256))
        let tail = GroupTail(volume: VolumeID(1), group: .namespace, sealer: sealer)
        headers = (0..<10).map { (number: UInt64) in
            let start = LSN(number * 10)
            var header = BatchHeader(
                volume: VolumeID(1), group: .namespace, epoch: VolumeEpoch(1), membershipEpoch: MembershipEpoch(1),
                start: start, end: LSN(start.value + 10), previous: start, payloadBytes: 0)
            let payload = sealer.seal(ByteBuffer(repeating: 1, count: 10), header)
            header.payloadBytes = UInt32(payload.readableBytes)
            header.payloadCRC = payload.checksum
            tail.add(header, payload)
            return header
        }
        self.tail = tail
    }

    private func after(_ floor: UInt64) -> [BatchHeader] { headers.filter { $0.end > LSN(floor) } }

    /// The index as seen by a node whose layers reach `floor` and whose parts reach `end`.
    private func index(from floor: UInt64, upTo end: UInt64 = 100) throws -> TailIndex {
        try tail.index { known in
            (LSN(floor), headers.filter { $0.end > max(known, LSN(floor)) && $0.end <= LSN(end) })
        }
    }

    private func ends(_ index: TailIndex, after floor: UInt64) -> [LSN] {
        index.batches(after: LSN(floor), through: LSN(100)).map { $0.0.end }
    }

    @Test func `a node with a higher floor leaves no gap for one with a lower`() throws {
        _ = try index(from: 20, upTo: 30)
        _ = try index(from: 60)
        let index = try index(from: 30)
        #expect(ends(index, after: 30) == after(30).map(\.end))
    }

    @Test(arguments: [(part: 1_000_000, weight: 1_000_000...1_000_000), (part: 100, weight: 100...2000)])
    func `a compressed payload is weighed by its uncompressed size`(part: Int, weight: ClosedRange<Int>) {
        let sealer = PartSealer(group: .namespace, dataKey: DataKey(size: .bits256))
        let tail = GroupTail(volume: VolumeID(1), group: .namespace, sealer: sealer)
        var header = headers[0]
        header.end = LSN(2_000_000)
        let payload = sealer.seal(ByteBuffer(repeating: 1, count: part), header)
        header.payloadBytes = UInt32(payload.readableBytes)
        tail.add(header, payload)
        #expect(weight.contains(tail.weight(of: header)))
    }

    /// Otherwise writes all over a large volume would seem to fill the memory, and be cut into tiny layers.
    @Test(arguments: [10_000, 1_000_000])
    func `a part is not weighed by the rest of its batch`(batch: UInt64) {
        let sealer = PartSealer(group: GroupID(7), dataKey: DataKey(size: .bits256))
        let tail = GroupTail(volume: VolumeID(1), group: GroupID(7), sealer: sealer)
        var header = headers[0]
        (header.group, header.end) = (GroupID(7), LSN(batch))
        let payload = sealer.seal(ByteBuffer(repeating: 1, count: 2000), header)
        header.payloadBytes = UInt32(payload.readableBytes)
        tail.add(header, payload)
        #expect(tail.weight(of: header) == 2000)
    }

    @Test func `an annulled part is removed from the index`() throws {
        _ = try index(from: 0)
        tail.discard(headers[9])
        #expect(ends(try index(from: 0, upTo: 90), after: 0) == headers.dropLast().map(\.end))
    }

    /// - Parameter isFreedLate: the memory of the dropped parts is freed after the node has read them again
    @Test(arguments: [false, true])
    func `a node that comes back with an old floor finds what was dropped`(isFreedLate: Bool) throws {
        _ = try index(from: 0)
        let payloads = headers.map { tail.payload($0)! }
        let free = tail.drop(upTo: LSN(50))
        #expect(headers.map { tail.payload($0) != nil } == headers.map { $0.end > LSN(50) })
        if !isFreedLate { free() }
        for (header, payload) in zip(headers, payloads) { tail.add(header, payload) }
        let index = try index(from: 20)
        if isFreedLate { free() }
        #expect(ends(index, after: 20) == after(20).map(\.end))
    }

    @Test func `a tail drops the parts that no node holds`() throws {
        _ = try index(from: 0)
        tail.keep(only: Set(headers.prefix(8)))
        #expect(headers.map { tail.payload($0) != nil } == headers.indices.map { $0 < 8 })
        #expect(ends(try index(from: 0, upTo: 80), after: 0) == headers.prefix(8).map(\.end))
    }

    @Test func `adding a part reports whether the tail was empty`() {
        let payload = tail.payload(headers[0])!
        #expect(!tail.add(headers[0], payload))
        tail.drop(upTo: LSN(100))()
        #expect(tail.add(headers[0], payload))
        #expect(!tail.add(headers[1], payload))
    }

    @Test func `concurrent readers with different floors see all their parts`() async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            for reader in 0..<200 {
                let floor = UInt64(reader % 7) * 10
                group.addTask {
                    let index = try index(from: floor)
                    #expect(ends(index, after: floor) == after(floor).map(\.end))
                }
            }
            try await group.waitForAll()
        }
    }
}
