// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc
internal import Locks
internal import NamespaceCore
internal import StorageNode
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
    /// By the mount's id. Files without an entry are read under their own id, through the namespace that was mounted.
    var ids: [FileID: FileID] = [:]
    /// Maps the counterparts' chunks to groups. It is as of a read point, and no older than any eviction.
    var view: (lsn: LSN, namespace: Namespace)?
    /// The writer had created all of the mount's files below this id by the read point.
    var createdBelow = FileID.none
}

extension VolumeDriver {
    private static let pageLSNBytes = 8

    /// Whether the volume has a mount's file. If so, its blocks are read from there from now on. May ask a storage
    /// node.
    ///
    /// To be called before the file is opened: if it still exists then, the writer had not replaced it by the read
    /// point.
    func findCounterpart(of file: CachedFile) throws -> Bool {
        let wasMounted = core.withLock { file.id <= $0.namespace?.maximumFileID ?? .none }
        guard configuration.replayed != nil else { return wasMounted }
        let (lsn, required, view, createdBelow) = core.withLock {
            ($0.vdl, $0.required, $0.counterparts.view, $0.counterparts.createdBelow)
        }
        guard wasMounted || file.id < createdBelow else { return false }
        let namespace =
            if let view, view.lsn == lsn { view.namespace } else {
                try readNamespace(at: lsn, required: required, recovered: nil)
            }
        return core.withLock { core in
            core.counterparts.view = (lsn, namespace)
            let expected = wasMounted ? file.id : core.counterparts.ids[file.id]
            guard let id = namespace.fileID(at: file.path), id == expected ?? id else { return false }
            core.counterparts.ids[file.id] = id
            return true
        }
    }

    /// What a fetch of these chunks would get now, by their offsets.
    func volumeCopies(of chunks: [UInt64], in file: FileID) throws -> [UInt64: [UInt8]] {
        var copies: [UInt64: [UInt8]] = [:]
        for offset in chunks where !keeper.isStopping {
            var copy = [UInt8](repeating: 0, count: Int(BX_FETCH_BYTES))
            try copy.withUnsafeMutableBytes { try read(file, offset: offset, into: $0, patience: 0) }
            copies[offset] = copy
        }
        return copies
    }

    /// The blocks of a locked chunk that match the volume's copy or are already absent.
    func blocks(of fd: Int32, at offset: UInt64, matching copy: [UInt8]) -> [Range<UInt64>] {
        let blockBytes = Int(BX_BLOCK)
        let isByLSN = configuration.replayed != nil
        var local = [UInt8](repeating: 0, count: isByLSN ? Self.pageLSNBytes : blockBytes)
        return stride(from: 0, to: copy.count, by: blockBytes).compactMap { at in
            let block = offset + UInt64(at)..<offset + UInt64(at + blockBytes)
            if bx_next_data(fd, Int64(block.lowerBound)) >= block.upperBound { return block }
            guard pread(fd, &local, local.count, off_t(block.lowerBound)) == local.count,
                !isByLSN || local.contains(where: { $0 != 0 })
            else { return nil }
            return copy.withUnsafeBytes { memcmp($0.baseAddress! + at, local, local.count) } == 0 ? block : nil
        }
    }
}
