// SPDX-License-Identifier: Apache-2.0

import Testing
import VolumeDriver
import VolumeModel

@Suite struct MapSpaceTests {
    private let first = FileID(1)
    private let second = FileID(2)

    private func extend(_ file: FileID, to chunks: Int, in space: inout MapSpace) -> Range<Int>? {
        let section = space.section(extending: file, to: chunks)
        if let section, !section.isEmpty { space.add(section, to: file, inode: file.value + 100) }
        return section
    }

    @Test func `a map at least doubles when it grows, until the area is full`() {
        var space = MapSpace(places: 16)
        #expect(extend(first, to: 5, in: &space) == 1..<4)
        #expect(extend(first, to: 8, in: &space)?.isEmpty == true)
        #expect(extend(second, to: 1, in: &space) == 4..<6)
        #expect(extend(first, to: 9, in: &space) == 6..<9)
        #expect(extend(first, to: 41, in: &space) == nil)
        #expect(extend(first, to: 40, in: &space) == 9..<16)
    }

    @Test func `the map of a removed file is reused once each lock that was held has been free`() {
        var space = MapSpace(places: 4)
        #expect(extend(first, to: 8, in: &space) == 1..<4)
        space.reclaim(isRemoved: { _, _ in false }, heldLocks: { [] })
        #expect(extend(second, to: 8, in: &space) == nil)
        for held: Set<Int> in [[7, 8], [8, 9]] {
            space.reclaim(isRemoved: { $0 == first && $1 == 101 }, heldLocks: { held })
            #expect(extend(second, to: 8, in: &space) == nil)
        }
        space.reclaim(isRemoved: { _, _ in false }, heldLocks: { [7, 9] })
        #expect(extend(second, to: 8, in: &space) == 1..<4)
    }
}
