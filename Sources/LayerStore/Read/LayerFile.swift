// SPDX-License-Identifier: Apache-2.0

internal import Keyring
internal import LayerCore
internal import NIOCore
internal import Synchronization
internal import VolumeModel

/// A layer in use: its sparse index in memory (32 bytes a chunk), its chunks on disk.
///
/// It holds no descriptor: a node has some 10,000 layers a TiB, and a process cannot have descriptors for all. Only a
/// file about to be unlinked stays open, for its remaining readers.
final class LayerFile: Sendable {
    /// The segment that the layer was written for: a clone begins with links to files of its source.
    let identity: SegmentID
    let number: UInt32
    /// All chunks, in file order: grouped by kind, and within a kind by key.
    var rows: [LayerFormat.Row] { index.rows }
    private let index: LayerIndex
    private let entryCount: Int
    /// The chunks of each kind, in the order of `ChunkKind.allCases`.
    private let ranges: [Range<Int>]
    /// Nil if the file could not be opened.
    private let directory: StoreDirectory?
    private let name: String
    private let keptOpen = Mutex<StoreFile?>(nil)
    /// The sealer for this layer's key.
    private let sealer: Sealer?
    private let trouble: Mutex<String?>
    private let sampledAsOld = Mutex<Bool?>(nil)

    /// A layer just written.
    init(
        _ directory: StoreDirectory, _ identity: SegmentID, _ number: UInt32, _ rows: [LayerFormat.Row],
        _ sealer: Sealer
    ) {
        self.identity = identity
        self.number = number
        index = .interning(rows)
        entryCount = rows.prefix { $0.kind == .entries }.count
        ranges = ChunkKind.allCases.map { kind in
            let first = rows.firstIndex { $0.kind == kind } ?? rows.count
            return first..<(rows[first...].firstIndex { $0.kind != kind } ?? rows.count)
        }
        self.directory = directory
        name = LayerFormat.name(number)
        self.sealer = sealer
        trouble = Mutex(nil)
    }

    /// A layer that cannot be read: whatever needs it throws `damaged`.
    init(damaged number: UInt32, _ identity: SegmentID, _ what: String) {
        self.identity = identity
        self.number = number
        index = .interning([])
        ranges = ChunkKind.allCases.map { _ in 0..<0 }
        entryCount = 0
        directory = nil
        name = LayerFormat.name(number)
        sealer = nil
        trouble = Mutex(what)
    }

    /// Opens a layer of the manifest: reads and checks header, footer and index.
    /// - Parameters:
    ///   - origins: volumes whose files the segment may have besides its own
    ///   - sealer: the segment's
    /// - Throws: `system`, if a lack of descriptors or memory prevents the check
    static func open(
        _ layer: LayerDescriptor, _ directory: StoreDirectory, _ identity: SegmentID, origins: [VolumeID],
        _ sealer: Sealer
    ) throws(LayerStoreError) -> LayerFile {
        do {
            let identities = [identity] + origins.map { identity.inVolume($0) }
            let (rows, writer, own) = try readIndex(directory, layer, identities, sealer)
            return LayerFile(directory, writer, layer.number, rows, own)
        } catch .damaged(_, _, let what) {
            return LayerFile(damaged: layer.number, identity, what)
        } catch {
            guard error.shortageErrno == nil else { throw error }
            return LayerFile(damaged: layer.number, identity, "\(error)")
        }
    }

    /// Validates the header and footer and reads the index from disk. Also returns which of `identities` the layer was
    /// written for, and its sealer.
    static func readIndex(
        _ directory: StoreDirectory, _ layer: LayerDescriptor, _ identities: [SegmentID], _ sealer: Sealer
    ) throws(LayerStoreError) -> (rows: [LayerFormat.Row], writer: SegmentID, sealer: Sealer) {
        func damaged(_ what: String) -> LayerStoreError { .damaged(layer: layer.number, chunk: nil, what: what) }
        let file = try directory.open(LayerFormat.name(layer.number))
        let length = try file.length
        guard length == layer.bytes, length >= UInt64(LayerFormat.headerBytes + LayerFormat.footerBytes) else {
            throw damaged("length \(length)")
        }
        guard let header = try file.read(at: 0, count: LayerFormat.headerBytes),
            let (found, writer, chunks, salt) = LayerFormat.parseHeader(header, identities),
            found.number == layer.number, found.kind == layer.kind, found.start == layer.start, found.end == layer.end,
            found.first == layer.first, found.last == layer.last
        else { throw damaged("header") }
        let footerAt = length - UInt64(LayerFormat.footerBytes)
        guard let bytes = try file.read(at: footerAt, count: LayerFormat.footerBytes),
            let footer = LayerFormat.parseFooter(bytes), footer.number == layer.number, footer.chunks == chunks,
            footer.indexAt + UInt64(footer.indexLength) == footerAt
        else { throw damaged("footer") }
        let own = salt == 0 ? sealer : sealer.salted(salt)
        let context = LayerFormat.context(writer, layer: layer.number, chunk: UInt32(chunks), header: header)
        guard let sealed = try file.read(at: footer.indexAt, count: footer.indexLength),
            let plain = own.open(sealed, nonce: Sealer.Nonce(layer.number, UInt64(chunks)), context: context),
            let rows = LayerFormat.parseIndex(plain), rows.count == chunks
        else { throw damaged("index") }
        return (rows, writer, own)
    }

    // MARK: - Chunks

    /// What is wrong with the layer as a whole; nil if nothing is known to be.
    var damage: String? { trouble.withLock { $0 } }

    /// Everything that needs the layer throws `damaged` from now on.
    func quarantine(_ what: String) { trouble.withLock { $0 = $0 ?? what } }

    /// Reads and opens a chunk. Throws `damaged` if it does not authenticate or cannot be read, and `shortage`.
    /// - Parameter file: from `open`; nil opens the file for this chunk
    func chunk(_ index: Int, from file: StoreFile? = nil) throws(LayerStoreError) -> ByteBuffer {
        guard let plain = try storedChunk(index, from: file).expanded else {
            throw .damaged(layer: number, chunk: UInt32(index), what: "decompression failed")
        }
        return plain
    }

    /// Like `chunk`, but without decompressing.
    func storedChunk(_ index: Int, from opened: StoreFile? = nil) throws(LayerStoreError) -> StoredChunk {
        if let what = damage { throw .damaged(layer: number, chunk: nil, what: what) }
        let file = if let opened { opened } else { try open() }
        let row = rows[index]
        let sealed: ByteBuffer?
        do throws(LayerStoreError) {
            sealed = try file.read(at: row.offset, count: Int(row.length))
        } catch {
            if let errno = error.shortageErrno { throw .shortage(errno: errno) }
            throw .damaged(layer: number, chunk: UInt32(index), what: "\(error)")
        }
        guard let sealed,
            let plain = sealer?.open(
                sealed, nonce: Sealer.Nonce(number, UInt64(index)),
                context: LayerFormat.context(identity, layer: number, chunk: UInt32(index)))
        else { throw .damaged(layer: number, chunk: UInt32(index), what: "authentication failed") }
        return StoredChunk(
            kind: row.kind, first: row.first, flags: row.flags, bytes: plain)
    }

    func forgetPages() { try? open().forgetPages() }

    /// To be called before the file is unlinked.
    /// - Returns: false if no descriptor is available, in which case unlinking would break remaining readers
    func keepOpen() -> Bool {
        guard let directory else { return true }
        do {
            let file = try directory.open(name)
            keptOpen.withLock { $0 = file }
            return true
        } catch { return error.shortageErrno == nil }
    }

    /// Throws `damaged` and `shortage`.
    func open() throws(LayerStoreError) -> StoreFile {
        guard let directory else { throw .damaged(layer: number, chunk: nil, what: damage ?? "not open") }
        // Try the path before `keptOpen`, because the file may be unlinked in between. Names are never reused.
        do { return try directory.open(name) } catch {
            if let kept = keptOpen.withLock({ $0 }) { return kept }
            if let errno = error.shortageErrno { throw .shortage(errno: errno) }
            throw .damaged(layer: number, chunk: nil, what: "\(error)")
        }
    }

    /// Whether superseded versions fill most of an image, judging by two of its chunks. Only the first call reads them.
    func isMostlyOld() throws -> Bool {
        guard entryCount > 0 else { return false }
        if let known = sampledAsOld.withLock({ $0 }) { return known }
        let isOld = try [1, 3].allSatisfy { quarter in
            let sample = try chunk((entryCount - 1) * quarter / 4)
            var newest: [BlockKey: Int] = [:]
            try BlockEntry.scan(sample, BlockKey.lowest...BlockKey.highest) { newest[$0.key] = $0.bytes.readableBytes }
            return newest.values.reduce(0, +) < sample.readableBytes / 3
        }
        sampledAsOld.withLock { $0 = isOld }
        return isOld
    }

    // MARK: - The sparse index

    /// The entry chunks that may hold keys of the range.
    func entryChunks(_ range: ClosedRange<BlockKey>) -> Range<Int> {
        // The last chunk that begins at or before the range, or the chunks before it that its first block began in.
        let entries = rows[..<entryCount]
        var low = entries.partitioningIndex { $0.first > range.lowerBound }
        if low > 0 { low -= 1 }
        while low > 0, rows[low].flags.contains(.continues), rows[low].first >= range.lowerBound { low -= 1 }
        let high = entries.partitioningIndex { $0.first > range.upperBound }
        return low..<max(low, high)
    }

    func chunks(of kind: ChunkKind) -> Range<Int> { ranges[Int(kind.rawValue) - 1] }

    /// The tombstone chunks that may hold rows of the file.
    func tombstoneChunks(_ file: FileID) -> Range<Int> {
        let all = chunks(of: .tombstones)
        let end = all.first { rows[$0].file > file.value } ?? all.upperBound
        let start = all.last { rows[$0].file < file.value } ?? all.lowerBound
        return start..<max(start, end)
    }
}
