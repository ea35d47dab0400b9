// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Files
internal import Glibc
internal import Synchronization
internal import Threads
internal import VolumeModel

/// A file of the local cache, as it was a moment ago.
struct CachedFile {
    /// Relative to the volume's root. It may name a different file by now.
    var path: String
    var id: FileID
    /// Space used on the local disk.
    var bytes: UInt64
}

/// Maps file ids, which fetches use, to paths in the cache.
struct FilePaths {
    private var paths: [FileID: String] = [:]
    /// When the files may be listed again, monotonic nanoseconds.
    private var due: Int64 = 0

    /// - Parameter list: called if the file is unknown; throttled to a twentieth of the time
    mutating func path(of file: FileID, list: () -> [CachedFile]) -> String? {
        let now = bx_monotonic_ns()
        if paths[file] == nil, now >= due {
            paths = Dictionary(list().map { ($0.id, $0.path) }) { first, _ in first }
            due = now + 20 * (bx_monotonic_ns() - now)
        }
        return paths[file]
    }

    mutating func forget(_ file: FileID) { paths[file] = nil }
}

extension VolumeDriver {
    /// The files that the shim tracks, sorted by id. Costs one system call per file.
    ///
    /// Lists the directory, because files created by a mount's engine are in no namespace. Local names are skipped:
    /// such a file may have the inode of a volume file that was removed without the shim.
    ///
    /// - Parameter onFailure: called if a directory cannot be listed, or an entry cannot be examined
    func cachedFiles(_ ring: Ring, onFailure: () -> Void = {}) -> [CachedFile] {
        var files: [CachedFile] = []
        var directories = [""]
        asOwner {
            while let directory = directories.popLast(), !keeper.isStopping {
                let names = try? Directory.names(in: "\(root)/\(directory)")
                if names == nil, !PrivateFile.isAbsent("\(root)/\(directory)") { onFailure() }
                for name in names ?? [] {
                    if configuration.localNames.contains(where: { fnmatch($0, name, 0) == 0 }) { continue }
                    let path = directory + name
                    var info = stat()
                    guard lstat("\(root)/\(path)", &info) == 0 else {
                        if errno != ENOENT, errno != ENOTDIR { onFailure() }
                        continue
                    }
                    if info.st_mode & S_IFMT == S_IFDIR {
                        directories.append(path + "/")
                    } else if info.st_mode & S_IFMT == S_IFREG, let id = ring.file(inode: UInt64(info.st_ino)) {
                        files.append(CachedFile(path: path, id: id, bytes: UInt64(info.st_blocks) * 512))
                    }
                }
            }
        }
        return files.sorted { $0.id < $1.id }
    }

    /// Opens a cache file by its id. If its known path is stale, as after a rename, looks for it again.
    func openCached(_ file: FileID, _ ring: Ring) -> (descriptor: Int32, file: Ring.File)? {
        for _ in 0..<2 {
            let path: String? = filePaths.withLock { $0.path(of: file) { cachedFiles(ring) } }
            guard let path else { return nil }
            if let opened = openCached(path, file, ring) { return opened }
            filePaths.withLock { $0.forget(file) }
        }
        return nil
    }

    /// Opens a cache file with the engine's permissions. Nil if the path now names a different file.
    func openCached(_ path: String, _ file: FileID, _ ring: Ring) -> (descriptor: Int32, file: Ring.File)? {
        let fd = asOwner { open("\(root)/\(path)", O_RDWR | untrustedFileFlags) }
        guard fd >= 0 else { return nil }
        var info = stat()
        guard fstat(fd, &info) == 0, info.st_mode & S_IFMT == S_IFREG, ring.file(inode: UInt64(info.st_ino)) == file
        else {
            close(fd)
            return nil
        }
        return (fd, Ring.File(id: file, inode: UInt64(info.st_ino), size: UInt64(info.st_size)))
    }
}

extension Ring.File {
    /// With the size that the file has now, which its range locks keep from changing within their chunks.
    func resized(_ fd: Int32) -> Self? {
        UInt64(exactly: lseek(fd, 0, SEEK_END)).map { Self(id: id, inode: inode, size: $0) }
    }
}
