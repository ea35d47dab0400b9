// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Glibc

/// A segment's directory.
struct StoreDirectory: Sendable {
    let path: String
    let disk: any Disk

    /// Creates it if there is none.
    init(_ path: String, on disk: any Disk) throws(LayerStoreError) {
        self.path = path
        self.disk = disk
        try disk.check("mkdir", path) { mkdir(path, 0o700) == 0 || errno == EEXIST }
    }

    private func file(_ name: String) -> String { path + "/" + name }

    func open(_ name: String, _ mode: StoreFile.Mode = .read) throws(LayerStoreError) -> StoreFile {
        try .open(file(name), mode, on: disk)
    }

    /// What this process can use; nil if the disk does not tell.
    var space: DiskSpace? { disk.perform { DiskSpace(at: path, countsReserve: geteuid() == 0) }?.flatMap { $0 } }

    func names() throws(LayerStoreError) -> [String] {
        try disk.call("list", path) {
            do throws(FileError) { return try Directory.names(in: path) } catch { errno = error.errno }
            return nil
        }
    }

    func rename(_ from: String, to: String) throws(LayerStoreError) {
        try disk.check("rename", file(from)) { Glibc.rename(file(from), file(to)) == 0 }
    }

    /// Hard-links a file from another directory on the same file system.
    func link(_ name: String, of other: StoreDirectory) throws(LayerStoreError) {
        try disk.check("link", file(name)) { Glibc.link(other.file(name), file(name)) == 0 }
    }

    /// A file that is not there is no error; one that stays is removed at the next open.
    func remove(_ name: String) { _ = disk.perform { unlink(file(name)) } }

    func sync() throws(LayerStoreError) { try StoreFile.open(path, .directory, on: disk).sync() }
}
