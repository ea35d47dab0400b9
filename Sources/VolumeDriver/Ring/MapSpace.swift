// SPDX-License-Identifier: Apache-2.0

package import VolumeModel

/// Which places of a ring's map area belong to which file's absence map. A pure value.
///
/// The engine's account can forge the chains in the ring, so the driver keeps this record of its own.
package struct MapSpace {
    /// A place is 8 bytes: a section's header, or four masks.
    private static let masksPerPlace = 4

    static func chunks(in section: Range<Int>) -> Int { (section.count - 1) * masksPerPlace }

    struct Map {
        var inode: UInt64
        /// In the order of the chain. Each begins with its header.
        var sections: [Range<Int>] = []

        var chunks: Int { sections.reduce(0) { $0 + MapSpace.chunks(in: $1) } }
    }

    private(set) var maps: [FileID: Map] = [:]
    private var free: RangeSet<Int>
    /// Sections of removed files, and the range locks whose holders may still be using them.
    private var retired: (sections: [Range<Int>], locks: Set<Int>) = ([], [])

    package init(places: Int) { free = RangeSet(1..<max(1, places)) }

    /// The lowest free section that makes the file's map cover `chunks`, and at least doubles it. Empty if the map is
    /// long enough, and nil if there is no room. It is taken only by `add`.
    package func section(extending file: FileID, to chunks: Int) -> Range<Int>? {
        let covered = maps[file]?.chunks ?? 0
        guard covered < chunks else { return 0..<0 }
        let count = 1 + (max(chunks - covered, covered) + Self.masksPerPlace - 1) / Self.masksPerPlace
        return free.ranges.first { $0.count >= count }?.prefix(count)
    }

    package mutating func add(_ section: Range<Int>, to file: FileID, inode: UInt64) {
        free.remove(contentsOf: section)
        maps[file, default: Map(inode: inode)].sections.append(section)
    }

    /// Frees the maps of removed files, in this call or a later one.
    ///
    /// A process may have found a mask just before the removal, and be about to change it. It holds a range lock until
    /// then. So a section is reused only once every lock that was held after the removal has been seen free.
    package mutating func reclaim(isRemoved: (FileID, _ inode: UInt64) -> Bool, heldLocks: () -> Set<Int>) {
        if retired.sections.isEmpty {
            for (file, map) in maps where isRemoved(file, map.inode) {
                retired.sections += map.sections
                maps[file] = nil
            }
            retired.locks = heldLocks()
        } else {
            retired.locks.formIntersection(heldLocks())
        }
        guard retired.locks.isEmpty else { return }
        for section in exchange(&retired.sections, with: []) { free.insert(contentsOf: section) }
    }
}
