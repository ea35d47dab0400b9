// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Glibc
internal import LayerStore

/// What the host does in a node's directory, outside the layer stores.
extension Disk {
    /// Creates a directory and its missing parents, durably.
    func makeDirectory(_ path: String) throws {
        let result = perform { Result { try StorageNode.makeDirectory(path) } }
        guard let result else { throw StorageFailure.timeout(in: path) }
        try result.get()
    }

    /// Empty if the directory cannot be read.
    func names(in path: String) -> [String] { perform { (try? Directory.names(in: path)) ?? [] } ?? [] }

    /// Removes a file, or a directory with everything in it. What cannot be removed stays.
    func removeTree(_ path: String) {
        guard perform({ unlink(path) != 0 && errno == EISDIR }) == true else { return }
        for name in names(in: path) { removeTree("\(path)/\(name)") }
        _ = perform { rmdir(path) }
    }

    /// False on an I/O error too, since the disk may still hold the path.
    func lacks(_ path: String) -> Bool { perform { PrivateFile.isAbsent(path) } ?? false }

    /// Whether a file of this size can be written at `path`. Removes it again.
    func hasRoom(for bytes: Int, at path: String) -> Bool {
        perform {
            let fd = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
            guard fd >= 0 else { return false }
            defer {
                Glibc.close(fd)
                unlink(path)
            }
            return posix_fallocate(fd, 0, off_t(bytes)) == 0 && fsync(fd) == 0
        } ?? false
    }
}

/// Creates a directory and its missing parents, durably.
func makeDirectory(_ path: String) throws(StorageFailure) {
    var parent = path.hasPrefix("/") ? "/" : "./"
    for part in path.split(separator: "/") {
        do { try Directory.make(parent + part) } catch { throw StorageFailure(file: error) }
        parent += part + "/"
    }
}
