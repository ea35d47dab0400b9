// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Locks
internal import Logging
internal import NamespaceCore
internal import StorageNode
internal import VolumeModel

/// What follows an engine's end: what it has left goes into the log, and the volume gets a fresh ring or is let go.
extension VolumeDriver {
    /// After the engine has died: takes what it left in the ring into the log, and makes a fresh ring. The local cache is
    /// kept if what it holds is known to be what the log says, else it is made anew.
    /// - Parameter keepingCache: false makes it anew in any case
    package func reattachAfterEngineExit(keepingCache: Bool = true) throws -> Attachment {
        stopKeeper()
        stopServing()
        endHints()
        guard configuration.mode == .writer else {
            // What was fetched ahead for the old ring is dropped from here on.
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
        logger.notice("the cache is made anew")
        // The ring does not tell any more what is in doubt: a detach must not take it for a sign that the cache is sound.
        core.withLock { $0.ring = nil }
        return try attachWriter(nil) { [logger] in logger.notice("attach", metadata: ["progress": "\($0)"]) }
    }

    /// Reads the ring of a dead engine to its end and sends it. Nil if the ring cannot be read to the end, holds an
    /// unfinished operation on names, was failed by the engine, or is lost: then the cache cannot be trusted.
    private func settleRing(_ core: inout Core) -> [InDoubt]? {
        guard core.phase == .attached, let ring = core.ring, core.builder != nil else { return nil }
        var inDoubt: [InDoubt] = []
        var isSound = !ring.isFailed
        // A process that has been overlooked changes no file any more.
        ring.fail()
        reading: while ring.head < ring.tail {
            // No shim's entries come to so much, and all of it is one batch.
            guard core.builder!.bytes < 2 * configuration.ringBytes else {
                isSound = false
                break
            }
            switch ring.next() {
            case .empty:
                // Its producer died before it said what it was about to do: nothing after it can be found.
                isSound = false
                break reading
            case .nothing(let entry): ring.advance(past: entry)
            case .reserved(let entry):
                // The payload was complete before the entry was published; whether the local file has it is not known.
                let isPossible = core.builder!.add(entry, size: ring.size(of: entry))
                if isPossible, let doubt = InDoubt(entry.pointee) { inDoubt.append(doubt) } else { isSound = false }
                ring.advance(past: entry)
            case .committed(let entry):
                if !core.builder!.add(entry, size: ring.size(of: entry)) { isSound = false }
                ring.advance(past: entry)
            }
        }
        ring.release()
        core.consumed = ring.head
        // Looked at last: what was read may have been lost meanwhile.
        return isSound && !ring.isLost ? inDoubt : nil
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

    /// Drains, waits for durability, stops. The engine must have ended. Also after an attach that failed, or never began.
    package func detach() {
        stopKeeper()
        stopServing()
        endHints()
        if configuration.mode == .writer, core.withLock({ $0.ring != nil }) {
            let inDoubt = core.withLock { core in settleRing(&core) }
            if !awaitDurable(milliseconds: 10_000) {
                logger.warning("detached before all of the log was durable")
            } else if inDoubt?.isEmpty == true {
                CacheNote(configuration, vdl: core.withLock { $0.vdl }, sparse: sparseFiles())?
                    .leave(in: configuration.directory)
            }
            // That the last batch is durable would have come with the next one.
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
    var offset: UInt64
    var length: UInt64

    /// Nil for operations on names and sizes.
    init?(_ entry: bx_entry) {
        guard Int(entry.op) == BX_OP_WRITE else { return nil }
        file = FileID(entry.file)
        offset = entry.offset
        length = entry.length
    }
}
