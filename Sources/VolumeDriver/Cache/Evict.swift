// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc
internal import Locks
internal import Logging
internal import StorageNode
internal import VolumeModel

/// Keeping the local cache within its budget.
///
/// A clock hand without reference bits sweeps the files and punches out each chunk that it passes. The engine's own
/// buffers keep the hot pages, so a premature eviction costs one fetch. A writer can evict any block once its log is
/// durable, a mount only those that the volume also has (`Counterparts`).
extension VolumeDriver {
    /// Chunks that are locked at once: one wait for durability serves them all.
    private static let chunksAtOnce = 64
    /// `FNM_EXTMATCH`, a GNU extension that Swift does not import.
    private static let extendedMatch: Int32 = 1 << 5

    /// What the keeper remembers from round to round.
    struct Eviction {
        var budget: CacheBudget
        var hand = (file: FileID.none, offset: UInt64(0))
        var hasReportedDisk = false
    }

    /// One round of the keeper.
    func keepWithinBudget(_ eviction: inout Eviction, _ ring: Ring) {
        let isDone = evictIfNeeded(&eviction, ring)
        // With nothing left to evict, always grant some room, so that an engine that only overwrites can run on a full
        // disk.
        grantRoom(ring) { disk in isDone ? max(disk.free / 4, 8 << 20) : 0 }
    }

    /// - Returns: false if a sweep has been interrupted
    private func evictIfNeeded(_ eviction: inout Eviction, _ ring: Ring) -> Bool {
        guard let disk = DiskSpace(at: root) else { return true }
        let counters = core.withLock { $0.counters }
        let (admitted, now) = (counters.readBytes &+ ring.counters.writeBytes, bx_monotonic_ns())
        guard eviction.budget.needsMeasuring(admitted: admitted, on: disk, now: now) else { return true }
        let files = cachedFiles(ring)
        let used = files.reduce(0) { $0 + $1.bytes }
        eviction.budget.measure(used: used, admitted: admitted, now: now)
        guard eviction.budget.needsSweep(used: used, on: disk, now: now) else { return true }

        let limit = eviction.budget.limit(used: used, on: disk)
        if limit != configuration.cacheBytesMax, !exchange(&eviction.hasReportedDisk, with: true) {
            logger.notice("the disk is nearly full: evicting from the local cache", metadata: ["path": "\(root)"])
        }
        let intakeMax = counters.intake + Int64(eviction.budget.ceiling(over: limit)) - Int64(used)
        core.withLock { $0.intakeMax.sweep = intakeMax }
        defer { core.withLock { $0.intakeMax.sweep = .max } }
        let excess = used - CacheBudget.target(under: limit)
        guard let freed = sweep(files.filter(isEvictable), from: &eviction.hand, for: excess, ring) else {
            return false
        }
        eviction.budget.swept(leaving: used - min(used, freed), limit: limit, now: bx_monotonic_ns())
        return true
    }

    private func isEvictable(_ file: CachedFile) -> Bool {
        func matches(_ patterns: [String]) -> Bool {
            patterns.contains { fnmatch($0, file.path, Self.extendedMatch) == 0 }
        }
        return file.bytes > 0 && !matches(configuration.unevicted) && configuration.replayed.map(matches) ?? true
    }

    /// Advances the hand until `wanted` bytes are freed or it has gone full circle.
    /// - Returns: bytes freed; nil if storage is not ready or the keeper is stopping
    private func sweep(
        _ files: [CachedFile], from hand: inout (file: FileID, offset: UInt64), for wanted: UInt64, _ ring: Ring
    ) -> UInt64? {
        guard let first = files.firstIndex(where: { $0.id >= hand.file }) ?? files.indices.first else { return 0 }
        var freed: UInt64 = 0
        // If the hand starts in the middle of a file, that file's beginning comes last.
        for file in files[first...] + files[..<(hand.offset > 0 ? first + 1 : first)] {
            if hand.file != file.id { hand = (file.id, 0) }
            repeat {
                guard freed < wanted else { return freed }
                guard !keeper.isStopping, let bytes = try? evict(file, at: &hand.offset, most: wanted - freed, ring)
                else {
                    return nil
                }
                freed += bytes
                grantRoom(ring) { _ in bytes / 2 }
            } while hand.offset > 0
        }
        return freed
    }

    /// Punches some chunks out of one file.
    /// - Parameter offset: moves past them, and to zero at the end of the file
    /// - Returns: bytes freed
    /// - Throws: if the storage nodes do not answer in time
    private func evict(_ file: CachedFile, at offset: inout UInt64, most: UInt64, _ ring: Ring) throws -> UInt64 {
        let start = exchange(&offset, with: 0)
        let isMount = configuration.mode != .writer
        guard try !isMount || findCounterpart(of: file), let (fd, inode, size) = openCached(file.path, file.id, ring)
        else {
            return 0
        }
        defer { close(fd) }
        // These holes are local zeros that the volume does not have. They must not turn into absent blocks.
        if isMount, !ring.hasHoles(inode: inode), hasHole(fd, 0, size) { return 0 }
        let chunkBytes = UInt64(BX_FETCH_BYTES)
        let chunks = Self.presentChunks(fd, from: start, count: min(Self.chunksAtOnce, Int(most / chunkBytes) + 1))
        guard let last = chunks.last else { return 0 }
        offset = last + chunkBytes
        let copies = isMount ? try volumeCopies(of: chunks, in: file.id) : [:]
        var freed: UInt64 = 0
        let isQuiet = withQuietChunks(chunks, inode: inode, after: \.tail, ring) { locked in
            let spare = locked.flatMap { at in
                isMount ? blocks(of: fd, at: at, matching: copies[at] ?? []) : [at..<at + chunkBytes]
            }
            guard !spare.isEmpty, ring.beginEviction(inode: inode) else { return }
            defer { ring.endEviction(inode: inode) }
            // Adjacent blocks are punched in one call, because each call blocks all readers of the file.
            for run in RangeSet(spare).ranges { freed += Self.punch(run, outOf: fd) }
        }
        guard isQuiet else { throw DriverError("the log is not durable yet") }
        core.withLock { $0.counters.evictedBytes += freed }
        return freed
    }

    /// The offsets of the next chunks that are at least partly present.
    private static func presentChunks(_ fd: Int32, from start: UInt64, count: Int) -> [UInt64] {
        let chunkBytes = UInt64(BX_FETCH_BYTES)
        var chunks: [UInt64] = []
        while chunks.count < count {
            let data = bx_next_data(fd, Int64(chunks.last.map { $0 + chunkBytes } ?? start))
            guard data >= 0 else { break }
            chunks.append(UInt64(data) / chunkBytes * chunkBytes)
        }
        return chunks
    }

    /// - Returns: bytes freed
    private static func punch(_ range: Range<UInt64>, outOf fd: Int32) -> UInt64 {
        var (before, after) = (stat(), stat())
        guard range.contains(UInt64(bitPattern: bx_next_data(fd, Int64(range.lowerBound)))), fstat(fd, &before) == 0,
            bx_punch_hole(fd, Int64(range.lowerBound), Int64(range.count)) == 0,
            fstat(fd, &after) == 0
        else { return 0 }
        return UInt64(max(0, before.st_blocks - after.st_blocks)) * 512
    }
}
