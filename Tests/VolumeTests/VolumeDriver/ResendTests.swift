// SPDX-License-Identifier: Apache-2.0

import CBorealis
import Foundation
import LayerStore
import LogWire
import NIOCore
import SegmentCore
import StorageNode
import Testing
import Threads
import VolumeDriver
import VolumeModel

/// In the `compact` layout, the thread that flushed the journal delivers the nodes' replies to the driver. That is
/// often the thread that cuts layers.
@Suite struct ResendTests {
    /// The pump sends a batch of some 3 KB for each marker.
    private static let markerBytes = 3000

    /// layers: | two batches are too much, makes a layer ............................... |
    /// pump:                | sends a third one, waits for layers ...................... |
    /// a reply:                                       | a1 refuses a part | it is sent again
    @Test func `a resend does not wait for a layer to be cut`() throws {
        let (isBehind, mayGoOn, isSent) = (Latch(), Latch(), Latch())
        @Sendable func pause(_ step: StoreStep) {
            guard step == .layerCreated else { return }
            isBehind.open()
            _ = mayGoOn.wait(.seconds(60))
        }
        try VolumeCreationTests().withDriver(tailBytesMax: 4800, onLayerStep: pause) { driver, host in
            defer { mayGoOn.open() }
            #expect(try driver.createVolume())
            let attachment = try driver.attach { _ in }
            var ring = try EngineRing(mapping: attachment.ringPath)
            defer { ring.unmap() }
            func writeMarker() {
                ring.enter(Int(BX_OP_MARKER), body: [UInt8](repeating: 0, count: Self.markerBytes))
            }

            writeMarker()
            try until {
                let now = driver.status()
                return now.batches == 1 && now.vdl == now.end
            }
            writeMarker()
            try #require(isBehind.wait(.seconds(30)))
            writeMarker()
            try until { driver.status().batches == 3 }

            // Sent with a stale membership epoch on behalf of the driver, which has the first connection.
            Thread.detachNewThread {
                let payload = ByteBuffer(string: "late")
                let header = BatchHeader(
                    volume: VolumeID(1), group: .namespace, epoch: attachment.epoch,
                    membershipEpoch: MembershipEpoch(0), start: .zero, end: LSN(1), previous: .zero,
                    payloadBytes: UInt32(payload.readableBytes), payloadCRC: payload.checksum)
                host.deliver(
                    .append(header, vdl: .zero, membership: MembershipEpoch(0)),
                    to: SegmentID(volume: VolumeID(1), group: .namespace, node: NodeID("a1")!), from: .driver(1),
                    payload: payload, create: false)
                isSent.open()
            }
            #expect(isSent.wait(.seconds(10)))
        }
    }
}
