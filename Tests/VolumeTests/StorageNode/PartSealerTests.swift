// SPDX-License-Identifier: Apache-2.0

import Crypto
import Foundation
import Keyring
import NIOCore
import StorageNode
import Testing
import VolumeModel

/// Sealing records into payloads, and opening them again.
@Suite struct PartSealerTests {
    private let sealer = PartSealer(group: .namespace, dataKey: DataKey(size: .bits256))

    private func header(_ end: UInt64) -> BatchHeader {
        BatchHeader(
            volume: VolumeID(1), group: .namespace, epoch: VolumeEpoch(1), membershipEpoch: MembershipEpoch(1),
            start: LSN(1),
            end: LSN(end), previous: LSN(1))
    }

    private static func noise(_ count: Int) -> ByteBuffer {
        ByteBuffer(bytes: [0, 0, 0, 0] + (0..<count).map { _ in UInt8.random(in: 0...255) })
    }

    @Test(arguments: [0, 1, 255, 256, 257, 4095, 4096, 4097, 1 << 20])
    func `what is sealed opens to the same bytes`(_ count: Int) throws {
        for records in [ByteBuffer(repeating: 7, count: count), Self.noise(count)] {
            let payload = sealer.seal(records, header(2))
            #expect(sealer.open(payload, header(2)) == records)
            #expect(payload.readableBytes <= Sealer.saltBytes + records.readableBytes + Sealer.tagBytes)
        }
    }

    @Test func `repetitive records are compressed`() {
        let payload = sealer.seal(ByteBuffer(repeating: 32, count: 8192), header(2))
        #expect(payload.readableBytes < 128)
    }

    @Test func `a payload opens only if intact and with its own header`() {
        let payload = sealer.seal(ByteBuffer(repeating: 32, count: 8192), header(2))
        #expect(sealer.open(payload, header(3)) == nil)
        var damaged = payload
        damaged.setInteger(payload.getInteger(at: 9, as: UInt8.self)! ^ 1, at: 9)
        #expect(sealer.open(damaged, header(2)) == nil)
    }

    /// If a data directory is copied and both copies run, their writers use the same epoch and LSNs.
    @Test func `writers that use the same nonce have different keys`() {
        let dataKey = DataKey(size: .bits256)
        let sealers = (0..<2).map { _ in PartSealer(group: .namespace, dataKey: dataKey) }
        let records = ByteBuffer(repeating: 7, count: 100)
        let payloads = sealers.map { $0.seal(records, header(2)) }
        let texts = payloads.map { $0.getSlice(at: Sealer.saltBytes, length: 100)! }
        #expect(texts[0] != texts[1])
        for payload in payloads + payloads { #expect(sealers[0].open(payload, header(2)) == records) }
    }

    @Test func `a compressed and salted payload in the documented format opens`() throws {
        let text = "CAcGBQQDAgEC/9L/1r3oqb0yVYlYwbs9Va247/aJH5+U3i8kkpHvrditkziEnJjOmrUJ/Dh7facPjw=="
        let payload = ByteBuffer(bytes: try #require(Data(base64Encoded: text)))
        let sealer = PartSealer(group: .namespace, dataKey: DataKey(data: Data(repeating: 9, count: 32)))
        #expect(sealer.open(payload, header(2)) == ByteBuffer(repeating: 7, count: 4096))
    }

    @Test func `a payload of an older version, which has no salt, opens`() {
        let dataKey = DataKey(size: .bits256)
        let records = ByteBuffer(repeating: 7, count: 100)
        var context = ByteBuffer()
        // Volume, group, epoch, start, end.
        context.writeMultipleIntegers(UInt64(1), UInt32(0), UInt32(1), UInt64(1), UInt64(2), endianness: .little)
        var payload = ByteBuffer()
        Sealer(dataKey: dataKey, purpose: "log g0").seal(records, nonce: .init(1, 2), context: context, into: &payload)
        #expect(PartSealer(group: .namespace, dataKey: dataKey).open(payload, header(2)) == records)
    }
}
