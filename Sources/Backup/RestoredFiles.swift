// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc
internal import NIOCore
internal import NamespaceCore
internal import ObjectStore
internal import VolumeDriver
internal import VolumeModel

/// The files of a restore, whose chunks may be filled in any order.
final class RestoredFiles {
    struct Chunk {
        var file: FileID
        var number: UInt64
    }

    private struct File {
        var path: String
        var mode: mode_t
        var size: UInt64
        /// How many chunks it has been extended to.
        var chunks: UInt64 = 0
    }

    private static let readBlocks: UInt64 = 128
    /// Limits the growth of a file ahead of its content. The driver looks for a new group five times a second, and the
    /// full one gets all chunks until then.
    private static let extensionMicroseconds: UInt32 = 2000
    /// Until `finish`, so that a file can be opened again.
    private static let ownerAccess: mode_t = 0o600

    /// What is to be filled, by the protection group that has its content.
    private(set) var chunks: [GroupID: [Chunk]] = [:]
    /// In bytes, without holes.
    private var written: UInt64 = 0
    private let chunkBytes: UInt64
    private let owner: (uid: Int32, gid: Int32)
    private var files: [FileID: File] = [:]
    private var current: (file: FileID, fd: Int32, path: String)?

    /// Creates the directories, links and empty files.
    init(
        creating namespace: Namespace, in root: String, chunkBytes: UInt64, as owner: (uid: Int32, gid: Int32),
        _ progress: (String) -> Void
    ) throws {
        (self.chunkBytes, self.owner) = (chunkBytes, owner)
        let mask = umask(0)
        defer { umask(mask) }
        try namespace.forEachItem { item in
            let path = "\(root)/\(item.path)"
            switch item.entry {
            // As in a cache, the owner must be able to fill it.
            case .directory(let mode): try perform("create", path) { mkdir(path, mode_t(mode & 0o7777 | 0o700)) }
            case .symlink(let target):
                // The shim refuses, and logs, a link that a rename has left pointing out of the volume.
                try perform("create", path) { symlink(target, path) == 0 || errno == EPERM ? 0 : -1 }
            case .file(let id):
                if let first = files[id] {
                    try perform("link", path) { link(first.path, path) }
                    return
                }
                guard let file = namespace.file(id) else { return }
                files[id] = File(path: path, mode: mode_t(file.mode & 0o7777), size: file.size)
                try open(id, flags: O_CREAT | O_EXCL)
                if files.count.isMultiple(of: 10_000) { progress("\(files.count) files created") }
                for number in 0..<(file.size + chunkBytes - 1) / chunkBytes {
                    let group = namespace.group(of: id, chunk: number) ?? .namespace
                    chunks[group, default: []].append(Chunk(file: id, number: number))
                }
            }
        }
    }

    deinit { if let current { close(current.fd) } }

    /// - Parameter content: returns a range of the file's blocks. Those that are nil or left out are holes.
    func fill(_ chunk: Chunk, _ progress: (String) -> Void, with content: (Range<UInt64>) throws -> [ByteBuffer?])
        throws
    {
        if current?.file != chunk.file { try open(chunk.file) }
        guard let file = files[chunk.file], let fd = current?.fd else { return }
        // One chunk at a time: all chunks of one extension go to the same protection group.
        for number in stride(from: file.chunks, through: chunk.number, by: 1) {
            let size = min(file.size, (number + 1) * chunkBytes)
            guard ftruncate(fd, off_t(size)) == 0 else { throw failure("write", file.path) }
            files[chunk.file]?.chunks = number + 1
            guard number < chunk.number else { break }
            progress("\(written >> 20) MB written, and a file extended to \(size >> 20) MB")
            usleep(Self.extensionMicroseconds)
        }
        let blockBytes = UInt64(BX_BLOCK)
        let end = (min(file.size, (chunk.number + 1) * chunkBytes) + blockBytes - 1) / blockBytes
        for block in stride(from: chunk.number * chunkBytes / blockBytes, to: end, by: Int(Self.readBlocks)) {
            let blocks = try content(block..<min(end, block + Self.readBlocks))
            var run = ByteBuffer()
            for (index, content) in blocks.enumerated() {
                if let content { run.writeImmutableBuffer(content) }
                guard run.readableBytes > 0, content == nil || index == blocks.count - 1 else { continue }
                let after = (block + UInt64(index) + (content == nil ? 0 : 1)) * blockBytes
                let start = after - UInt64(run.readableBytes)
                // The last block is full-sized even if the file ends within it.
                let count = min(UInt64(run.readableBytes), file.size - start)
                try run.withUnsafeReadableBytes { bytes in
                    try write(UnsafeRawBufferPointer(rebasing: bytes[..<Int(count)]), to: fd, at: start, file.path)
                }
                written += count
                run.clear()
            }
        }
        progress("\(written >> 20) MB written")
    }

    /// Gives the files their modes, and waits until everything is durable.
    func finish() throws {
        for file in files.values where file.mode & Self.ownerAccess != Self.ownerAccess {
            try perform("protect", file.path) { chmod(file.path, file.mode) }
        }
        // One sync waits for all that was written before it.
        if let current, fsync(current.fd) != 0 { throw failure("sync", current.path) }
    }

    /// Makes a file the current one.
    private func open(_ id: FileID, flags: Int32 = 0) throws {
        guard let file = files[id] else { return }
        let fd = try perform("open", file.path) {
            Glibc.open(file.path, O_RDWR | O_CLOEXEC | flags, file.mode | Self.ownerAccess)
        }
        if let previous = exchange(&current, with: (id, fd, file.path)) { close(previous.fd) }
    }

    /// Only path operations run with the owner's permissions: the layers belong to our account.
    @discardableResult
    private func perform(_ action: String, _ path: String, _ call: () -> Int32) throws -> Int32 {
        try asAccount(owner) {
            let result = call()
            guard result >= 0 else { throw failure(action, path) }
            return result
        }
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
