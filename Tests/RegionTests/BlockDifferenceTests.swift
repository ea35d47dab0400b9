// SPDX-License-Identifier: Apache-2.0

import Region
import Testing
import VolumeModel

@Suite struct BlockDifferenceTests {
    @Test func `every block in which a copy differs from the first is reported`() {
        func differences(_ digests: [UInt32]...) -> [String] {
            let copies = digests.enumerated().map { (node: NodeID("a\($0 + 1)")!, digests: $1) }
            return BlockDifference.among(copies).map { "\($0.offset): \($0.one) \($0.other)" }
        }
        #expect(differences() == [])
        #expect(differences([1, 2], [1, 2], [1, 2]) == [])
        #expect(differences([1, 2, 3], [1, 0, 3], [1, 2, 3], [9, 2, 9]) == ["1: a1 a2", "0: a1 a4", "2: a1 a4"])
    }
}
