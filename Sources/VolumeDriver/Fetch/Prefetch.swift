// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Files
internal import Glibc
internal import Locks
internal import Logging
internal import NamespaceCore
internal import VolumeModel

/// Which files are fetched ahead of need, and how much more may be.
///
/// After an attach with a cold cache, an engine fetches blocks one by one. Only the files that it touches are completed
/// in the background, most recently touched first, starting at the touched offset.
struct PrefetchPlan {
    /// Bytes that may still be fetched.
    private(set) var budget: UInt64 = 0
    /// Incomplete files, most recently touched last, each with the offset at which to resume.
    private var files: [(id: FileID, offset: UInt64, first: UInt64)] = []
    private var complete: Set<FileID> = []

    init(budget: UInt64 = 0) { self.budget = budget }

    mutating func touched(_ file: FileID, at offset: UInt64) {
        guard budget > 0, !complete.contains(file) else { return }
        guard let place = files.lastIndex(where: { $0.id == file }) else {
            files.append((file, offset, offset))
            return
        }
        if place < files.count - 1 { files.append(files.remove(at: place)) }
    }

    /// The file and offset to fetch next.
    var next: (id: FileID, offset: UInt64)? { budget > 0 ? files.last.map { ($0.id, $0.offset) } : nil }

    /// Records that the file is present from the offset that `next` returned up to `end`.
    ///
    /// - Parameters:
    ///   - end: nil at the end of the file, where prefetching wraps around to the part before the first touch
    mutating func fetched(_ file: FileID, upTo end: UInt64?, bytes: UInt64) {
        budget -= min(budget, bytes)
        guard let place = files.lastIndex(where: { $0.id == file }) else { return }
        let (_, offset, first) = files[place]
        let hasWrapped = offset < first
        if let end, !hasWrapped || end < first {
            files[place].offset = end
        } else if !hasWrapped, first > 0 {
            files[place].offset = 0
        } else {
            forget(file)
        }
    }

    /// The file is complete, or gone.
    mutating func forget(_ file: FileID) {
        files.removeAll { $0.id == file }
        complete.insert(file)
    }
}

extension VolumeDriver {
    /// Chunks that are locked and fetched at once.
    private static let prefetchChunks = 4
    /// Chunks that are searched for them before the keeper turns to its other work.
    private static let searchedChunks: UInt64 = 8192

    /// Bytes to prefetch after an attach. Half of a capped cache is left for on-demand fetches.
    var prefetchBudget: UInt64 {
        guard configuration.mode == .writer else { return 0 }
        return min(configuration.prefetchBytes, configuration.cacheBytesMax.map { $0 / 2 } ?? .max)
    }

    /// Prefetches a few chunks, unless the engine is waiting for a fetch.
    /// - Returns: false if there is nothing to do now
    func prefetchSome() -> Bool {
        let work = core.withLock { core -> (ring: Ring, file: FileID, offset: UInt64)? in
            guard core.phase == .attached, !core.isCacheOverrun, let ring = core.ring, let next = core.prefetch.next
            else { return nil }
            return (ring, next.id, next.offset)
        }
        guard let work, !work.ring.isFetchAwaited, core.withLock({ $0.hintsUnderWay == 0 }) else { return false }
        guard let (fd, file) = openCached(work.file, work.ring) else {
            core.withLock { $0.prefetch.forget(work.file) }
            return true
        }
        defer { close(fd) }
        let chunk = UInt64(BX_FETCH_BYTES)
        var wanted: [UInt64] = []
        var at = work.offset / chunk * chunk
        let end = min(file.size, at + Self.searchedChunks * chunk)
        while at < end, wanted.count < Self.prefetchChunks {
            if work.ring.absentBlocks(of: file, at: at) != 0 { wanted.append(at) }
            at += chunk
        }
        guard let bytes = fetchAhead(wanted, of: file, fd, work.ring) else { return false }
        core.withLock { [at] core in
            core.counters.prefetchedBytes += bytes
            core.prefetch.fetched(work.file, upTo: at < file.size ? at : nil, bytes: bytes)
        }
        return true
    }

    /// Fetches and stores the absent blocks of those chunks that the engine is not working on.
    /// - Returns: bytes stored; nil if the blocks cannot be fetched or stored
    func fetchAhead(_ chunks: [UInt64], of file: Ring.File, _ fd: Int32, _ ring: Ring) -> UInt64? {
        do {
            return try ring.withFreeChunks(chunks, of: file) { locked in
                guard let file = file.resized(fd) else { throw DriverError("the file's size is unknown") }
                return try locked.reduce(0) { try $0 + store(chunkAt: $1, of: file, fd, ring) }
            }
        } catch {
            logger.debug("prefetch failed", metadata: ["file": "\(file.id)", "error": "\(error)"])
            return nil
        }
    }

    private func store(chunkAt offset: UInt64, of file: Ring.File, _ fd: Int32, _ ring: Ring) throws -> UInt64 {
        let absent = ring.absentBlocks(of: file, at: offset)
        let end = min(offset + UInt64(BX_FETCH_BYTES), file.size)
        guard absent != 0, offset < end else { return 0 }
        let buffer = UnsafeMutableRawBufferPointer.allocate(byteCount: Int(end - offset), alignment: 16)
        defer { buffer.deallocate() }
        try read(file.id, offset: offset, into: buffer, retryNanoseconds: 0)
        try core.withLock { core throws(DriverError) in
            guard core.isServing(ring) else { throw DriverError("the engine's mount has ended") }
            core.storesUnderWay += 1
        }
        defer { core.withLock { $0.storesUnderWay -= 1 } }
        guard bx_store_blocks(pwrite, fd, absent, buffer.baseAddress, offset, end) else {
            throw DriverError("cannot store fetched blocks: \(Errno.text(errno))")
        }
        ring.markPresent(absent, of: file, at: offset)
        return min(end - offset, UInt64(absent.nonzeroBitCount) * UInt64(BX_BLOCK))
    }
}
