// SPDX-License-Identifier: Apache-2.0

internal import Files
package import Foundation
internal import Glibc

/// Stores objects as files in a directory, readable only by their owner.
///
/// An object is renamed into place, so it appears complete and durable. Within one file system, files are hard-linked
/// rather than copied.
package struct DirectoryStore: ObjectStore {
    /// The name prefix of incomplete files.
    private static let unfinished = ".new-"
    /// An incomplete file that has not been modified for this long was left by a killed process.
    private static let unfinishedSecondsMax = 3600

    package let address: String

    /// - Parameter path: an absolute path. The directory is created with the first object.
    package init(_ path: String) { address = path }

    private func path(_ name: String) -> String { "\(address)/\(name)" }

    package func put(_ name: String, _ content: Data) throws {
        try place(name) { temporary in
            let file = try NewFile(temporary)
            try content.withUnsafeBytes { try file.write($0) }
            try file.sync()
        }
    }

    package func put(_ name: String, file source: String) throws {
        try place(name) { temporary in try link(source, as: temporary) }
    }

    package func get(_ name: String) throws -> Data? {
        do {
            return try Data(contentsOf: URL(fileURLWithPath: path(name)))
        } catch CocoaError.fileReadNoSuchFile { return nil } catch let error as CocoaError {
            errno = error.underlying.map { Int32(($0 as NSError).code) } ?? EIO
            throw ObjectStoreError.system("read", path(name))
        }
    }

    package func get(_ name: String, file target: String) throws { try link(path(name), as: target) }

    package func objects(_ prefix: String, after start: String) throws -> [ListedObject] {
        // The last part of the prefix may be the beginning of a name.
        let folder = prefix.lastIndex(of: "/").map { String(prefix[...$0]) } ?? ""
        var found: [ListedObject] = []
        var pending = [folder]
        while let folder = pending.popLast() {
            for name in try Directory.namesIfPresent(in: path(folder)) {
                let full = folder + name
                if name.hasPrefix(Self.unfinished) { removeIfLeft(path(full)) }
                // Skip unrelated entries such as `lost+found`, which may be unreadable.
                guard !name.hasPrefix("."), full.hasPrefix(prefix), full + "/" > start || start.hasPrefix(full) else {
                    continue
                }
                var info = stat()
                guard stat(path(full), &info) == 0 else {
                    if errno == ENOENT { continue }
                    throw ObjectStoreError.system("stat", path(full))
                }
                if info.st_mode & S_IFMT == S_IFDIR {
                    pending.append(full + "/")
                } else {
                    found.append(ListedObject(name: full, bytes: UInt64(info.st_size)))
                }
            }
        }
        return found.filter { $0.name > start }
    }

    private func removeIfLeft(_ path: String) {
        var info = stat()
        if lstat(path, &info) == 0, time(nil) - info.st_mtim.tv_sec > Self.unfinishedSecondsMax { unlink(path) }
    }

    package func remove(_ name: String) throws {
        guard unlink(path(name)) == 0 || errno == ENOENT else { throw ObjectStoreError.system("remove", path(name)) }
        // Otherwise it could reappear, without the objects that it refers to. A concurrent removal may take the folder.
        let parent = Self.folder(of: path(name))
        do { try sync(parent) } catch  where PrivateFile.isAbsent(parent) {}
        // Remove directories that have become empty.
        var folder = name[...]
        while let end = folder.lastIndex(of: "/") {
            folder = folder[..<end]
            guard rmdir(path(String(folder))) == 0 else { return }
        }
    }

    // MARK: - Files

    private static let placingAttempts = 4

    /// Has `write` create a temporary file in the object's directory, then renames it into place.
    private func place(_ name: String, _ write: (_ temporary: String) throws -> Void) throws {
        let folder = Self.folder(of: path(name))
        let temporary = "\(folder)/\(Self.unfinished)\(UInt64.random(in: 0 ... .max))"
        defer { unlink(temporary) }
        for left in (0..<Self.placingAttempts).reversed() {
            do {
                try make(folder)
                try write(temporary)
                break
            } catch {
                // A concurrent removal of its last object may have deleted the folder, or one above it.
                guard left > 0, access(folder, F_OK) != 0 else { throw error }
            }
        }
        guard rename(temporary, path(name)) == 0 else { throw ObjectStoreError.system("write", path(name)) }
        try sync(folder)
    }

    private static func folder(of path: String) -> String { (path as NSString).deletingLastPathComponent }

    /// Creates a directory and any missing parents.
    private func make(_ folder: String) throws {
        if access(folder, F_OK) == 0 { return }
        let outer = Self.folder(of: folder)
        try make(outer)
        guard mkdir(folder, 0o700) == 0 || errno == EEXIST else { throw ObjectStoreError.system("create", folder) }
        do { try sync(outer) } catch {
            // A retry would take it for durable.
            rmdir(folder)
            throw error
        }
    }

    /// Makes the creations and renames in a directory durable.
    private func sync(_ folder: String) throws {
        let fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard fd >= 0 else { throw ObjectStoreError.system("open", folder) }
        defer { close(fd) }
        // Some network file systems do not support fsync on a directory.
        guard fsync(fd) == 0 || errno == EINVAL else { throw ObjectStoreError.system("write", folder) }
    }

    private func link(_ source: String, as target: String) throws {
        if Glibc.link(source, target) == 0 { return }
        // Fall back to copying: the target is on another file system, or on one without hard links.
        let from = open(source, O_RDONLY | O_CLOEXEC)
        guard from >= 0 else { throw ObjectStoreError.system("open", source) }
        defer { close(from) }
        let file = try NewFile(target)
        let buffer = UnsafeMutableRawBufferPointer.allocate(byteCount: 1 << 20, alignment: 4096)
        defer { buffer.deallocate() }
        while true {
            let count = read(from, buffer.baseAddress, buffer.count)
            if count < 0, errno == EINTR { continue }
            guard count >= 0 else { throw ObjectStoreError.system("read", source) }
            if count == 0 { break }
            try file.write(UnsafeRawBufferPointer(rebasing: buffer[..<count]))
        }
        try file.sync()
    }
}
