// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc
internal import Locks
internal import NamespaceCore
internal import Threads
internal import VolumeModel

/// Which of the volume's files a mount's files correspond to, so that their blocks can be evicted and fetched again.
///
/// A mount's writes reach no storage node, so it evicts a block only after comparing it with the volume's at the read
/// point:
///
/// - With a fixed read point, the bytes must be equal. What the engine has changed stays.
/// - An engine that replays the writer's page changes produces the same pages, except for hint bits. Here the page LSNs
///   must be equal, which happens once the writer has flushed the page and the read point has passed that write. The
///   block is then like one that replay never touched (`moveReadPoint`). A page without an LSN stays, because the
///   volume may still show an older version.
///
/// A file that replay has created has an id of the mount's own. Its counterpart is the volume's file at the same path.
struct Counterparts {
    /// The highest id at mount time. Files up to it have the same id in the volume.
    var lastMounted = FileID.none
    /// The counterparts of later files, by the mount's id.
    var ids: [FileID: FileID] = [:]
    /// The writer had created all of the mount's files below this id by the read point.
    var createdBelow = FileID.none

    /// The volume's id for one of the mount's files.
    subscript(file: FileID) -> FileID? { file <= lastMounted ? file : ids[file] }
}

extension VolumeDriver {
    private static let pageLSNBytes = 8

    /// Whether the volume has a mount's file. If so, its blocks are read from there from now on. May ask a storage
    /// node.
    ///
    /// To be called before the file is opened: if it still exists then, the writer had not replaced it by the read
    /// point.
    func findCounterpart(of file: CachedFile) throws -> Bool {
        let (wasMounted, createdBelow) = core.withLock {
            (file.id <= $0.counterparts.lastMounted, $0.counterparts.createdBelow)
        }
        guard configuration.replayed != nil else { return wasMounted }
        guard wasMounted || file.id < createdBelow, let id = try refreshView().fileID(at: file.path) else {
            return false
        }
        guard !wasMounted else { return id == file.id }
        return core.withLock { core in
            guard id == core.counterparts.ids[file.id] ?? id else { return false }
            core.counterparts.ids[file.id] = id
            return true
        }
    }

    /// A sequence is a single page. Its log record is ahead of the writer's page, which changes without a new LSN, so
    /// the volume's copy would take a reader back.
    func mayBeSequence(_ file: Ring.File) -> Bool { configuration.replayed != nil && file.size <= BX_BLOCK }

    /// What a fetch of a chunk would get now.
    struct VolumeCopy {
        var bytes = [UInt8](repeating: 0, count: Int(BX_FETCH_BYTES))
        /// The blocks that may not have been read.
        var skipped: UInt16
    }

    /// Reads a chunk from its first present block to its last. After random reads, that is often a single one.
    func volumeCopy(of chunk: UInt64, in file: FileID, absent: UInt16) throws -> VolumeCopy {
        var copy = VolumeCopy(skipped: absent)
        let (present, blockBytes) = (~absent, Int(BX_BLOCK))
        guard present != 0 else { return copy }
        let start = present.trailingZeroBitCount * blockBytes
        let end = (UInt16.bitWidth - present.leadingZeroBitCount) * blockBytes
        try copy.bytes[start..<end].withUnsafeMutableBytes {
            try read(file, offset: chunk + UInt64(start), into: $0, retryNanoseconds: 0)
        }
        return copy
    }

    /// The blocks of a locked chunk that match the volume's copy or are already absent.
    func blocks(of fd: Int32, at offset: UInt64, absent: UInt16, matching copy: VolumeCopy) -> [Range<UInt64>] {
        let blockBytes = Int(BX_BLOCK)
        let mask = configuration.replayed?.versionMask
        var local = [UInt8](repeating: 0, count: mask?.count ?? blockBytes)
        return stride(from: 0, to: copy.bytes.count, by: blockBytes).compactMap { at -> Range<UInt64>? in
            let block = offset + UInt64(at)..<offset + UInt64(at + blockBytes)
            let bit = bx_mask_of(block.lowerBound, block.upperBound)
            if absent & bit != 0 { return block }
            guard copy.skipped & bit == 0, pread(fd, &local, local.count, off_t(block.lowerBound)) == local.count
            else { return nil }
            if let mask { return Self.isSameVersion(local, copy.bytes[at...], mask: mask) ? block : nil }
            let difference = copy.bytes.withUnsafeBytes { memcmp($0.baseAddress! + at, local, local.count) }
            return difference == 0 ? block : nil
        }
    }

    private static func isSameVersion(_ page: [UInt8], _ other: ArraySlice<UInt8>, mask: [UInt8]) -> Bool {
        page.prefix(pageLSNBytes).contains { $0 != 0 }
            && zip(zip(page, other), mask).allSatisfy { bytes, bits in (bytes.0 ^ bytes.1) & bits == 0 }
    }
}
