// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Glibc
internal import Synchronization

/// Journal files that are filled with zeros and ready for use: recycled ones, one prepared in advance, and a short
/// reserve for when the disk is full.
final class SpareFiles: Sendable {
    /// More than this many are deleted rather than kept.
    private static let keep = 8
    /// No file is prepared in advance unless the disk has room for this many.
    private static let plenty = 4
    /// A full file is this many times as long as the reserve.
    private static let reserveShare = 64
    private let directory: String
    private let fileBytes: Int
    private let state: Mutex<[String]>
    /// Held while a file is being created.
    private let making = Mutex<Void>(())
    private let hasReserve = Atomic(false)
    private var reserve: String { "\(directory)/reserve" }

    init(directory: String, fileBytes: Int) {
        self.directory = directory
        self.fileBytes = fileBytes
        let found = ((try? Directory.names(in: directory)) ?? []).filter { $0.hasPrefix("spare-") }
        for name in found where name.hasSuffix(".new") { unlink("\(directory)/\(name)") }
        state = Mutex(found.filter { !$0.hasSuffix(".new") }.map { "\(directory)/\($0)" })
    }

    /// Puts a file at `path`, of full length and with every block written once. Quick if one was prepared.
    func take(as path: String) throws(StorageFailure) {
        if state.withLock({ $0.isEmpty }) { try prepare() }
        guard let spare = state.withLock({ $0.popLast() }) else {
            throw StorageFailure("create a journal file", path: path, errno: ENOSPC)
        }
        guard rename(spare, path) == 0 else {
            let reason = errno
            // A full disk has no room for another.
            if reason != ENOENT { state.withLock { $0.insert(spare, at: 0) } }
            throw StorageFailure("rename a journal file", path: path, errno: reason)
        }
        keepReserve()
    }

    /// Puts a short file at `path`. It has room for a checkpoint even if the disk has no free block left.
    func takeReserve(as path: String) throws(StorageFailure) {
        keepReserve()
        hasReserve.store(false, ordering: .relaxed)
        guard rename(reserve, path) == 0 else { throw StorageFailure("create", path: path, errno: errno) }
    }

    /// Best effort: without room, the file stays empty.
    private func keepReserve() {
        guard !hasReserve.load(ordering: .relaxed) else { return }
        let fd = open(reserve, O_WRONLY | O_CREAT | O_CLOEXEC, 0o600)
        guard fd >= 0 else { return }
        hasReserve.store(posix_fallocate(fd, 0, off_t(fileBytes / Self.reserveShare)) == 0, ordering: .relaxed)
        close(fd)
    }

    /// Creates a spare if there is none, unless the disk is nearly full. Filling a file takes as long as many commits,
    /// which should not wait for it.
    func prepareAhead() throws(StorageFailure) {
        guard let disk = DiskSpace(at: directory), disk.free >= Self.plenty * fileBytes else { return }
        try prepare()
    }

    private func prepare() throws(StorageFailure) {
        try making.withLock { _ throws(StorageFailure) in
            guard state.withLock({ $0.isEmpty }) else { return }
            let path = "\(directory)/spare-ahead"
            try make(path + ".new")
            guard rename(path + ".new", path) == 0 else {
                throw StorageFailure("rename a journal file", path: path, errno: errno)
            }
            state.withLock { $0.append(path) }
        }
    }

    /// Takes a file back. Its name changes at once, so that a replay does not read it again.
    func give(_ path: String) {
        var info = stat()
        // One from `Journal.makeRoom` is too short to be reused.
        if stat(path, &info) == 0, info.st_size < fileBytes, unlink(path) == 0 { return }
        let name = "\(directory)/spare-\(path.suffix(16))"
        // A rename may need room, and nothing else remembers the file.
        if rename(path, name) == 0 { state.withLock { $0.append(name) } } else { unlink(path) }
    }

    /// Deletes the surplus, which is slow.
    func trim() {
        while let path = state.withLock({ $0.count > Self.keep ? $0.popLast() : nil }) { unlink(path) }
    }

    private func make(_ path: String) throws(StorageFailure) {
        let fd = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        guard fd >= 0 else { throw StorageFailure("create a journal file", path: path, errno: errno) }
        defer { close(fd) }
        var failure: Int32 = ftruncate(fd, off_t(fileBytes)) == 0 && fsync(fd) == 0 ? 0 : errno
        if failure == 0 {
            let file = try JournalFile(path)
            file.begin(at: 0)
            file.addZeros(fileBytes)
            failure = file.finish()
        }
        guard failure == 0 else {
            unlink(path)
            throw StorageFailure("fill a journal file", path: path, errno: failure)
        }
    }
}
