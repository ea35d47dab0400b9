// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import VolumeModel

/// The absence maps, which say what the local cache lacks; see `borealis_absent.h` for their rules.
extension Ring {
    /// A file of the cache that the caller has open.
    struct File {
        var id: FileID
        var inode: UInt64
        /// In bytes, as it was a moment ago.
        var size: UInt64

        /// The engine's account can make a file larger than the volume allows.
        init(id: FileID, inode: UInt64, size: UInt64) {
            self.id = id
            self.inode = inode
            self.size = min(size, UInt64(BX_FILE_MAX))
        }
    }

    /// Enough for 2 TiB of files in which no two neighbouring chunks lack the same blocks.
    private static let copiedRunsMax = 16 << 20

    // MARK: Any thread

    /// The absent blocks of the chunk that holds `offset`; none if the file has been removed.
    func absentBlocks(of file: File, at offset: UInt64) -> UInt16 {
        findMask(of: file, at: offset).map { bx_load_mask($0) } ?? 0
    }

    /// Call under the chunk's range lock, after storing the blocks.
    func markPresent(_ blocks: UInt16, of file: File, at offset: UInt64) {
        if let mask = findMask(of: file, at: offset) { bx_store_mask(mask, bx_load_mask(mask) & ~blocks) }
    }

    private func findMask(of file: File, at offset: UInt64) -> UnsafeMutablePointer<UInt16>? {
        guard let slot = slot(inode: file.inode) else { return nil }
        let mask = bx_find_mask(maps, files + slot, offset)
        // Checked last, because the slot may have changed hands.
        return bx_load64(&files[slot].id) == file.id.value ? mask : nil
    }

    // MARK: The attaching thread, and then the keeper

    /// Tells the shim which volume file a local inode is, and what it lacks. Before the engine starts only.
    /// - Parameter doubts: byte ranges whose blocks are absent too
    /// - Throws: if memory runs out or the file table is full
    func enter(_ file: File, lacking absent: AbsentBlocks, doubts: [Range<UInt64>] = []) throws(DriverError) {
        guard mapSpace.maps[file.id] == nil else { throw DriverError("the cache has two copies of a file") }
        let slot = try enter(inode: file.inode, file: file.id)
        guard !absent.isEmpty || !doubts.isEmpty else { return }
        try extendMap(of: file, in: slot)
        // A new map is a single section.
        guard let section = mapSpace.maps[file.id]?.sections.first else { return }
        var rest = masks(of: section).prefix(file.chunks)
        for (mask, chunks) in absent.masks {
            rest.prefix(chunks).update(repeating: mask)
            rest = rest.dropFirst(chunks)
        }
        for doubt in doubts { _ = markAbsent(doubt, of: file) }
    }

    /// Unlike `findMask`, this relies on nothing that the engine's account can forge.
    private func masks(of section: Range<Int>) -> UnsafeMutableBufferPointer<UInt16> {
        let first = UnsafeMutableRawPointer(maps.sections + section.lowerBound + 1).assumingMemoryBound(to: UInt16.self)
        return UnsafeMutableBufferPointer(start: first, count: MapSpace.chunks(in: section))
    }

    /// Marks the blocks of byte ranges absent, after which their space may be freed. Call under their range locks.
    /// - Parameter file: with its size as of those locks
    /// - Returns: false if they must stay, because the file is read through a mapping or is being removed
    /// - Throws: if memory runs out
    func evict(_ ranges: RangeSet<UInt64>, from file: File) throws(DriverError) -> Bool {
        guard let slot = slot(inode: file.inode) else { return false }
        // Mark the eviction, then check the flag. The shim does the reverse: it sets the flag, then checks the mark.
        _ = bx_add32(&files[slot].evictions, 1)
        defer { _ = bx_add32(&files[slot].evictions, 1) }
        guard bx_load32(&files[slot].flags) & UInt32(BX_FILE_PINNED) == 0, bx_load64(&files[slot].id) == file.id.value
        else { return false }
        try extendMap(of: file, in: slot)
        bx_or32(&files[slot].flags, UInt32(BX_FILE_EVICTED))
        return ranges.ranges.allSatisfy { markAbsent($0, of: file) }
    }

    /// False if the map is too short, which takes a forged chain.
    private func markAbsent(_ range: Range<UInt64>, of file: File) -> Bool {
        var (at, end) = (range.lowerBound, min(range.upperBound, file.size))
        while at < end {
            guard let mask = findMask(of: file, at: at) else { return false }
            bx_store_mask(mask, bx_load_mask(mask) | bx_mask_of(at, end))
            at = bx_chunk_start(at) + UInt64(BX_FETCH_BYTES)
        }
        return true
    }

    /// Makes the map cover the whole file. The added blocks are present.
    private func extendMap(of file: File, in slot: Int) throws(DriverError) {
        guard let section = mapSpace.section(extending: file.id, to: file.chunks) else {
            throw DriverError(
                "the files are too large for the ring, which takes 16 MiB of /dev/shm per TiB, up to 256 TiB")
        }
        guard !section.isEmpty else { return }
        try makeRoom(forPlacesBelow: section.upperBound)
        let header = maps.sections + section.lowerBound
        header.update(repeating: bx_section(), count: section.count)
        header.pointee.chunks = UInt32(MapSpace.chunks(in: section))
        if let last = mapSpace.maps[file.id]?.sections.last {
            bx_store32(&maps.sections[last.lowerBound].next, UInt32(section.lowerBound))
        } else {
            bx_store32(&files[slot].map, UInt32(section.lowerBound))
        }
        mapSpace.add(section, to: file.id, inode: file.inode)
    }

    /// Frees the maps of removed files.
    func reclaimMaps() {
        mapSpace.reclaim(
            isRemoved: { id, inode in file(inode: inode) != id },
            heldLocks: { Set((0..<Int(BX_LOCKS)).filter { bx_load32(locks + $0) != 0 }) })
    }

    /// What each incomplete file lacks, once the engine has exited. O(chunks).
    /// - Returns: nil if the ring is lost, or the copy would take too much memory
    func copyMaps() -> [UInt64: AbsentBlocks]? {
        var copies: [UInt64: AbsentBlocks] = [:]
        var runs = 0
        for (id, map) in mapSpace.maps where file(inode: map.inode) == id {
            var absent = AbsentBlocks()
            for section in map.sections {
                var rest = masks(of: section)[...]
                while let mask = rest.first {
                    runs += 1
                    guard runs <= Self.copiedRunsMax else { return nil }
                    let chunks = 1 + rest.dropFirst().prefix { $0 == mask }.count
                    absent.append(mask, chunks: chunks)
                    rest = rest.dropFirst(chunks)
                }
            }
            if !absent.isEmpty { copies[id.value] = absent }
        }
        return isLost ? nil : copies
    }
}

extension Ring.File {
    fileprivate var chunks: Int { Int((size + UInt64(BX_FETCH_BYTES) - 1) / UInt64(BX_FETCH_BYTES)) }
}
