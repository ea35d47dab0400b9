// SPDX-License-Identifier: Apache-2.0

internal import Glibc

/// A new file that is written sequentially. Only its owner can read it.
struct NewFile: ~Copyable {
    private let path: String
    private let descriptor: Int32

    /// - Throws: if the file already exists or cannot be created
    init(_ path: String) throws {
        let descriptor = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw ObjectStoreError.system("create", path) }
        self.path = path
        self.descriptor = descriptor
    }

    deinit { close(descriptor) }

    func write(_ bytes: UnsafeRawBufferPointer) throws {
        var rest = bytes
        while let base = rest.baseAddress, !rest.isEmpty {
            let count = Glibc.write(descriptor, base, rest.count)
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { throw ObjectStoreError.system("write", path) }
            rest = UnsafeRawBufferPointer(rebasing: rest[count...])
        }
    }

    func sync() throws {
        guard fsync(descriptor) == 0 else { throw ObjectStoreError.system("write", path) }
    }
}
