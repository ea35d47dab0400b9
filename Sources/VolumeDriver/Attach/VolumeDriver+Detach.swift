// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc
internal import Locks
internal import Logging
internal import NamespaceCore
internal import Threads
internal import VolumeModel

/// Handling an engine's exit: its remaining entries go into the log, and the volume gets a fresh ring or is detached.
extension VolumeDriver {
    /// After the engine has exited, drains its ring into the log and creates a fresh ring. The local cache is kept if
    /// it is known to match the log, and rebuilt otherwise.
    /// - Parameter keepingCache: false forces a rebuild
    package func reattachAfterEngineExit(keepingCache: Bool = true) throws -> Attachment {
        stopKeeper()
        stopServing()
        endHints()
        guard configuration.mode == .writer else {
            // From here on, read-ahead results for the old ring are dropped.
            core.withLock { $0.ring = nil }
            return try attach { _ in }
        }
        let inDoubt = core.withLock { core in settleRing(&core) }
        if core.withLock({ $0.phase }) == .attached, let inDoubt, awaitDurable(milliseconds: 10_000), keepingCache {
            let namespace = core.withLock { $0.builder?.namespace } ?? Namespace()
            if let attachment = kept(namespace, inDoubt: inDoubt) {
                startServing()
                startKeeper()
                return attachment
            }
        }
        logger.notice("rebuilding the local cache")
        // The drained ring no longer shows what is in doubt, so a detach must not conclude from it that the cache is
        // sound.
        core.withLock { $0.ring = nil }
        return try attachWriter(nil) { [logger] in logger.notice("attach", metadata: ["progress": "\($0)"]) }
    }

    /// Makes the next engine on this cache read `DriverConfiguration.recoveryPaths` from the storage nodes. The cache
    /// has no checksums, and crash recovery would take a damaged block for the end of its log.
    package func noteEngineCrash() { core.withLock { $0.hasEngineCrashed = true } }

    /// What the files of a kept cache count as lacking. The whole ring must be durable. Nil as for `Ring.copyMaps`.
    func mapsForNextRing() -> [UInt64: AbsentBlocks]? {
        guard var maps = core.withLock({ $0.ring })?.copyMaps() else { return nil }
        guard let namespace = core.withLock({ $0.hasEngineCrashed ? $0.builder?.namespace : nil }) else { return maps }
        namespace.forEachItem { item in
            guard case .file(let id) = item.entry, let size = namespace.size(of: id),
                configuration.recoveryPaths.contains(where: { fnmatch($0, item.path, 0) == 0 })
            else { return }
            // No holes are punched: that would take time, and a fetch overwrites the blocks anyway.
            maps[id.value] = AbsentBlocks(allOf: size)
        }
        return maps
    }

    /// Drains a dead engine's ring into the next batch. Nil if the cache cannot be trusted: the ring cannot be drained
    /// to the end, was failed by the engine, or is lost.
    private func settleRing(_ core: inout Core) -> [InDoubt]? {
        guard core.phase == .attached, let ring = core.ring, let builder = core.builder else { return nil }
        let hasFailed = ring.isFailed
        // Keeps any surviving engine process from changing files.
        ring.fail()
        let inDoubt = drain(ring, into: builder)
        ring.isSettled = true
        // `consumed` stays: these entries are in no batch yet, so the next acknowledgement must not cover them.
        ring.release()
        // Checked last, because the ring may have been lost while it was being read.
        return hasFailed || ring.isLost ? nil : inDoubt
    }

    /// Nil if it has stopped early. That loses nothing that was acknowledged, and leaves a prefix in the log.
    private func drain(_ ring: Ring, into builder: BatchBuilder) -> [InDoubt]? {
        var inDoubt: [InDoubt] = []
        func add(_ entry: UnsafeMutablePointer<bx_entry>) -> Bool {
            // A write was compared with the local bytes, which may lack an earlier write that the log has.
            if let write = InDoubt(entry.pointee), inDoubt.contains(where: write.overlaps) { return false }
            guard builder.add(entry, size: ring.size(of: entry)) else { return false }
            ring.advance(past: entry)
            return true
        }
        while ring.head < ring.tail {
            // Valid entries never add up to this much, and they all go into one batch.
            guard builder.bytes < 2 * configuration.ringBytes else { return nil }
            switch ring.next() {
            // The producer died before publishing the entry's header, so later entries cannot be located.
            case .empty: return nil
            case .nothing(let entry): ring.advance(past: entry)
            case .committed(let entry): guard add(entry) else { return nil }
            case .reserved(let entry):
                // The payload was complete before the entry was published; whether the local file has it is not known.
                guard let doubt = InDoubt(entry.pointee), add(entry) else { return nil }
                inDoubt.append(doubt)
            }
        }
        return inDoubt
    }

    /// Sends what is gathered and waits until all of it is durable.
    private func awaitDurable(milliseconds: Int64) -> Bool {
        let deadline = bx_monotonic_ns() + milliseconds * 1_000_000
        while bx_monotonic_ns() < deadline {
            while pumpOnce() {}
            let seen = changes.value
            let isDone = core.withLock { core in
                core.inFlight.isEmpty && (core.builder?.isEmpty ?? true) && core.phase == .attached
            }
            if isDone { return true }
            if core.withLock({ $0.phase != .attached }) { return false }
            changes.wait(seen: seen, milliseconds: 50)
            tick()
        }
        return false
    }

    /// Drains the ring, waits for durability and stops. The engine must have exited. Also valid after a failed attach,
    /// or without one.
    ///
    /// - Parameter keepingCache: whether the next attach may reuse the cache, which can take seconds to arrange
    package func detach(keepingCache: Bool = true) {
        stopKeeper()
        stopServing()
        endHints()
        if configuration.mode == .writer, core.withLock({ $0.ring != nil }) {
            let inDoubt = core.withLock { core in settleRing(&core) }
            if !awaitDurable(milliseconds: 10_000) {
                logger.warning("detached before the last unacknowledged writes were durable")
            } else if keepingCache, inDoubt?.isEmpty == true, let absent = mapsForNextRing() {
                CacheNote(configuration, vdl: core.withLock { $0.vdl }, absent: absent)?
                    .leave(in: configuration.directory)
            }
            // Nodes normally learn that a batch is durable from the next batch.
            tellVDL()
        }
        core.withLock { core in
            core.phase = .detached
            core.ring = nil
            if core.failure == nil { core.failure = "detached" }
        }
        releasePin()
        changes.signal()
        ended.signal()
        transport.close()
    }
}

/// Bytes of a file of which the local cache may or may not have the newest version.
struct InDoubt {
    var file: FileID
    var bytes: Range<UInt64>

    /// Nil for operations on names and sizes.
    init?(_ entry: bx_entry) {
        guard Int(entry.op) == BX_OP_WRITE else { return nil }
        file = FileID(entry.file)
        let start = min(entry.offset, UInt64(BX_FILE_MAX))
        bytes = start..<start + min(entry.length, UInt64(BX_WRITE_MAX))
    }

    func overlaps(_ other: InDoubt) -> Bool { file == other.file && bytes.overlaps(other.bytes) }
}
