// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Files
internal import Glibc
internal import Locks
internal import LogWire
internal import NamespaceCore
internal import QuorumCore
internal import SegmentCore
internal import StorageNode
internal import Synchronization
internal import VolumeModel

/// The local directory: a cache of the volume that starts as empty files of the right size.
///
/// The ring records which blocks have to be fetched. Nothing here is ever flushed: after a crash or a power loss the
/// directory is thrown away; after a clean detach it is kept (`CacheNote`).
extension VolumeDriver {
    /// Freeing a file of this size takes longer than creating one: 0.2 s per GiB, and a reader's cache may have
    /// hundreds.
    private static let largeFileBytes = 8 << 20
    /// How many small files an attach frees synchronously. Each may take the disk 2 ms.
    private static let freedFilesMax = 128

    var root: String { Self.root(in: configuration.directory) }

    /// Where a driver with this directory keeps the local copy of its volume.
    package static func root(in directory: String) -> String { directory + "/volume" }

    /// The namespace as of an LSN, from any node that has it.
    func readNamespace(at lsn: LSN, required: [GroupID: LSN], recovered: RecoveredVolume?) throws -> Namespace {
        guard lsn > .zero else { return Namespace() }
        let members = recovered?.groups.first?.tenure.membership.nodes ?? transport.nodes
        return try transport.namespace(
            of: configuration.volume, at: lsn, complete: required[.namespace] ?? .zero, from: members)
    }

    /// Runs `body` with only the file permissions of the engine's account, which may have planted links in the cache.
    func asOwner<T>(_ body: () throws -> T) rethrows -> T { try asAccount(configuration.owner, body) }

    /// Empties the local directory if it belongs to another account, under which the engine used to run.
    private func dropOthers() throws {
        var info = stat()
        guard lstat(root, &info) == 0, configuration.owner.uid >= 0, info.st_uid != uid_t(configuration.owner.uid)
        else { return }
        try asAccount((Int32(info.st_uid), Int32(info.st_gid))) { try empty(root) }
    }

    /// Rebuilds the local directory and creates a ring for it.
    func layOutCache(_ namespace: Namespace) throws -> Attachment {
        try makeDirectories(root)
        try dropOthers()
        try own(root, mode: 0o700)
        let nextFile = FileID(max(1, namespace.maximumFileID.value + 1))
        let device = try asOwner { () throws -> UInt64 in
            do {
                let device = try fileDevice()
                try keepInodes(of: namespace, on: device)
                return device
            } catch {
                // The engine may have left names that are not text, paths that are too long, or a full disk.
                try empty(root)
                return try fileDevice()
            }
        }
        let ring = try makeRing(nextFile: nextFile, fileCount: namespace.fileCount)
        ring.control.pointee.file_device = device
        try asOwner {
            var linked: [FileID: String] = [:]
            try namespace.forEachItem { item in try lay(item, namespace, ring, linked: &linked) }
        }
        return adopt(ring, namespace)
    }

    /// A fresh ring over the directory as it is. Blocks in doubt become absent.
    /// - Parameter note: from the last detach, if there is no previous ring that knows the files
    func reuseCache(_ namespace: Namespace, inDoubt: [InDoubt], note: CacheNote? = nil) throws -> Attachment {
        let old = core.withLock { $0.ring }
        guard let maps = note?.absent ?? mapsForNextRing() else { throw DriverError("its absent blocks are unknown") }
        let nextFile = FileID(max(namespace.maximumFileID.value + 1, old?.nextFileID ?? 1))
        let ring = try makeRing(nextFile: nextFile, fileCount: namespace.fileCount)
        let doubts = Dictionary(grouping: inDoubt, by: \.file)
        try asOwner {
            // Otherwise the files tell. A probe would fail on a full disk.
            if namespace.fileCount == 0 { ring.control.pointee.file_device = try fileDevice() }
            try namespace.forEachItem { item in
                let path = "\(root)/\(item.path)"
                // Behind a link, the files would look unchanged, but the shim would not count them as the volume's.
                if case .directory = item.entry, !isDirectory(path) { throw DriverError("\(path) is not a directory") }
                guard case .file(let id) = item.entry, let size = namespace.size(of: id) else { return }
                // A write that was cut short may not have grown the file yet.
                let info = try inspect(path, growingTo: doubts[id] == nil ? nil : size)
                guard UInt64(info.st_size) == size, info.st_ctim.nanoseconds <= note?.written ?? .max else {
                    throw DriverError("the cached copy of \(item.path) has changed")
                }
                if ring.control.pointee.file_device == 0 { ring.control.pointee.file_device = UInt64(info.st_dev) }
                try checkDevice(of: info, at: path, ring)
                let file = Ring.File(id: id, inode: UInt64(info.st_ino), size: size)
                if let entered = ring.file(inode: file.inode) {
                    // It has several names, unless a tool has merged files that looked alike.
                    guard entered == id else { throw DriverError("\(item.path) has been linked to another file") }
                    return
                }
                let isKnown = note != nil || old?.file(inode: file.inode) == id
                let absent = isKnown ? maps[id.value] ?? AbsentBlocks() : AbsentBlocks(allOf: size)
                try ring.enter(file, lacking: absent, doubts: doubts[id]?.map(\.bytes) ?? [])
            }
        }
        return adopt(ring, namespace)
    }

    private func isDirectory(_ path: String) -> Bool {
        var info = stat()
        return lstat(path, &info) == 0 && info.st_mode & S_IFMT == S_IFDIR
    }

    /// The ring knows a file by its inode number, which is unique only within one file system.
    private func checkDevice(of info: stat, at path: String, _ ring: Ring) throws(DriverError) {
        guard UInt64(info.st_dev) != ring.control.pointee.file_device else { return }
        throw DriverError("\(path) is on another file system than the rest of the cache; unmount that")
    }

    /// - Throws: if the path is not a regular file whose writes have all succeeded
    private func inspect(_ path: String, growingTo size: UInt64?) throws(DriverError) -> stat {
        let fd = open(path, (size == nil ? O_RDONLY : O_RDWR) | untrustedFileFlags)
        guard fd >= 0 else { throw failed("open", path) }
        defer { close(fd) }
        var info = stat()
        guard fstat(fd, &info) == 0, info.st_mode & S_IFMT == S_IFREG else {
            throw DriverError("\(path) is not a file")
        }
        // The keeper's first inspection would come after the engine's first writes.
        guard !bx_has_lost_writes(fd) else { throw DriverError("the disk has lost writes to \(path)") }
        if let size, ftruncate(fd, off_t(size)) != 0 || fstat(fd, &info) != 0 { throw failed("resize", path) }
        return info
    }

    /// Sets whether future rings belong to this process's account, for a program with more privileges than an engine.
    /// The shim trusts its ring, so write access to the ring grants the program's privileges.
    package func setRingsPrivate(_ isPrivate: Bool) { core.withLock { $0.isRingPrivate = isPrivate } }

    private func makeRing(nextFile: FileID, fileCount: Int) throws -> Ring {
        Self.removeRings(of: configuration.directory)
        let mode = configuration.mode == .writer ? 0 : UInt32(BX_MODE_LOCAL)
        return try Ring(
            path: "/dev/shm/\(Self.ringPrefix(of: configuration.directory))\(bx_monotonic_ns())",
            logBytes: configuration.ringBytes, mode: mode, nextFile: nextFile, fileCount: fileCount,
            owner: core.withLock { $0.isRingPrivate } ? (-1, -1) : configuration.owner)
    }

    /// The device of new files in the cache. On an overlay of several file systems, each layer's files have their own
    /// device and inode numbers, and the directories yet others: "Inode properties" in Linux's overlayfs.rst.
    private func fileDevice() throws -> UInt64 {
        let path = "\(root)/.borealis-probe-\(bx_monotonic_ns())"
        let fd = open(path, O_RDONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard fd >= 0 else { throw failed("create", path) }
        defer {
            unlink(path)
            close(fd)
        }
        var info = stat()
        guard fstat(fd, &info) == 0 else { throw failed("stat", path) }
        return UInt64(info.st_dev)
    }

    /// Removes the rings that a killed process left for an instance's directory. Existing mappings stay valid.
    package static func removeRings(of directory: String) {
        let prefix = ringPrefix(of: directory)
        for stale in (try? Directory.names(in: "/dev/shm")) ?? [] where stale.hasPrefix(prefix) {
            Ring.removeIfLeft("/dev/shm/\(stale)")
        }
    }

    private static func ringPrefix(of directory: String) -> String {
        let name = directory.utf8.reduce(UInt64(14_695_981_039_346_656_037)) {
            ($0 ^ UInt64($1)) &* 1_099_511_628_211
        }
        return "borealis-\(getuid())-\(String(name, radix: 16))-"
    }

    private func adopt(_ ring: Ring, _ namespace: Namespace) -> Attachment {
        let isEmpty = namespace.fileCount == 0 && namespace.directoryCount == 1
        filePaths.withLock { $0 = FilePaths() }
        return core.withLock { core in
            core.ring = ring
            core.consumed = 0
            core.hasEngineCrashed = false
            return Attachment(
                root: root, ringPath: ring.path, vdl: core.vdl, epoch: core.epoch, isEmpty: isEmpty)
        }
    }

    /// Removes what the last attach left, except directories and small files that the namespace still has; `lay`
    /// empties those files. Some file systems (ext4 without a journal) allocate inodes slowly right after many were
    /// freed, and a failover needs the same files again. Files that would be slow to free go to the trash.
    private func keepInodes(of namespace: Namespace, on device: UInt64) throws(DriverError) {
        let usesTrash = mayFreeSlowly && namespace.entry(at: Self.trashName) == nil
        var filled = 0
        var pending = [""]
        while let directory = pending.popLast() {
            // Its entries may have to be removed.
            chmod("\(root)/\(directory)", 0o700)
            let names: [String]
            do { names = try Directory.names(in: "\(root)/\(directory)") } catch { throw DriverError("\(error)") }
            for name in names {
                let relative = directory.isEmpty ? name : "\(directory)/\(name)"
                let path = "\(root)/\(relative)"
                var info = stat()
                guard lstat(path, &info) == 0 else { throw failed("stat", path) }
                let kind = info.st_mode & S_IFMT
                if usesTrash, kind == S_IFREG, info.st_nlink == 1, info.st_blocks > 0 {
                    filled += 1
                    let isCostly = filled > Self.freedFilesMax || info.st_blocks * 512 >= Self.largeFileBytes
                    if isCostly, moveToTrash(path, inode: info.st_ino) { continue }
                }
                switch (kind, namespace.entry(at: relative)) {
                case (S_IFDIR, _) where usesTrash && relative == Self.trashName: break
                case (S_IFDIR, .directory): pending.append(relative)
                // A hard-linked file is not reused: its other names would show the new content.
                case (S_IFREG, .file(let id))
                where namespace.file(id)?.links == 1 && info.st_nlink == 1 && info.st_mode & 0o600 == 0o600
                    && UInt64(info.st_dev) == device:
                    break
                default: try removeTree(path)
                }
            }
        }
    }

    /// - Parameter linked: where the files that have several names were first laid out
    private func lay(
        _ item: Namespace.Item, _ namespace: Namespace, _ ring: Ring, linked: inout [FileID: String]
    ) throws(DriverError) {
        let path = "\(root)/\(item.path)"
        switch item.entry {
        case .directory(let mode):
            guard mkdir(path, 0o700) == 0 || errno == EEXIST else { throw failed("create directory", path) }
            // More directories and files are made in it.
            try own(path, mode: mode | 0o700)
        case .symlink(let target):
            guard symlink(target, path) == 0 else { throw failed("create symbolic link", path) }
            _ = lchown(path, uid_t(bitPattern: configuration.owner.uid), gid_t(bitPattern: configuration.owner.gid))
        case .file(let id):
            guard let file = namespace.file(id) else { return }
            if let first = linked[id] {
                guard Glibc.link(first, path) == 0 else { throw failed("link", path) }
                return
            }
            if file.links > 1 { linked[id] = path }
            let fd = open(path, O_RDWR | O_CREAT | O_TRUNC | untrustedFileFlags, 0o600)
            guard fd >= 0 else { throw failed("create", path) }
            defer { close(fd) }
            // Clears any write-back error left from the inode's previous content.
            _ = bx_has_lost_writes(fd)
            var info = stat()
            guard ftruncate(fd, off_t(file.size)) == 0,
                fchown(fd, uid_t(bitPattern: configuration.owner.uid), gid_t(bitPattern: configuration.owner.gid)) == 0,
                fchmod(fd, mode_t(file.mode & 0o7777)) == 0, fstat(fd, &info) == 0
            else { throw failed("lay out", path) }
            try checkDevice(of: info, at: path, ring)
            try ring.enter(
                Ring.File(id: id, inode: UInt64(info.st_ino), size: file.size), lacking: AbsentBlocks(allOf: file.size))
        }
    }

    private func own(_ path: String, mode: UInt32) throws(DriverError) {
        guard chown(path, uid_t(bitPattern: configuration.owner.uid), gid_t(bitPattern: configuration.owner.gid)) == 0,
            chmod(path, mode_t(mode & 0o7777)) == 0
        else { throw failed("set the owner and mode of", path) }
    }

    private func failed(_ action: String, _ path: String) -> DriverError {
        let reason = Errno.text(errno)
        return DriverError(
            "\(action) \(path) in the local cache: \(reason)" + (errno == ENOSPC ? "; free some space" : ""))
    }

    private func makeDirectories(_ path: String) throws(DriverError) {
        var built = ""
        for part in path.split(separator: "/") {
            built += "/" + part
            guard mkdir(built, 0o711) == 0 || errno == EEXIST else { throw failed("create directory", built) }
        }
    }

    private func empty(_ path: String) throws(DriverError) {
        chmod(path, 0o700)
        guard bx_empty_directory(path) != 0 else { return }
        let isBlocked = errno == ENOTEMPTY || errno == EBUSY
        throw DriverError("\(failed("empty", path))" + (isBlocked ? "; if a disk is mounted in it, unmount that" : ""))
    }

    /// Removes a file, or a directory with all that is in it. Never follows a symbolic link.
    private func removeTree(_ path: String) throws(DriverError) {
        var info = stat()
        guard lstat(path, &info) == 0 else { return }
        if info.st_mode & S_IFMT == S_IFDIR {
            try empty(path)
            guard rmdir(path) == 0 else { throw failed("remove", path) }
        } else {
            guard unlink(path) == 0 else { throw failed("remove", path) }
        }
    }
}
