// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Foundation
internal import Glibc

/// Files outside the volume that only the engine's account may read.
extension EngineAdapter {
    package func makeOwnDirectory(_ path: String) throws {
        if mkdir(path, 0o700) != 0 && errno != EEXIST { throw failure("create \(path)") }
        let fd = try openDirectory(path)
        defer { close(fd) }
        if let account = settings.account, fchown(fd, uid_t(account.uid), gid_t(account.gid)) != 0 {
            throw failure("change the owner of \(path) to \(account.name)")
        }
        if fchmod(fd, 0o700) != 0 { throw failure("set the mode of \(path)") }
    }

    /// The file from which the shim reads `EngineSettings.guests` for each connection; nil if that is not set.
    package var guestList: String? { settings.guests.map { _ in "\(settings.directory)/guests" } }

    package func writeGuestList() throws {
        guard let guestList, let guests = settings.guests else { return }
        try writeOwn(guests.map { "\($0)\n" }.joined(), to: guestList)
    }

    /// Refuses symlinks: the engine's account may have replaced the directory with a link to one owned by root.
    private func openDirectory(_ path: String) throws -> Int32 {
        let fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
        guard fd >= 0 else { throw failure("open the directory \(path)") }
        return fd
    }

    /// Replaces a file that only the engine's account may read.
    func writeOwn(_ text: String, to path: String) throws {
        let directory = try openDirectory((path as NSString).deletingLastPathComponent)
        defer { close(directory) }
        let name = (path as NSString).lastPathComponent
        // Another thread may write the same file.
        let temporary = "\(name).\(pthread_self()).new"
        unlinkat(directory, temporary, 0)
        let fd = openat(directory, temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard fd >= 0 else { throw failure("create \(path)") }
        defer { close(fd) }
        let bytes = Array(text.utf8)
        guard write(fd, bytes, bytes.count) == bytes.count else { throw failure("write \(path)") }
        if let account = settings.account, fchown(fd, uid_t(account.uid), gid_t(account.gid)) != 0 {
            throw failure("change the owner of \(path) to \(account.name)")
        }
        guard renameat(directory, temporary, directory, name) == 0 else { throw failure("write \(path)") }
    }

    /// Creates a symlink, replacing any existing one.
    func linkOwn(_ target: String, from path: String) throws {
        let directory = try openDirectory((path as NSString).deletingLastPathComponent)
        defer { close(directory) }
        let name = (path as NSString).lastPathComponent
        unlinkat(directory, name, 0)
        guard symlinkat(target, directory, name) == 0 else { throw failure("create the link \(path)") }
    }

    /// The paths of the engine's own copies of its certificate, its key and the authority's certificate.
    var ownIdentity: EngineSettings.Identity? {
        settings.identity.map { identity in
            EngineSettings.Identity(
                certificate: "\(settings.directory)/server.pem", key: "\(settings.directory)/server.key",
                authority: identity.authority.map { _ in "\(settings.directory)/authority.pem" })
        }
    }

    /// Creates the copies named by `ownIdentity`.
    func copyIdentity() throws -> EngineSettings.Identity? {
        guard let identity = settings.identity, let own = ownIdentity else { return nil }
        for (source, copy) in zip(identity.files, own.files) {
            guard let content = FileManager.default.contents(atPath: source) else {
                throw EngineError("cannot read \(source)", remedy: "restart the region to recreate missing files")
            }
            try writeOwn(String(decoding: content, as: UTF8.self), to: copy)
        }
        return own
    }

    /// The certificate that a writer of another region is checked against.
    var sourceAuthority: String { "\(settings.directory)/source.pem" }

    /// Writes `sourceAuthority` if the source is in another region.
    ///
    /// - Returns: whether the file was written
    @discardableResult
    func copySourceAuthority() throws -> Bool {
        guard let authority = settings.replication?.source?.authority else { return false }
        try writeOwn(authority, to: sourceAuthority)
        return true
    }

    private func failure(_ what: String) -> EngineError {
        let code = errno
        return EngineError(
            "cannot \(what): \(Errno.text(code))",
            remedy: code == ENOSPC ? "free up disk space" : "check the owner and mode of the data directory")
    }
}
