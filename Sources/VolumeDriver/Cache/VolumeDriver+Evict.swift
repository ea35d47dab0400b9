// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Files
internal import Glibc
internal import Locks
internal import Logging
internal import Threads
internal import VolumeModel

/// Keeping the local cache within its budget.
///
/// A sweep marks the least used extents absent (`ClockSweep`), and then punches them out of their files. A writer can
/// evict any block once its log is durable, a mount only those that the volume also has (`Counterparts`).
extension VolumeDriver {
    /// Chunks that are locked at once: one wait for durability serves them all.
    private static let chunksAtOnce = 64
    /// Extents that the hand passes between two checks of whether the keeper is stopping.
    private static let extentsAtOnce = 1024
    /// Bounds of the wait for durability. The engine may be waiting for the locked chunks meanwhile.
    private static let patienceRange = Duration.milliseconds(100)...Duration.seconds(3)
    /// The log file that the engine is writing, and the next, which it may have created ahead.
    private static let currentLogFiles = 2
    /// `FNM_EXTMATCH`, a GNU extension that Swift does not import.
    private static let extendedMatch: Int32 = 1 << 5

    /// What the keeper remembers from round to round.
    struct Eviction {
        var budget: CacheBudget
        var hand = ClockSweep.Place(file: .none, offset: 0)
        /// How long to wait for durability: twice as long as the last wait, so that a slow disk does not stop eviction.
        var patience = VolumeDriver.patienceRange.lowerBound
        var hasReportedDisk = false
    }

    /// Whether pages that only this mount has are filling the disk. Eviction cannot free them, but a new mount does.
    package var isOvergrown: Bool { configuration.replayed == nil && core.withLock { $0.isCacheOvergrown } }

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
        let counters = core.withLock { core in
            core.isCacheOvergrown = eviction.budget.isOvergrown(on: disk)
            return core.counters
        }
        let (admitted, now) = (counters.readBytes &+ ring.counters.writeBytes, bx_monotonic_ns())
        guard eviction.budget.needsMeasuring(admitted: admitted, on: disk, now: now) else { return true }
        var isComplete = true
        let files = cachedFiles(ring) { isComplete = false }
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
        var sweep = ClockSweep(freeing: used - CacheBudget.target(under: limit))
        let candidates = evictable(among: files, areAll: isComplete)
        while sweep.beginLap() {
            guard circle(candidates, &eviction, &sweep, ring) else { return false }
        }
        eviction.budget.swept(leaving: used - min(used, sweep.freed), limit: limit, now: bx_monotonic_ns())
        return true
    }

    /// - Parameters:
    ///   - files: sorted by id, which is the order of their creation
    ///   - areAll: false if some may be missing, and a hold with them
    private func evictable(among files: [CachedFile], areAll: Bool) -> [CachedFile] {
        func matching(_ patterns: [String]) -> [CachedFile] {
            files.filter { file in patterns.contains { fnmatch($0, file.path, Self.extendedMatch) == 0 } }
        }
        // A private ring serves a restore, during which nothing is archived.
        let holds = core.withLock { $0.isRingPrivate } ? [] : configuration.logHolds
        let isHeld = areAll ? !matching(holds).isEmpty : !holds.isEmpty
        // A hold also covers the logs' companions, such as PostgreSQL's `.partial` and `.history` files.
        let logs = matching(configuration.logs.map { isHeld ? $0 + "?(.*)" : $0 })
        let kept = Set(logs.suffix(isHeld ? .max : Self.currentLogFiles).map(\.id))
        let candidates = configuration.replayed.map { matching($0.paths) } ?? files
        return candidates.filter { $0.bytes > 0 && !kept.contains($0.id) }
    }

    /// Advances the hand until the sweep has freed enough or the hand has gone full circle.
    /// - Returns: false if storage is not ready or the keeper is stopping
    private func circle(_ files: [CachedFile], _ eviction: inout Eviction, _ sweep: inout ClockSweep, _ ring: Ring)
        -> Bool
    {
        let start = eviction.hand
        guard let first = files.firstIndex(where: { $0.id >= start.file }) ?? files.indices.first else { return true }
        // If the hand starts in the middle of a file, that file's beginning comes last.
        for file in files[first...] + files[..<(start.offset > 0 ? first + 1 : first)] {
            if eviction.hand.file != file.id { eviction.hand = ClockSweep.Place(file: file.id, offset: 0) }
            while eviction.hand.file == file.id {
                guard sweep.remaining > 0 else { return true }
                guard !keeper.isStopping, let bytes = try? evict(file, &eviction, &sweep, ring) else { return false }
                sweep.freed += bytes
                grantRoom(ring) { _ in bytes / 2 }
            }
        }
        return true
    }

    /// Punches some extents out of one file. The hand passes them even if that fails, so that extents which no node
    /// can serve do not hold up the others.
    /// - Returns: bytes freed
    /// - Throws: if the storage nodes do not answer in time
    private func evict(
        _ file: CachedFile, _ eviction: inout Eviction, _ sweep: inout ClockSweep, _ ring: Ring
    ) throws -> UInt64 {
        let nextFile = ClockSweep.Place(file: FileID(file.id.value &+ 1), offset: 0)
        let start = exchange(&eviction.hand, with: nextFile).offset
        let isMount = configuration.mode != .writer
        guard try !isMount || findCounterpart(of: file), let (fd, open) = openCached(file.path, file.id, ring)
        else { return 0 }
        defer { close(fd) }
        let chunkBytes = UInt64(BX_FETCH_BYTES)
        let count = min(Self.chunksAtOnce, Int(sweep.remaining / chunkBytes) + 1)
        let (chunks, next) = Self.storedChunks(fd, from: start, count: count) { extent in
            sweep.chooses(.init(file: file.id, offset: extent), wasUsed: ring.age(inode: open.inode, offset: extent))
        }
        if let next { eviction.hand = .init(file: file.id, offset: next) }
        var copies: [UInt64: VolumeCopy] = [:]
        for at in chunks where isMount && !keeper.isStopping {
            copies[at] = try volumeCopy(of: at, in: file.id, absent: ring.absentBlocks(of: open, at: at))
        }
        let freed = try ring.withFreeChunks(chunks, of: open) { locked -> UInt64 in
            guard !locked.isEmpty else { return 0 }
            // Writes need these locks too, so no later entry affects the chunks.
            try awaitDurable(ring.tail, in: ring, patience: &eviction.patience)
            guard let open = open.resized(fd), !mayBeSequence(open) else { return 0 }
            let spare = RangeSet(
                locked.flatMap { at in
                    guard isMount else { return [at..<at + chunkBytes] }
                    guard let copy = copies[at] else { return [] }
                    return blocks(of: fd, at: at, absent: ring.absentBlocks(of: open, at: at), matching: copy)
                })
            do throws(DriverError) {
                guard !spare.isEmpty, try ring.evict(spare, from: open) else { return 0 }
            } catch {
                logger.warning("cannot evict from the local cache", metadata: ["error": "\(error)"])
                eviction.hand = nextFile
                return 0
            }
            // Adjacent blocks are punched in one call, because each call blocks all writes to the file.
            return spare.ranges.reduce(0) { $0 + Self.punch($1, outOf: fd) }
        }
        core.withLock { $0.counters.evictedBytes += freed }
        return freed
    }

    /// Waits briefly, as a sync does, for everything before a position of the ring.
    private func awaitDurable(_ position: UInt64, in ring: Ring, patience: inout Duration) throws(DriverError) {
        let start = ContinuousClock.now
        while ring.durable < position, !keeper.isStopping, start.duration(to: .now) < patience {
            let seen = changes.value
            ring.want(position)
            ring.rouse()
            if ring.durable < position { changes.wait(seen: seen, milliseconds: 10) }
        }
        patience = min(max(start.duration(to: .now) * 2, Self.patienceRange.lowerBound), Self.patienceRange.upperBound)
        guard ring.durable >= position, isServing(ring) else { throw DriverError("the log is not durable yet") }
    }

    /// The offsets of about `count` chunks that take space on the disk, from the next extents that are chosen.
    /// `next` lies past those extents, or is nil at the end of the file.
    private static func storedChunks(
        _ fd: Int32, from start: UInt64, count: Int, isChosen: (_ extent: UInt64) -> Bool
    ) -> (chunks: [UInt64], next: UInt64?) {
        func nextStored(_ unit: UInt32, from start: UInt64) -> UInt64? {
            let data = bx_next_data(fd, Int64(start))
            return (0..<Int64(BX_FILE_MAX)).contains(data) ? UInt64(data - data % Int64(unit)) : nil
        }
        var (chunks, offset) = ([UInt64](), start)
        for _ in 0..<extentsAtOnce where chunks.count < count {
            guard var at = nextStored(BX_EXTENT_BYTES, from: offset) else { return (chunks, nil) }
            offset = at + UInt64(BX_EXTENT_BYTES)
            guard isChosen(at) else { continue }
            while let chunk = nextStored(BX_FETCH_BYTES, from: at), chunk < offset {
                chunks.append(chunk)
                at = chunk + UInt64(BX_FETCH_BYTES)
            }
        }
        return (chunks, offset)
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
