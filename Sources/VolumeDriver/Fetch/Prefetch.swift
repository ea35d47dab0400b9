// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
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

    /// Bytes to prefetch after an attach. Half of a capped cache is left for on-demand fetches.
    var prefetchBudget: UInt64 {
        guard configuration.mode == .writer else { return 0 }
        return min(configuration.prefetchBytes, configuration.cacheBytesMax.map { $0 / 2 } ?? .max)
    }

    /// Prefetches a few chunks, unless the engine is waiting for a fetch.
    /// - Returns: false if there is nothing to do now
    func prefetchSome() -> Bool {
        let work = core.withLock { core -> (ring: Ring, file: FileID, offset: UInt64)? in
            guard core.phase == .attached, let ring = core.ring, let next = core.prefetch.next else { return nil }
            return (ring, next.id, next.offset)
        }
        guard let work, !work.ring.isFetchAwaited, core.withLock({ $0.hintsUnderWay == 0 }) else { return false }
        guard let path = path(of: work.file, work.ring),
            let (fd, inode, size) = openCached(path, work.file, work.ring)
        else {
            core.withLock { $0.prefetch.forget(work.file) }
            return true
        }
        defer { close(fd) }
        let chunk = UInt64(BX_FETCH_BYTES)
        var wanted: [UInt64] = []
        var at = work.offset / chunk * chunk
        while at < size, wanted.count < Self.prefetchChunks {
            if hasHole(fd, at, min(at + chunk, size)) { wanted.append(at) }
            at += chunk
        }
        var bytes: UInt64 = 0
        var isWell = true
        let isQuiet = withQuietChunks(wanted, inode: inode, after: \.barrier, work.ring) { locked in
            for offset in locked where isWell {
                if let filled = fill(fd, work.file, offset, work.ring) { bytes += filled } else { isWell = false }
            }
        }
        isWell = isWell && isQuiet
        let end = at < size ? at : nil
        core.withLock { core in
            core.counters.prefetchedBytes += bytes
            if isWell { core.prefetch.fetched(work.file, upTo: end, bytes: bytes) }
        }
        return isWell
    }

    /// Also true if the disk fails to say.
    func hasHole(_ fd: Int32, _ from: UInt64, _ to: UInt64) -> Bool {
        let hole = bx_next_hole(fd, Int64(from))
        return hole < 0 ? errno != ENXIO : UInt64(hole) < to
    }

    /// The next hole in [from, to). Nil if there is none, or if the disk fails to say where it starts and ends.
    private func nextHole(_ fd: Int32, _ from: UInt64, _ to: UInt64) -> Range<UInt64>? {
        let hole = bx_next_hole(fd, Int64(from))
        guard hole >= 0, UInt64(hole) < to else { return nil }
        let data = bx_next_data(fd, hole)
        guard data >= 0 || errno == ENXIO else { return nil }
        return UInt64(hole)..<(data < 0 ? to : min(UInt64(data), to))
    }

    /// The file system's granularity for holes.
    private static let holeBytes = 4096

    /// Fills the holes of a chunk whose lock is held.
    /// - Returns: bytes filled; nil if the blocks cannot be fetched or stored
    func fill(_ fd: Int32, _ file: FileID, _ offset: UInt64, _ ring: Ring) -> UInt64? {
        var info = stat()
        guard fstat(fd, &info) == 0 else { return nil }
        let limit = min(offset + UInt64(BX_FETCH_BYTES), UInt64(info.st_size))
        guard offset < limit, hasHole(fd, offset, limit) else { return 0 }
        let buffer = UnsafeMutableRawBufferPointer.allocate(byteCount: Int(limit - offset), alignment: 16)
        defer { buffer.deallocate() }
        do { try read(file, offset: offset, into: buffer, patience: 0) } catch {
            logger.debug("prefetch failed", metadata: ["file": "\(file)", "error": "\(error)"])
            return nil
        }
        // The cache may have been rebuilt in the meantime.
        guard core.withLock({ $0.phase == .attached && $0.ring === ring }) else { return nil }
        var bytes: UInt64 = 0
        var at = offset
        while let hole = nextHole(fd, at, limit) {
            // One block per call: see `bx_within_block` in the shim.
            for start in stride(from: hole.lowerBound, to: hole.upperBound, by: Self.holeBytes) {
                let count = min(Self.holeBytes, Int(hole.upperBound - start))
                guard pwrite(fd, buffer.baseAddress?.advanced(by: Int(start - offset)), count, off_t(start)) == count
                else {
                    // A partly written block would pass for a complete one.
                    _ = bx_punch_hole(fd, Int64(start), Int64(Self.holeBytes))
                    return nil
                }
            }
            bytes += UInt64(hole.count)
            at = hole.upperBound
        }
        return bytes
    }
}
