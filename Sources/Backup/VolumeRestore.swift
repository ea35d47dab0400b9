// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Foundation
internal import Glibc
package import Keyring
internal import LayerCore
internal import LayerStore
internal import NIOCore
internal import NamespaceCore
internal import ObjectStore
internal import VolumeDriver
internal import VolumeModel

/// The source volume and the state of it to restore into a new volume.
package struct RestoreSource: Codable, Hashable, Sendable {
    /// The object store's address.
    package var store: String
    /// Where the region keeps its backups now, if that has changed. They may have been moved there.
    package var newerStore: String?
    package var volume: String
    /// The restore point's LSN, which is also the LSN to restore unless `time` is set.
    package var point: UInt64
    /// Microseconds since 1970.
    package var time: UInt64?
    package var chunkBytes: UInt64
    package var dataKey: WrappedKey
    /// As in ``ClusterNote``.
    package var isSigned: Bool?

    package init(store: String, volume: String, point: UInt64, time: UInt64?, note: ClusterNote) {
        self.store = store
        self.volume = volume
        self.point = point
        self.time = time
        chunkBytes = note.chunkBytes
        dataKey = note.dataKey
        isSigned = note.isSigned
    }
}

/// Writes the files of a volume, as they were at one LSN, into a directory.
///
/// If the directory is the root of a new volume and this program runs under the shim, the volume is filled with them,
/// as it would be by `initdb`. The engine then recovers there, as from any prefix of its log.
package struct VolumeRestore {
    private static let readBlocks: UInt64 = 128

    private let source: RestoreSource
    private let volume: VolumeID
    private let catalog: BackupCatalog
    private let dataKey: DataKey
    private let staging: String
    private let cache = ChunkCache(bytesMax: 64 << 20)

    /// - Parameter staging: a directory for the layers; created here and removed afterwards
    package init(_ source: RestoreSource, keys: any KeyProvider, environment: [String: String], staging: String) throws
    {
        guard let volume = VolumeID(text: source.volume) else {
            throw ObjectStoreError("there is no volume `\(source.volume)`", remedy: "see `borealis backup list`")
        }
        self.source = source
        self.volume = volume
        self.staging = staging
        dataKey = try keys.unwrap(source.dataKey, context: VolumeKeys.context(volume))
        catalog = try Self.findCatalog(of: source, volume, environment: environment)
            .authenticated(by: BackupKey(dataKey, requiresSignatures: source.isSigned == true))
    }

    /// Prefers the original store: a copy in the newer one may not be complete yet.
    private static func findCatalog(
        of source: RestoreSource, _ volume: VolumeID, environment: [String: String]
    ) throws -> BackupCatalog {
        func opened(_ address: String) throws -> BackupCatalog {
            BackupCatalog(try openObjectStore(address, environment: environment))
        }
        func hasPoint(_ address: String) -> Bool { (try? opened(address).point(source.point, of: volume)) != nil }
        if let newer = source.newerStore, !hasPoint(source.store), hasPoint(newer) { return try opened(newer) }
        return try opened(source.store)
    }

    /// - Parameters:
    ///   - root: an empty directory
    ///   - owner: the account to write files as, so that its links cannot redirect writes to our files; -1 keeps the
    ///     caller's
    ///   - progress: called periodically with a status message
    package func run(into root: String, owner: (uid: Int32, gid: Int32), progress: (String) -> Void) throws {
        defer { try? FileManager.default.removeItem(atPath: staging) }
        guard let point = try catalog.point(source.point, of: volume) else {
            throw ObjectStoreError(
                "the restore point no longer exists in \(source.store)",
                remedy: "put the backups back there, or restore to another new cluster")
        }
        let stores = try fetch(point, progress)
        guard let first = stores[.namespace] else {
            throw ObjectStoreError("the restore point has no files", remedy: "choose another time or snapshot")
        }
        let timeline = try reading(.namespace) { try first.timeline(tail: TailIndex()) }
        guard let lsn = point.place(of: source.time ?? point.time, in: timeline) else {
            throw ObjectStoreError(
                "the backups no longer reach back to that time", remedy: "choose another time or snapshot")
        }
        let namespace = try reading(.namespace) { try first.namespace(at: lsn, tail: TailIndex()) }
        progress("writing the files as of \(lsn)")
        try write(namespace, at: lsn, stores, into: root, as: owner, progress)
    }

    // MARK: - Layers

    private func fetch(_ point: RestorePoint, _ progress: (String) -> Void) throws -> [GroupID: LayerStore] {
        try? FileManager.default.removeItem(atPath: staging)
        var fetched: UInt64 = 0
        var stores: [GroupID: LayerStore] = [:]
        for entry in point.groups {
            let group = GroupID(entry.group)
            let segment = try catalog.segment(volume, group, manifest: entry.manifest)
            let directory = "\(staging)/\(group)"
            try FileManager.default.createDirectory(
                atPath: directory, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
            for layer in segment.layers {
                let file = ArchivedSegment.fileName(layer.number)
                try catalog.store.get(
                    BackupCatalog.name(volume, group, layer: layer.number), file: "\(directory)/\(file)")
                fetched += layer.bytes
                progress("fetched \(fetched >> 20) of \(point.bytes >> 20) MB from the object store")
            }
            try Data(segment.encoded.readableBytesView).write(
                to: URL(fileURLWithPath: "\(directory)/\(ArchivedSegment.manifestName)"))
            let identity = ArchivedSegment.identity(volume, group)
            stores[group] = try LayerStore(
                directory: directory, identity: identity,
                sealer: Sealer(dataKey: dataKey, purpose: identity.sealingPurpose), cache: cache)
        }
        return stores
    }

    /// Reports a damaged layer by the name of its object.
    private func reading<Value>(_ group: GroupID, _ body: () throws -> Value) throws -> Value {
        do { return try body() } catch LayerStoreError.damaged(let layer, _, let what) {
            throw ObjectStoreError(
                "the backup object \(BackupCatalog.name(volume, group, layer: layer)) is damaged: \(what)",
                remedy: "run `borealis backup verify` to see which snapshots and times are affected")
        }
    }

    // MARK: - Files

    private func write(
        _ namespace: Namespace, at lsn: LSN, _ stores: [GroupID: LayerStore], into root: String,
        as owner: (uid: Int32, gid: Int32), _ progress: (String) -> Void
    ) throws {
        let mask = umask(0)
        defer { umask(mask) }
        var written: UInt64 = 0
        var names: [FileID: String] = [:]
        // The last file stays open: its mode may not allow opening it again.
        var last: (fd: Int32, path: String)?
        defer { if let last { close(last.fd) } }
        /// Only path operations run with the owner's permissions: the layers belong to our account.
        @discardableResult
        func perform(_ action: String, _ path: String, _ call: () -> Int32) throws -> Int32 {
            try asAccount(owner) {
                let result = call()
                guard result >= 0 else { throw failure(action, path) }
                return result
            }
        }
        try namespace.forEachItem { item in
            let path = "\(root)/\(item.path)"
            switch item.entry {
            // As in a cache, the owner must be able to fill it.
            case .directory(let mode): try perform("create", path) { mkdir(path, mode_t(mode & 0o7777 | 0o700)) }
            case .symlink(let target):
                // The shim refuses, and logs, a link that a rename has left pointing out of the volume.
                try perform("create", path) { symlink(target, path) == 0 || errno == EPERM ? 0 : -1 }
            case .file(let id):
                if let first = names[id] {
                    try perform("link", path) { link(first, path) }
                    return
                }
                guard let file = namespace.file(id) else { return }
                names[id] = path
                let fd = try perform("create", path) {
                    open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, mode_t(file.mode & 0o7777))
                }
                if let previous = exchange(&last, with: (fd, path)) { close(previous.fd) }
                written += try write(id, of: namespace, at: lsn, stores, to: fd, path)
                progress("\(written >> 20) MB written")
            }
        }
        // One sync waits for all that was written before it.
        if let last, fsync(last.fd) != 0 { throw failure("sync", last.path) }
    }

    /// - Returns: the number of bytes written, which excludes holes
    private func write(
        _ id: FileID, of namespace: Namespace, at lsn: LSN, _ stores: [GroupID: LayerStore], to fd: Int32,
        _ path: String
    ) throws -> UInt64 {
        guard let file = namespace.file(id), file.size > 0 else { return 0 }
        var written: UInt64 = 0
        let chunkBlocks = source.chunkBytes / UInt64(BX_BLOCK)
        let end = (file.size + UInt64(BX_BLOCK) - 1) / UInt64(BX_BLOCK)
        var block: UInt64 = 0
        while block < end {
            let chunk = block / chunkBlocks
            let next = min(end, block + Self.readBlocks, (chunk + 1) * chunkBlocks)
            defer { block = next }
            // One chunk at a time: all chunks of one extension go to the same protection group.
            if block % chunkBlocks == 0, ftruncate(fd, off_t(min(file.size, (chunk + 1) * source.chunkBytes))) != 0 {
                throw failure("write", path)
            }
            // A group that nothing was written to has no layers.
            let group = namespace.group(of: id, chunk: chunk) ?? .namespace
            guard let store = stores[group] else { continue }
            let blocks = try reading(group) {
                try store.blocks(file: id, range: block..<next, at: lsn, tail: TailIndex())
            }
            var run = ByteBuffer()
            for (index, content) in blocks.enumerated() {
                if let content { run.writeImmutableBuffer(content) }
                guard run.readableBytes > 0, content == nil || index == blocks.count - 1 else { continue }
                let after = (block + UInt64(index) + (content == nil ? 0 : 1)) * UInt64(BX_BLOCK)
                let start = after - UInt64(run.readableBytes)
                // The last block is full-sized even if the file ends within it.
                let count = min(UInt64(run.readableBytes), file.size - start)
                try run.withUnsafeReadableBytes { bytes in
                    try write(UnsafeRawBufferPointer(rebasing: bytes[..<Int(count)]), to: fd, at: start, path)
                }
                written += count
                run.clear()
            }
        }
        return written
    }

    private func write(_ bytes: UnsafeRawBufferPointer, to fd: Int32, at offset: UInt64, _ path: String) throws {
        var done = 0
        while done < bytes.count {
            let count = pwrite(
                fd, bytes.baseAddress! + done, min(bytes.count - done, 128 << 10), off_t(offset) + off_t(done))
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { throw failure("write", path) }
            done += count
        }
    }

    private func failure(_ action: String, _ path: String) -> ObjectStoreError {
        .system(action, path, remedy: "see `borealis status`")
    }
}
