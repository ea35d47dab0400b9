// SPDX-License-Identifier: Apache-2.0

import Foundation
import Testing
import VolumeDriver

@Suite struct AbsentBlocksTests {
    @Test(
        arguments: [(0, []), (1, [1]), (8193, [3]), (131_072, [0xffff]), (262_145, [0xffff, 0xffff, 1])]
            as [(UInt64, [UInt16])])
    func `a new file lacks every block up to its end`(size: UInt64, masks: [UInt16]) {
        #expect(AbsentBlocks(allOf: size).masks.flatMap { repeatElement($0.mask, count: $0.chunks) } == masks)
    }

    @Test func `equal masks in a row take little room`() throws {
        var absent = AbsentBlocks()
        for _ in 0..<100_000 { absent.append(0) }
        #expect(absent.isEmpty)
        absent.append(5)
        #expect(!absent.isEmpty && absent.masks.map(\.chunks) == [65535, 34465, 1])
        let encoded = try JSONEncoder().encode(absent)
        #expect(encoded.count < 30)
        #expect(try JSONDecoder().decode(AbsentBlocks.self, from: encoded) == absent)
    }
}
