// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import LogWire
internal import NIOCore
internal import NamespaceCore
internal import VolumeModel

/// Turns ring entries into records: assigns LSNs, routes content to protection groups, keeps the live namespace.
///
/// One engine call becomes one or more records, the last of which is flagged as a consistency point; a batch never ends
/// inside a call. Content of (file, chunk) belongs to the group that the namespace maps the chunk to; an unmapped chunk
/// belongs to group 0. A chunk that lies wholly beyond the file's end when the file grows over it is mapped to the
/// group that is being filled, if that is not group 0 (`fill`).
///
/// Changes to a file that has lost its last name make no records. Storage has dropped its content, and nothing would
/// drop it again.
final class BatchBuilder {
    let epoch: VolumeEpoch
    let chunkBytes: UInt64
    private(set) var position: LSN
    private(set) var start: LSN
    var namespace: Namespace
    /// Where new chunks go.
    var fill: GroupID
    /// Content bytes that `fill` held when it was chosen, plus those routed to it since.
    var fillBytes: UInt64
    private(set) var records: UInt64 = 0
    private var parts: [Part]
    /// The ranges of the write being added.
    private var ranges: [bx_range] = []

    /// One group's records of the batch under construction.
    private final class Part {
        let group: GroupID
        var encoder: RecordEncoder
        init(_ group: GroupID) {
            self.group = group
            encoder = RecordEncoder(reusing: ByteBuffer())
        }
    }

    init(
        epoch: VolumeEpoch, position: LSN, namespace: Namespace, chunkBytes: UInt64, fill: GroupID,
        fillBytes: UInt64
    ) {
        self.epoch = epoch
        self.position = position
        start = position
        self.namespace = namespace
        self.chunkBytes = chunkBytes
        self.fill = fill
        self.fillBytes = fillBytes
        parts = [Part(.namespace)]
    }

    /// Why an entry was refused. No later entry is accepted, because a log with a gap is not a crash state.
    private(set) var refusal: String?

    /// Bytes of records gathered since the last `take`.
    var bytes: Int { Int(position.value - start.value) }
    var isEmpty: Bool { position == start }

    /// Larger buffers, in bytes, are kept only while batches keep filling a good part of them, as in a bulk load.
    /// Growing one anew for each batch would spend a third of the pump's time on page faults and copies.
    private static let keptBytesMax = 64 << 10

    /// Seals the gathered parts, group 0's first (empty if only others have records), and starts the next batch.
    /// - Parameter seal: turns a group's records into a payload; must not keep the buffer, which the next batch reuses
    func take(_ seal: (GroupID, ByteBuffer, _ start: LSN, _ end: LSN) -> ByteBuffer) -> (
        start: LSN, end: LSN, parts: [(group: GroupID, payload: ByteBuffer)]
    ) {
        let from = start
        start = position
        var taken: [(group: GroupID, payload: ByteBuffer)] = []
        // A volume may have thousands of groups, of which a batch touches few.
        parts.removeAll { $0.group != .namespace && $0.encoder.isEmpty }
        for part in parts {
            taken.append((part.group, seal(part.group, part.encoder.buffer, from, position)))
            part.encoder.restart(keepingBytes: max(Self.keptBytesMax, 16 * part.encoder.buffer.readableBytes))
        }
        return (from, position, taken)
    }

    private func part(_ group: GroupID) -> Part {
        if let found = parts.first(where: { $0.group == group }) { return found }
        let made = Part(group)
        parts.append(made)
        return made
    }

    private var names: Part { parts[0] }

    // MARK: Entries

    /// Adds one engine call. The entry's memory is not referred to afterwards.
    /// - Parameter size: of the entry with its body, bytes
    /// - Returns: false if there is a `refusal`; the entry has no effect then
    func add(_ entry: UnsafeMutablePointer<bx_entry>, size: Int) -> Bool {
        if refusal == nil, !encode(entry, size: size) { refusal = "the engine's ring has a malformed entry" }
        return refusal == nil
    }

    /// - Returns: false if the entry is malformed
    private func encode(_ entry: UnsafeMutablePointer<bx_entry>, size: Int) -> Bool {
        let head = entry.pointee
        guard isPossible(head) else { return false }
        let body = UnsafeRawBufferPointer(
            start: UnsafeRawPointer(entry) + MemoryLayout<bx_entry>.size,
            count: min(Int(head.body_length), size - MemoryLayout<bx_entry>.size))
        let file = FileID(head.file)
        switch Int(head.op) {
        case BX_OP_WRITE: guard write(file, head, body) else { return false }
        case BX_OP_ZERO: zero(file, head)
        case BX_OP_SIZE: resize(file, to: head.offset)
        case BX_OP_CREATE: name(.create, file, mode: UInt32(truncatingIfNeeded: head.offset), body)
        case BX_OP_RENAME:
            guard twoNames(.rename, file, body, isSecondNew: Int(head.flags) & Int(BX_NEW_NAME) != 0) else {
                return false
            }
        case BX_OP_LINK: guard twoNames(.link, file, body) else { return false }
        case BX_OP_UNLINK: name(.unlink, file, mode: 0, body)
        case BX_OP_MKDIR: name(.makeDirectory, .none, mode: UInt32(truncatingIfNeeded: head.offset), body)
        case BX_OP_RMDIR: name(.removeDirectory, .none, mode: 0, body)
        case BX_OP_SYMLINK: guard twoNames(.symlink, .none, body) else { return false }
        case BX_OP_CHMOD: name(.changeMode, .none, mode: UInt32(truncatingIfNeeded: head.offset), body)
        case BX_OP_MARKER: name(.marker, .none, mode: 0, body)
        default: return false
        }
        records += 1
        return true
    }

    /// How far a new file's id may exceed the highest so far. Failed creations use up ids.
    private static let idsSkipped: UInt64 = 1 << 32

    /// Whether the entry's numbers are within the shim's limits. The engine's administrator can forge values whose sums
    /// would overflow.
    private func isPossible(_ head: bx_entry) -> Bool {
        let longest = UInt64(BX_FILE_MAX)
        guard head.offset <= longest, head.length <= longest - head.offset, head.file_size <= longest,
            Int(head.body_length) <= 2 * Int(BX_WRITE_MAX)
        else { return false }
        let newest = namespace.maximumFileID.value
        return head.file <= newest || head.file < .max && head.file - newest <= Self.idsSkipped
    }

    /// Copies the ranges of a write, which the engine could change while they are used.
    /// - Returns: false unless the ranges are in order, lie within the call and match the data's length. No layer could
    ///   be built from any other record.
    private func takeRanges(_ table: UnsafeRawBufferPointer, of head: bx_entry, dataBytes: Int) -> Bool {
        ranges.removeAll(keepingCapacity: true)
        ranges.append(contentsOf: table.bindMemory(to: bx_range.self))
        var end: UInt64 = 0
        var bytes = 0
        for range in ranges {
            guard range.length > 0, UInt64(range.at) >= end else { return false }
            end = UInt64(range.at) + UInt64(range.length)
            bytes += Int(range.length)
        }
        return end <= min(head.length, UInt64(UInt32.max)) && bytes == dataBytes
    }

    /// Marks the wall-clock time in the log.
    func timestamp(microseconds: UInt64) {
        position = names.encoder.timestamp(
            microseconds: microseconds, flags: RecordHeader.consistencyPoint, epoch: epoch, position: position)
        records += 1
    }

    private func write(_ file: FileID, _ head: bx_entry, _ body: UnsafeRawBufferPointer) -> Bool {
        let tableBytes = Int(head.ranges) * MemoryLayout<bx_range>.stride
        guard tableBytes <= body.count else { return false }
        let data = UnsafeRawBufferPointer(rebasing: body[tableBytes...])
        let table = UnsafeRawBufferPointer(rebasing: body[..<tableBytes])
        guard takeRanges(table, of: head, dataBytes: data.count) else { return false }
        guard let size = namespace.size(of: file) else { return true }
        let grows = head.file_size > size
        if grows { grow(file, to: head.file_size) }
        let last = grows ? 0 : RecordHeader.consistencyPoint
        if let first = ranges.first, let final = ranges.last {
            let firstChunk = (head.offset + UInt64(first.at)) / chunkBytes
            let lastChunk = (head.offset + UInt64(final.at) + UInt64(final.length) - 1) / chunkBytes
            if firstChunk == lastChunk {
                let target = part(route(file, chunk: firstChunk))
                position = ranges.withUnsafeBufferPointer { ranges in
                    target.encoder.write(
                        file: file, offset: head.offset, ranges: ranges, data: data, flags: last, epoch: epoch,
                        position: position)
                }
            } else {
                writeAcross(file, head, data, lastFlags: last)
            }
        }
        if grows { setSize(file, head.file_size) }
        return true
    }

    /// A write that spans several chunks: one record per chunk, all in one batch.
    private func writeAcross(_ file: FileID, _ head: bx_entry, _ data: UnsafeRawBufferPointer, lastFlags: UInt8) {
        var pieces: [(chunk: UInt64, ranges: [bx_range], data: [UInt8])] = []
        var consumed = 0
        for range in ranges {
            var at = UInt64(range.at)
            var left = UInt64(range.length)
            while left > 0 {
                let absolute = head.offset + at
                let chunk = absolute / chunkBytes
                let piece = min(left, (chunk + 1) * chunkBytes - absolute)
                let bytes = data[consumed..<min(consumed + Int(piece), data.count)]
                if pieces.last?.chunk != chunk { pieces.append((chunk, [], [])) }
                pieces[pieces.count - 1].ranges.append(
                    bx_range(at: UInt32(truncatingIfNeeded: at), length: UInt32(truncatingIfNeeded: piece)))
                pieces[pieces.count - 1].data.append(contentsOf: bytes)
                consumed += Int(piece)
                at += piece
                left -= piece
            }
        }
        for (index, piece) in pieces.enumerated() {
            let target = part(route(file, chunk: piece.chunk))
            let flags = index == pieces.count - 1 ? lastFlags : 0
            position = piece.ranges.withUnsafeBufferPointer { ranges in
                piece.data.withUnsafeBytes { data in
                    target.encoder.write(
                        file: file, offset: head.offset, ranges: ranges, data: data, flags: flags, epoch: epoch,
                        position: position)
                }
            }
        }
    }

    private func zero(_ file: FileID, _ head: bx_entry) {
        guard let size = namespace.size(of: file) else { return }
        let end = head.offset + head.length
        let grows = head.flags & UInt16(BX_KEEP_SIZE) == 0 && end > size
        // Zeros beyond the old end need no record: nothing was ever there, or a shrink has zeroed it.
        if head.offset < size {
            let groups = namespace.groups(of: file, from: head.offset, to: min(end, size), chunkBytes: chunkBytes)
            for (index, group) in groups.enumerated() {
                let flags = !grows && index == groups.count - 1 ? RecordHeader.consistencyPoint : 0
                position = part(group).encoder.zero(
                    file: file, offset: head.offset, length: min(end, size) - head.offset, flags: flags, epoch: epoch,
                    position: position)
            }
        }
        if grows {
            grow(file, to: end)
            setSize(file, end)
        }
    }

    private func resize(_ file: FileID, to size: UInt64) {
        guard let old = namespace.size(of: file) else { return }
        guard size < old else {
            grow(file, to: size)
            return setSize(file, size)
        }
        let groups = namespace.groups(of: file, from: size, to: old, chunkBytes: chunkBytes)
        // The size first: a prefix that ends between the two shows the shorter file, never zeros inside the old one.
        setSize(file, size, flags: groups.isEmpty ? RecordHeader.consistencyPoint : 0)
        for (index, group) in groups.enumerated() {
            let flags = index == groups.count - 1 ? RecordHeader.consistencyPoint : 0
            position = part(group).encoder.zero(
                file: file, offset: size, length: 0, flags: flags, epoch: epoch, position: position)
        }
    }

    private func setSize(_ file: FileID, _ size: UInt64, flags: UInt8 = RecordHeader.consistencyPoint) {
        position = names.encoder.setSize(file: file, size: size, flags: flags, epoch: epoch, position: position)
        try? namespace.setSize(file, size)
    }

    /// - Parameter isSecondNew: whether the engine found nothing at the second path
    /// - Returns: false unless the body has two paths. A record with fewer would make the namespace permanently
    ///   unreadable.
    private func twoNames(_ kind: RecordKind, _ file: FileID, _ body: UnsafeRawBufferPointer, isSecondNew: Bool = false)
        -> Bool
    {
        // Copied, because the engine could change the paths after the check.
        let copy = Array(body)
        guard let gap = copy.dropLast().firstIndex(of: 0) else { return false }
        let second = String(decoding: copy[(gap + 1)...].prefix { $0 != 0 }, as: UTF8.self)
        // PostgreSQL makes a WAL file anew if it misses it, which would replace the volume's.
        guard !isSecondNew || namespace.entry(at: second) == nil else {
            refusal = "something other than the engine has removed \(second) from the local cache"
            return true
        }
        copy.withUnsafeBytes { name(kind, file, mode: 0, $0) }
        return true
    }

    private func name(_ kind: RecordKind, _ file: FileID, mode: UInt32, _ body: UnsafeRawBufferPointer) {
        let text = body.last == 0 ? UnsafeRawBufferPointer(rebasing: body.dropLast()) : body
        let before = position
        position = names.encoder.name(
            kind, file: file, mode: mode, paths: text, flags: RecordHeader.consistencyPoint, epoch: epoch,
            position: position)
        guard kind != .marker else { return }
        // Apply the encoded record itself, so that the driver's namespace matches what a reader of the log would build.
        let length = Int(position.value - before.value)
        var bytes = names.encoder.buffer
        bytes.moveReaderIndex(to: bytes.writerIndex - length)
        var decoder = RecordDecoder(bytes)
        guard let record = try? decoder.next() else { return }
        let doomed = doomedFile(record)
        do {
            if let orphan = try namespace.apply(record), let doomed, doomed.id == orphan {
                drop(orphan, of: doomed.groups)
            }
        } catch {
            // The cache has gained a name that the volume cannot. What is written under it would be lost.
            guard [.create, .rename, .link, .makeDirectory, .symlink].contains(kind) else { return }
            refusal = "something other than the engine has changed the local cache: in the volume, \(error)"
        }
    }

    /// The file whose last name the operation may remove, and the groups that hold its content.
    private func doomedFile(_ record: Record) -> (id: FileID, groups: [GroupID])? {
        let path: String
        switch record.body {
        case .unlink(let name): path = name
        case .rename(_, let to): path = to
        default: return nil
        }
        guard let id = namespace.fileID(at: path), let size = namespace.size(of: id) else { return nil }
        return (id, namespace.groups(of: id, from: 0, to: size, chunkBytes: chunkBytes))
    }

    /// Tells the content groups that a file is gone.
    private func drop(_ file: FileID, of groups: [GroupID]) {
        for group in groups {
            position = part(group).encoder.drop(
                file: file, flags: RecordHeader.consistencyPoint, epoch: epoch, position: position)
        }
    }

    // MARK: Routing

    /// The most chunks that one call maps, normally 256 GiB; the rest stay in group 0. Each takes a record, and a part
    /// has to fit in a journal.
    private static let chunksMax: UInt64 = 16384

    /// Maps the chunks that lie wholly beyond the old end to the group that is being filled.
    private func grow(_ file: FileID, to size: UInt64) {
        let old = namespace.size(of: file) ?? 0
        guard size > old else { return }
        // Wrapping add: the sizes of sparse files can overflow the sum.
        fillBytes &+= size - old
        guard fill != .namespace else { return }
        let (first, end) = ((old + chunkBytes - 1) / chunkBytes, (size + chunkBytes - 1) / chunkBytes)
        for chunk in first..<min(end, first + Self.chunksMax) {
            position = names.encoder.mapChunk(
                file: file, chunk: chunk, group: fill, flags: 0, epoch: epoch, position: position)
            try? namespace.mapChunk(file, chunk, fill)
        }
    }

    private func route(_ file: FileID, chunk: UInt64) -> GroupID {
        namespace.group(of: file, chunk: chunk) ?? .namespace
    }
}
