// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc
internal import Locks
internal import VolumeModel

/// Chunks that the engine has announced reads from, oldest first, without duplicates.
///
/// A hint may be lost: what is not fetched ahead is fetched when it is read. A chunk is fetched whole, because looking
/// up its first block costs a storage node as much as all others together.
struct Hints {
    struct Chunk: Hashable, Sendable {
        var file: FileID
        /// Bytes from the file's start, a multiple of `BX_FETCH_BYTES`.
        var offset: UInt64

        init(file: FileID, holding byte: UInt64) {
            self.file = file
            offset = byte / UInt64(BX_FETCH_BYTES) * UInt64(BX_FETCH_BYTES)
        }
    }

    /// With a longer queue, chunks would be fetched long after the engine has read them.
    static let most = 512

    private var waiting: [Chunk] = []
    private var known: Set<Chunk> = []

    mutating func add(_ chunk: Chunk) {
        if waiting.count < Self.most, known.insert(chunk).inserted { waiting.append(chunk) }
    }

    mutating func next() -> Chunk? {
        guard !waiting.isEmpty else { return nil }
        let chunk = waiting.removeFirst()
        known.remove(chunk)
        return chunk
    }
}

extension VolumeDriver {
    /// How long `endHints` waits for the fetches in flight.
    private static let hintsWaitNanoseconds: Int64 = 250_000_000

    /// Fetches the oldest hinted chunk, unless half of the fetch threads do so already.
    ///
    /// An engine that recovers, or reads by a bitmap, announces its reads, and the shim does so for a scan. These
    /// chunks are fetched in parallel, where the engine would wait for one after the other.
    /// - Returns: false if there was nothing to do
    func fetchHinted(_ ring: Ring) -> Bool {
        let hints = ring.takeHints()
        let chunk = core.withLock { core -> Hints.Chunk? in
            guard core.isServing(ring), !core.isCacheOverrun else { return nil }
            for hint in hints { core.hints.add(hint) }
            guard core.hintsUnderWay < Self.fetchThreads / 2, let chunk = core.hints.next() else { return nil }
            core.hintsUnderWay += 1
            return chunk
        }
        guard let chunk else { return false }
        fetch(chunk, ring)
        core.withLock { $0.hintsUnderWay -= 1 }
        return true
    }

    /// Drops the queued hints and waits for those in flight, so that none writes to the cache afterwards. New hints
    /// must already have stopped.
    ///
    /// The same files may be laid out next with newer content, and the cache note is valid only if no file changes
    /// after it.
    func endHints() {
        core.withLock { $0.hints = Hints() }
        // A successor may be waiting. An answer that a slow node sends after the deadline is dropped (`store`).
        let deadline = bx_monotonic_ns() + Self.hintsWaitNanoseconds
        while core.withLock({ $0.hintsUnderWay > 0 }), bx_monotonic_ns() < deadline { usleep(1000) }
        // A write that has begun cannot be dropped.
        while core.withLock({ $0.storesUnderWay > 0 }) { usleep(1000) }
    }

    private func fetch(_ chunk: Hints.Chunk, _ ring: Ring) {
        guard let (fd, file) = openCached(chunk.file, ring) else { return }
        defer { close(fd) }
        guard let bytes = fetchAhead([chunk.offset], of: file, fd, ring), bytes > 0 else { return }
        core.withLock { core in
            core.counters.hintedBytes += bytes
            core.prefetch.touched(chunk.file, at: chunk.offset)
        }
    }
}
