// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Glibc
internal import NIOCore
internal import SegmentCore
internal import StorageWire
internal import Synchronization
package import VolumeModel

/// The host's log device: one sequence of files that all nodes of the host append to.
///
/// Every node has its own checksummed copy of every batch in it; one flush makes all of them durable. A file is filled
/// with zeros before it is used and reused when its content is in layers, so that an append writes data only and never
/// waits for the file system's own journal. Each append begins at a multiple of `JournalFile.alignment`, with zeros
/// between. A new file starts with each segment's state (`checkpoint`), so that older files can go as soon as their
/// batches are in layers. With thousands of segments a checkpoint is large (30 MB or more with a full 128 TiB), so
/// some files then omit it.
///
/// A device loses whole blocks, and a single block could hold the records of all six nodes. An append therefore has two
/// halves in separate blocks. Promises, tenures and floors are in both. If more nodes take part than a zone has, the
/// second half has the batches of half of them.
///
/// Not thread-safe: the owner (`StorageHost`) calls it under its device lock.
package final class Journal {
    /// The size of one file, bytes.
    package static let fileBytes = 64 << 20
    private static let headerBytes = 4096
    private static let version: UInt32 = 1
    /// The next checkpoint is due after appending this multiple of the last one's length, or filling this many files.
    private static let checkpointPause = (lengths: UInt64(8), files: UInt64(4))

    private let directory: String
    private var current: JournalFile?
    /// The number of the newest file.
    private(set) var sequence: UInt64 = 0
    private var offset = 0
    private let fileBytes: Int
    private var front = ByteBuffer()
    /// For every live file but the current one, the highest batch end of each segment in it.
    private var older: [(sequence: UInt64, ends: [SegmentID: LSN])] = []
    private var currentEnds: [SegmentID: LSN] = [:]
    /// The last file that starts with a checkpoint (it and all later files are needed), the checkpoint's length, and
    /// `bytesWritten` just after it.
    private var checkpoint: (sequence: UInt64, bytes: UInt64, end: UInt64) = (0, 0, 0)
    /// Counts appends, each of which is one flush.
    private var appends: UInt8 = 0
    /// Where failed appends began, each the last in its file. They may have left some of their entries.
    private var failedAppends: [UInt64: Int] = [:]
    private let spares: SpareFiles
    private let end: JournalEnd?
    /// The newest file that is known to be durable. `end` names this one or an earlier one.
    private var newestDurable: UInt64 = 0

    package private(set) var flushes: UInt64 = 0
    package private(set) var bytesWritten: UInt64 = 0
    package var files: Int { older.count + 1 }

    package init(directory: String, fileBytes: Int = Journal.fileBytes, end: JournalEnd? = nil) throws(StorageFailure) {
        self.end = end
        self.directory = directory
        self.fileBytes = fileBytes
        try makeDirectory(directory)
        spares = SpareFiles(directory: directory, fileBytes: fileBytes)
    }

    // MARK: Start-up

    /// The path of the file that the last run appended to, if it is missing, truncated or blank. Call before `rotate`.
    package func lostFile() throws(StorageFailure) -> String? {
        guard let recorded = try end?.read() else { return nil }
        let files = try found
        let expected = path(of: recorded.sequence)
        guard let newest = files.last, newest.sequence >= recorded.sequence else { return expected }
        // The record is outdated, so its file may have been cut off or recycled.
        guard newest.sequence == recorded.sequence else { return nil }
        guard try Self.length(of: newest.path) >= recorded.bytes else { return expected }
        return try Self.isBlank(newest) ? expected : nil
    }

    /// Whether a file has neither its header nor any entry. Either alone may be lost with a single block.
    private static func isBlank(_ file: Extent) throws(StorageFailure) -> Bool {
        let start = try DeviceRead.fresh(file.path, count: headerBytes, patching: .all)
        guard start.flatMap({ version(in: $0, of: file) }) == nil else { return false }
        var report = ReplayReport()
        _ = try scan(DeviceRead.syncAndSalvage(file.path), of: file, into: &report) { _ in }
        return report.entries == 0
    }

    private static func length(of path: String) throws(StorageFailure) -> UInt64 {
        var info = stat()
        guard stat(path, &info) == 0 else { throw StorageFailure("stat", path: path, errno: errno) }
        return UInt64(info.st_size)
    }

    /// The entry count and the damage found by a replay.
    package struct ReplayReport: Sendable {
        package init() {}

        package var entries = 0
        /// Unreadable batches that are known to have been flushed, because a later append follows them.
        package var lost: [(segment: SegmentID, header: BatchHeader)] = []
        /// Unreadable batches of the last append. Its flush may not have completed, so they count as unacknowledged.
        fileprivate var torn: [DamagedEntry] = []
        /// Both kinds, for a journal in use: a caller that holds the owner's lock never sees an incomplete append.
        package var damaged: [(segment: SegmentID, header: BatchHeader)] {
            lost + torn.map { (segment: $0.segment, header: $0.header) }
        }

        /// An append has begun, so those before it were flushed.
        fileprivate mutating func note(append: UInt8, in path: String) {
            guard let last = torn.last, last.append != append || last.path != path else { return }
            lost = damaged
            torn = []
        }
    }

    fileprivate struct DamagedEntry {
        var segment: SegmentID
        var header: BatchHeader
        var append: UInt8
        var path: String
        var offset: Int
    }

    /// Hands every sound entry to `body`, oldest file first. Damage in the middle of a file is skipped; what it held is
    /// missing from the chain and comes back by gossip. Torn entries of the last append are erased, since a later
    /// append would make them look flushed.
    ///
    /// - Throws: also if a file has a newer format, whose entries must not pass for damage
    package func replay(_ body: (JournalEntry) -> Void) throws(StorageFailure) -> ReplayReport {
        older = []
        var report = ReplayReport()
        for file in try found {
            let content = try DeviceRead.syncAndSalvage(file.path)
            if let found = Self.version(in: content, of: file), found > Self.version {
                throw Self.unsupported("journal format \(found)", in: file)
            }
            let ends = try Self.scan(content, of: file, into: &report, body)
            older.append((file.sequence, ends))
            sequence = max(sequence, file.sequence)
        }
        for entry in report.torn { try erase(entry) }
        return report
    }

    /// Nil if the header is lost, or left from a recycled file's earlier use.
    private static func version(in content: ByteBuffer, of file: Extent) -> UInt32? {
        guard
            let (magic, found, sequence) = content.getMultipleIntegers(
                at: 0, endianness: .little, as: (UInt32, UInt32, UInt64).self),
            magic == JournalEntry.magic, sequence == file.sequence
        else { return nil }
        return found
    }

    private static func unsupported(_ what: String, in file: Extent) -> StorageFailure {
        StorageFailure("read \(what), which needs the borealis that wrote it", path: file.path, errno: EOPNOTSUPP)
    }

    /// Bypasses the page cache, where a write may fail because a block nearby is unreadable.
    private func erase(_ entry: DamagedEntry) throws(StorageFailure) {
        let within = entry.offset % JournalFile.alignment
        guard let bytes = try DeviceRead.blockPastPageCache(entry.path, at: entry.offset - within) else {
            throw StorageFailure("erase a torn entry", path: entry.path, errno: EIO)
        }
        var block = ByteBuffer(bytes: bytes)
        block.setInteger(UInt64(0), at: within)
        try JournalFile.overwrite(entry.path, at: entry.offset - within, with: block)
    }

    /// Hands every sound entry of a file of a journal in use to `body`; none if it has been recycled meanwhile. Scan
    /// files in order, with the same `report`. Scanning the current file requires the owner's lock.
    package static func scan(
        _ file: Extent, into report: inout ReplayReport, _ body: (JournalEntry) -> Void
    ) throws(StorageFailure) {
        guard let content = try DeviceRead.fresh(file.path, count: file.bytes, patching: .few) else { return }
        _ = try scan(content, of: file, into: &report, body)
    }

    /// - Returns: for each segment with batches in the file, the highest end of one
    private static func scan(
        _ content: ByteBuffer, of file: Extent, into report: inout ReplayReport, _ body: (JournalEntry) -> Void
    ) throws(StorageFailure) -> [SegmentID: LSN] {
        var ends: [SegmentID: LSN] = [:]
        try walk(content, of: file) { parsed, at in
            switch parsed {
            case .entry(let entry, let append, _):
                report.entries += 1
                report.note(append: append, in: file.path)
                if case .batch(let header, _) = entry.record {
                    ends[entry.segment, default: .zero].raise(to: header.end)
                }
                body(entry)
            case .damaged(let segment, let header, let append, _):
                report.note(append: append, in: file.path)
                ends[segment, default: .zero].raise(to: header.end)
                report.torn.append(
                    DamagedEntry(segment: segment, header: header, append: append, path: file.path, offset: at))
            case .unknown, .nothing: break
            }
        }
        return ends
    }

    /// Visits each entry of a file, sound or damaged, with its offset.
    private static func walk(
        _ content: ByteBuffer, of file: Extent, _ visit: (JournalEntry.Parsed, Int) -> Void
    ) throws(StorageFailure) {
        var at = headerBytes
        var last = at
        while at + JournalEntry.frontBytes <= content.writerIndex {
            let parsed = JournalEntry.parse(content, at: at, sequence: file.sequence)
            visit(parsed, at)
            switch parsed {
            case .entry(_, _, let next):
                at = next
                last = next
            case .damaged(_, _, _, let next): at = next
            case .unknown(let kind): throw unsupported("a journal entry of kind \(kind)", in: file)
            case .nothing:
                // A torn tail, or damage with sound entries after it: look for the next entry, but not past a
                // stretch that no entry could bridge.
                if at - last > JournalEntry.frontMax + JournalEntry.payloadMax { at = content.writerIndex }
                at = JournalEntry.nextMagic(in: content, from: at + JournalEntry.alignment)
            }
        }
    }

    /// Whether the next file has to start with each segment's state.
    package var isCheckpointDue: Bool {
        bytesWritten - checkpoint.end >= Self.checkpointPause.lengths * checkpoint.bytes
            || sequence - checkpoint.sequence + 1 >= Self.checkpointPause.files
    }

    /// Opens a fresh file to append to. Called once after `replay`, and whenever the current one is full.
    /// - Parameter checkpoint: each segment's state; nil, if none is due, keeps the files since the last one
    package func rotate(checkpoint: [JournalEntry]?) throws(StorageFailure) {
        try startFile(checkpoint: checkpoint, made: spares.take)
    }

    /// Recycles files although the disk has no room for the next one. The floors that release them must be on disk
    /// first, so the checkpoint gets a short file of its own. Call `rotate` afterwards.
    /// - Parameter released: up to where the checkpoint makes a segment's parts obsolete; nil for an unknown segment
    package func makeRoom(checkpoint: [JournalEntry], released: (SegmentID) -> LSN?) throws(StorageFailure) {
        closeFile()
        guard let oldest = older.first, Self.isReleased(oldest.ends, released) else { return }
        do { try startFile(checkpoint: checkpoint, made: spares.takeReserve) } catch {
            // Otherwise each retry would leave a file.
            if current.take() != nil { unlink(path(of: sequence)) }
            throw error
        }
        closeFile()
        recycle(released: released)
    }

    private func closeFile() {
        if current.take() != nil { older.append((sequence, currentEnds)) }
    }

    private func startFile(
        checkpoint: [JournalEntry]?, made make: (_ path: String) throws(StorageFailure) -> Void
    ) throws(StorageFailure) {
        closeFile()
        cutOffFailedAppends()
        guard sequence < .max else {
            throw StorageFailure("number the next journal file", path: self.path(of: sequence), errno: EOVERFLOW)
        }
        let next = sequence + 1
        let path = path(of: next)
        try make(path)
        let file = try JournalFile(path)
        sequence = next
        currentEnds = [:]
        current = file
        offset = 0
        var header = ByteBuffer()
        header.writeMultipleIntegers(JournalEntry.magic, Self.version, next, endianness: .little)
        header.writeRepeatingByte(0, count: Self.headerBytes - header.readableBytes)
        let failure = write(checkpoint ?? [], after: header, to: file)
        guard failure == 0 else { throw StorageFailure("start journal file \(next)", path: path, errno: failure) }
        do { try Directory.sync(directory) } catch { throw StorageFailure(file: error) }
        if checkpoint != nil { self.checkpoint = (next, UInt64(offset), bytesWritten) }
        newestDurable = next
        // Commits do not depend on the record, so they go on if it fails.
        _ = end?.record(next, bytes: (try? Self.length(of: path)) ?? 0)
        // The record no longer stands in the way of any.
        cutOffFailedAppends()
    }

    /// One broken file must not keep the journal from going on in another.
    private func cutOffFailedAppends() {
        failedAppends = failedAppends.filter { !cutOff(at: $0.value, inFile: $0.key) }
    }

    /// A later file would make the remains of a failed append look flushed and damaged, which can block a takeover.
    /// They are not overwritten, because their blocks may be bad. The file is then too short to be reused.
    /// - Returns: whether they are gone
    private func cutOff(at offset: Int, inFile sequence: UInt64) -> Bool {
        // A start must not take this for a loss. On a full btrfs, only this cut may make room for a new record.
        if sequence == newestDurable, let end {
            guard end.record(sequence, bytes: UInt64(offset)) || end.remove() else { return false }
        }
        let fd = open(path(of: sequence), O_WRONLY | O_CLOEXEC)
        guard fd >= 0 else { return errno == ENOENT }
        defer { close(fd) }
        return ftruncate(fd, off_t(offset)) == 0 && fsync(fd) == 0
    }

    /// A closure that prepares the next file, once this one is half full. It is slow, and needs no lock.
    package var preparation: (() throws -> Void)? {
        guard offset > fileBytes / 2 else { return nil }
        return { [spares] in try spares.prepareAhead() }
    }

    // MARK: Appending

    /// Whether the entries fit the current file; if not, `rotate` first.
    package func fits(_ entries: [JournalEntry]) -> Bool {
        var bytes = 2 * JournalFile.alignment
        for entry in entries {
            let one = (entry.payload?.readableBytes ?? 0) + frontBound(entry) + JournalEntry.alignment
            bytes += one * (1 + entry.twins.count) * (entry.record.isVital ? 2 : 1)
        }
        return offset + bytes <= fileBytes
    }

    private func frontBound(_ entry: JournalEntry) -> Int {
        if case .batch(let header, _) = entry.record { return 256 + 4 * header.participants.count }
        front.clear()
        entry.writeFront(to: &front, sequence: sequence, append: appends)
        return front.readableBytes
    }

    /// Writes and flushes. On failure none of the entries count, and the caller treats the device as failed.
    package func append(_ entries: [JournalEntry]) throws(StorageFailure) {
        let failure = current.map { write(entries, to: $0) } ?? EBADF
        flushes += 1
        if failure != 0, current != nil { failedAppends[sequence] = offset }
        guard failure == 0 else { throw StorageFailure("append to the journal", path: directory, errno: failure) }
    }

    /// - Parameter header: the file header, for the first write to a file
    private func write(_ entries: [JournalEntry], after header: ByteBuffer? = nil, to file: JournalFile) -> Int32 {
        appends &+= 1
        file.begin(at: offset)
        if let header { file.add(header) }
        let later = Self.laterNodes(of: entries)
        for isSecondHalf in [false, true] {
            for entry in entries {
                let isWritten = add(entry, to: file) { entry.record.isVital || later.contains($0) == isSecondHalf }
                guard isWritten else { return EMSGSIZE }
            }
            file.pad(toMultipleOf: JournalFile.alignment)
        }
        let length = file.end - offset
        let failure = file.finish()
        if failure == 0 {
            bytesWritten += UInt64(length)
            offset += length
        }
        return failure
    }

    /// The nodes whose batches go into the second half of an append.
    private static func laterNodes(of entries: [JournalEntry]) -> ArraySlice<NodeID> {
        var nodes: [NodeID] = []
        for entry in entries { entry.forEachNode { if !nodes.contains($0) { nodes.append($0) } } }
        return nodes.count > Membership.copiesPerZone ? nodes.sorted().suffix(nodes.count / 2) : []
    }

    /// Adds the entry once for each of its nodes that is wanted.
    /// - Returns: false if replay would reject it, because its front is too long
    private func add(_ entry: JournalEntry, to file: JournalFile, isWanted: (NodeID) -> Bool) -> Bool {
        front.clear()
        entry.forEachNode { node in
            guard isWanted(node) else { return }
            if front.readableBytes == 0 { entry.writeFront(to: &front, sequence: sequence, append: appends) }
            guard front.readableBytes <= JournalEntry.frontMax else { return }
            JournalEntry.address(&front, to: node)
            file.add(front)
            if let payload = entry.payload { file.add(payload) }
            file.pad(toMultipleOf: JournalEntry.alignment)
            note(SegmentID(volume: entry.segment.volume, group: entry.segment.group, node: node), entry.record)
        }
        return front.readableBytes <= JournalEntry.frontMax
    }

    private func note(_ segment: SegmentID, _ record: SegmentRecord) {
        if case .batch(let header, _) = record { currentEnds[segment, default: .zero].raise(to: header.end) }
    }

    // MARK: Recycling

    /// For each file, oldest first, the highest batch end of each segment that the file is kept for.
    package var ends: [[SegmentID: LSN]] { older.map(\.ends) + [currentEnds] }

    /// Stops retaining the files up to `last` for these segments, whose entries have been copied to later files.
    package func release(_ segments: some Collection<SegmentID>, through last: UInt64) {
        for place in older.indices where older[place].sequence <= last {
            for id in segments { older[place].ends[id] = nil }
        }
    }

    /// Recycles files, oldest first, as long as none of their batches is needed.
    ///
    /// - Parameters:
    ///   - limit: sequence of the first file that is to stay
    ///   - released: the LSN up to which a segment's batches are not needed any more; nil for an unknown segment
    package func recycle(before limit: UInt64 = .max, released: (SegmentID) -> LSN?) {
        while let oldest = older.first, oldest.sequence < min(limit, checkpoint.sequence),
            Self.isReleased(oldest.ends, released)
        {
            older.removeFirst()
            spares.give(path(of: oldest.sequence))
        }
    }

    private static func isReleased(_ ends: [SegmentID: LSN], _ released: (SegmentID) -> LSN?) -> Bool {
        ends.allSatisfy { segment, end in (released(segment) ?? end) >= end }
    }

    /// A closure that deletes the recycled files that are not worth keeping. It is slow, and needs no lock.
    package var trimming: () -> Void { { [spares] in spares.trim() } }

    // MARK: Reading concurrently with appends

    /// A file and the length written so far. Those bytes do not change until the file is recycled.
    package struct Extent: Sendable {
        fileprivate var path: String
        package var sequence: UInt64
        fileprivate var bytes: Int
    }

    /// All that has been appended and not recycled, oldest first; the last one is being appended to.
    package var extents: [Extent] {
        // A long checkpoint makes a file longer than others.
        let full = older.map { (sequence: $0.sequence, bytes: Int.max) }
        let all = current == nil ? full : full + [(sequence, offset)]
        return all.map { Extent(path: path(of: $0.sequence), sequence: $0.sequence, bytes: $0.bytes) }
    }

    /// The extents that may hold a segment's batches that end at `end` or later.
    package func extents(of segment: SegmentID, from end: LSN) -> [Extent] {
        let others = Set(older.filter { $0.ends[segment] ?? .zero < end }.map(\.sequence))
        return extents.filter { !others.contains($0.sequence) }
    }

    /// Reads a file from the disk and hands every sound entry to `body`; none if the file has been recycled meanwhile.
    /// Needs no lock.
    /// - Parameter includesDamaged: also hands over damaged parts, without a payload
    package static func read(
        _ extent: Extent, patching: Patching = .all, includesDamaged: Bool = false, _ body: (JournalEntry) -> Void
    ) throws(StorageFailure) {
        guard let content = try DeviceRead.fresh(extent.path, count: extent.bytes, patching: patching) else { return }
        try walk(content, of: extent) { parsed, _ in
            switch parsed {
            case .entry(let entry, _, _): body(entry)
            case .damaged(let segment, let header, _, _):
                if includesDamaged { body(JournalEntry(segment: segment, record: .batch(header, vdl: .zero))) }
            case .unknown, .nothing: break
            }
        }
    }

    private func path(of sequence: UInt64) -> String { "\(directory)/journal-\(sequence.paddedHexadecimal)" }

    /// What there is at start-up, oldest first.
    private var found: [Extent] {
        get throws(StorageFailure) {
            let names: [String]
            do { names = try Directory.names(in: directory) } catch { throw StorageFailure(file: error) }
            return names.compactMap { name in
                guard name.hasPrefix("journal-"), let sequence = UInt64(name.dropFirst(8), radix: 16) else {
                    return nil
                }
                return Extent(path: "\(directory)/\(name)", sequence: sequence, bytes: .max)
            }.sorted { $0.sequence < $1.sequence }
        }
    }
}

extension LSN {
    fileprivate mutating func raise(to other: LSN) { if other > self { self = other } }
}
