// SPDX-License-Identifier: Apache-2.0

package import Keyring
package import LayerCore
internal import Locks
internal import NIOCore
internal import NamespaceCore
internal import Synchronization
package import VolumeModel

/// A segment's layers: one directory, one protection group, one node.
///
/// Everything at or below `layeredLSN` is here, durable and immutable; what is newer is in a `TailIndex` beside it.
/// Layers are made by `cut` and rearranged by `compact`; the manifest says which ones count, and is replaced
/// atomically, so that a crash leaves either the old set or the new one. Files that the manifest does not list are
/// removed when the store opens.
///
/// Thread-safe. Reads take a lock only to copy the set of layers; a cut or a compaction may run concurrently with them
/// and with each other. One compaction runs at a time.
package final class LayerStore: Sendable {
    package typealias StepHook = @Sendable (StoreStep) throws -> Void

    /// Layer numbers are reserved in the manifest this many at a time: one that was ever used is never used again.
    private static let numbersAhead: UInt32 = 64

    package let identity: SegmentID
    package let limits: CompactionLimits
    let directory: StoreDirectory
    let sealer: Sealer
    let cache: ChunkCache
    let cacheNumber: UInt64
    let onStep: StepHook?
    package let excessReads = ExcessReads()

    private struct State {
        var set: LayerSet
        /// The set that replaces `set` once the manifest is written.
        var coming: LayerSet?
        var nextNumber: UInt32
        var numbersBelow: UInt32
        /// A manifest was renamed into place and then the directory could not be synced: it is unknown which manifest a
        /// crash would leave, so nothing is changed or removed until the store is opened again. Also set by `close`.
        var failure: LayerStoreError?
    }
    private let state: UnfairMutex<State>
    /// Held while the manifest is written; never by reads.
    private let manifestLock = Mutex(())
    /// Whether a compaction or an import is under way.
    private let isBusy = Mutex(false)
    /// The namespace at some LSN at or below the layered one.
    let namespaceCache = Mutex<(lsn: LSN, namespace: Namespace)?>(nil)

    /// Opens the segment in a directory, or makes an empty one.
    ///
    /// Reads the index of every layer (32 bytes a chunk). A layer that is missing or unreadable does not keep the store
    /// from opening: operations that need it throw `damaged`.
    /// - Parameters:
    ///   - sealer: made with `identity.sealingPurpose`
    ///   - cache: shared by the stores of a process
    ///   - onStep: for tests
    /// - Throws: `badManifest`, `system`
    package init(
        directory path: String, on disk: any Disk = BlockingDisk(), identity: SegmentID, sealer: Sealer,
        cache: ChunkCache, limits: CompactionLimits = CompactionLimits(), onStep: StepHook? = nil
    ) throws {
        self.identity = identity
        self.limits = limits
        self.sealer = sealer
        self.cache = cache
        self.onStep = onStep
        cacheNumber = cache.register()
        let directory = try StoreDirectory(path, on: disk)
        self.directory = directory
        let names = try directory.names()
        // The manifest is written before the first layer. If it is missing, keep the layers in case it is restored.
        let isNew = !names.contains { $0 == Manifest.name || $0.hasPrefix("layer-") }
        let manifest = try isNew ? Manifest() : Manifest(readingFrom: path, on: disk, identity)
        // A process killed just after renaming the manifest has left the new name in the page cache only.
        if !isNew { try directory.sync() }
        let listed = Set(manifest.layers.map { LayerFormat.name($0.number) })
        for name in names {
            let isLayer = name.hasPrefix("layer-") && !listed.contains(name)
            if isLayer || name == Manifest.temporaryName { directory.remove(name) }
        }
        let origins = manifest.origins
        let set = try LayerSet(manifest) { try LayerFile.open($0, directory, identity, origins: origins, sealer) }
        state = UnfairMutex(State(set: set, nextNumber: manifest.numbersBelow, numbersBelow: manifest.numbersBelow))
        if isNew { try commit { _ in } }
    }

    // MARK: - State

    /// Whether a directory holds an intact manifest of the segment whose layers reach `lsn`. Unlike opening the store,
    /// this changes nothing.
    package static func hasValidManifest(
        of identity: SegmentID, in directory: String, on disk: any Disk, reaching lsn: LSN
    ) -> Bool {
        guard let manifest = try? Manifest(readingFrom: directory, on: disk, identity) else { return false }
        return manifest.layeredLSN >= lsn
    }

    var current: LayerSet { state.withLock { $0.set } }

    /// Everything at or below is in the layers.
    package var layeredLSN: LSN { current.layeredLSN }
    /// End of the group's last part in the layers.
    package var previousEnd: LSN { current.previousEnd }
    /// Deltas up to here are gone: below it, only pinned LSNs can be read.
    package var retiredLSN: LSN { current.retiredLSN }
    /// Whether every block is readable at an LSN, both now and after any change that is being committed. A reader pins
    /// the LSN before calling this, so either the change sees the pin or the result reflects the change.
    package func isReadable(at lsn: LSN) -> Bool {
        let (set, coming) = state.withLock { ($0.set, $0.coming) }
        return set.isReadable(at: lsn, in: identity.group) && (coming?.isReadable(at: lsn, in: identity.group) ?? true)
    }

    package var layers: [LayerDescriptor] { current.all.map(\.layer) }

    // MARK: - Changing the set

    /// Claims the store for a compaction or import. Returns false if one is already running.
    func becomeBusy() -> Bool { isBusy.withLock { !exchange(&$0, with: true) } }

    func becomeIdle() { isBusy.withLock { $0 = false } }

    /// Stops all changes, so that the directory can be reopened: two stores would assign the same layer numbers. Waits
    /// for a change in progress; later ones throw `closed`. Reads work until the next store removes their files.
    package func close() {
        manifestLock.withLock { _ in state.withLock { $0.failure = $0.failure ?? .closed } }
    }

    /// Whether every change fails until the directory is reopened: after `close`, or if it is not known which manifest
    /// is on the disk.
    package var isStopped: Bool { state.withLock { $0.failure != nil } }

    /// Changes the set of layers, durably; what the change took out is unlinked.
    /// - Throws: the manifest could not be written; the set is as it was (a crash may leave the new one, which is as
    ///   good).
    func commit(_ change: (inout LayerSet) throws -> Void) throws { try commit(keeping: { [] }, change) }

    /// - Parameter pins: the LSNs that are currently pinned
    /// - Throws: `OvertakenStep` if one of them could not be read any more; nothing changed then
    func commit(keeping pins: () -> [LSN], _ change: (inout LayerSet) throws -> Void) throws {
        let removed = try manifestLock.withLock { _ in
            let (old, next, failure) = state.withLock { ($0.set, $0.nextNumber, $0.failure) }
            if let failure { throw failure }
            var new = old
            try change(&new)
            // Set before reading the pins: see `isReadable`.
            state.withLock { $0.coming = new }
            defer { state.withLock { $0.coming = nil } }
            if new.loses(pins(), of: old, in: identity.group) { throw OvertakenStep() }
            let below = next.addingReportingOverflow(Self.numbersAhead)
            let numbersBelow = below.overflow ? UInt32.max : below.partialValue
            try write(new.manifest(numbersBelow: numbersBelow))
            state.withLock {
                $0.set = new
                $0.numbersBelow = max($0.numbersBelow, numbersBelow)
            }
            let kept = Set(new.all.map(\.layer.number))
            return old.all.filter { !kept.contains($0.layer.number) }
        }
        for live in removed {
            cache.forget(store: cacheNumber, layer: live.layer.number)
            // A file that cannot be kept open is removed at the next start.
            if live.file.keepOpen() { directory.remove(LayerFormat.name(live.layer.number)) }
        }
        if !removed.isEmpty { try? onStep?(.layerRemoved) }
    }

    /// Calls `body` with the live layers, whose files are not removed while it runs.
    func withFiles(_ body: (LayerSet) throws -> Void) throws -> LayerSet {
        try manifestLock.withLock { _ in
            let (set, failure) = state.withLock { ($0.set, $0.failure) }
            if let failure { throw failure }
            try body(set)
            return set
        }
    }

    private func write(_ manifest: Manifest) throws {
        try manifest.stage(in: directory, identity, onStep: onStep)
        do {
            try Manifest.install(in: directory)
            try onStep?(.manifestRenamed)
            try directory.sync()
        } catch {
            // Either manifest may be on the disk, so the layers of both must stay.
            state.withLock { $0.failure = error as? LayerStoreError ?? .closed }
            throw error
        }
        try? onStep?(.manifestDurable)
    }

    /// A number for a new layer, never given before.
    func newNumber() throws -> UInt32 {
        if let number = try takeNumber() { return number }
        try commit { _ in }
        guard let number = try takeNumber() else { throw LayerStoreError.numbersExhausted }
        return number
    }

    private func takeNumber() throws -> UInt32? {
        try state.withLock { state in
            if let failure = state.failure { throw failure }
            guard state.nextNumber < state.numbersBelow else { return nil }
            defer { state.nextNumber += 1 }
            return state.nextNumber
        }
    }

    func newWriter() throws -> LayerWriter {
        try LayerWriter(try newNumber(), directory: directory, identity: identity, sealer: sealer, onStep: onStep)
    }

    /// Makes the names of new layer files durable: before a manifest may list them.
    func syncDirectory() throws {
        try directory.sync()
        try onStep?(.directorySynced)
    }

    /// Removes layers that were written and will not be listed.
    func discard(_ made: [LiveLayer]) {
        // A closed store still owns its layer numbers.
        guard [nil, .closed].contains(state.withLock({ $0.failure })) else { return }
        for live in made { directory.remove(LayerFormat.name(live.layer.number)) }
    }

    // MARK: - Chunks

    /// An opened chunk, from the cache or from disk.
    /// - Parameter isKept: whether a chunk from disk enters the cache
    func chunk(_ file: LayerFile, _ index: Int, isKept: Bool = true) throws(LayerStoreError) -> ByteBuffer {
        let key = cacheKey(file, index)
        if file.damage == nil, let bytes = cache.chunks[key] { return bytes }
        let opened = try cache.files.file(store: cacheNumber, layer: file.number, open: file.open)
        let bytes = try file.chunk(index, from: opened)
        if isKept { cache.chunks.insert(bytes, for: key, bytes: bytes.storageCapacity) }
        return bytes
    }

    func cacheKey(_ file: LayerFile, _ index: Int) -> ChunkCache.Key {
        ChunkCache.Key(store: cacheNumber, layer: file.number, chunk: UInt32(index))
    }
}

/// A point in the making of a layer or manifest; tests fail or copy the directory there.
package enum StoreStep: String, Sendable, CaseIterable {
    case layerCreated, layerWritten, layerSynced, layerRenamed, directorySynced
    case manifestWritten, manifestSynced, manifestRenamed, manifestDurable, layerRemoved
}
