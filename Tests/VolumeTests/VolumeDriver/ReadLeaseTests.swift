// SPDX-License-Identifier: Apache-2.0

import Foundation
import StorageNode
import Testing
import VolumeDriver
import VolumeModel

@Suite struct ReadLeaseTests {
    @Test func `an LSN stays pinned for longer than its lease while the holder is blocked`() throws {
        let collecting = { (settings: inout StorageHostConfiguration) in settings.startsWithoutPins = true }
        try VolumeCreationTests().withDriver(configure: collecting) { driver, host in
            #expect(try driver.createVolume())
            let reader = try VolumeReader(volume: VolumeID(1), access: .inProcess(host))
            defer { reader.close() }
            let segment = SegmentID(volume: reader.volume, group: .namespace, node: reader.nodes[0])
            try reader.holding(LSN(40), leaseSeconds: 1) {
                // Until the first lease has run out.
                usleep(1_100_000)
                try until { host.readPoints(of: segment).pins == [LSN(40)] }
            }
            try until { host.readPoints(of: segment).pins.isEmpty }
        }
    }
}
