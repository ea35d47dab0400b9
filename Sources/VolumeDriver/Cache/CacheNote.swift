// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Foundation
internal import Glibc
internal import StorageNode
internal import Threads
internal import VolumeModel

/// Written beside the local cache on a clean detach, to record that the cache matches the volume as of an LSN.
///
/// The next attach removes the note first, so a later crash leaves none. It trusts the note only if nothing was written
/// since and the file system has stayed mounted: the cache is never flushed, so a power failure of the machine or the
/// disk may have torn it. Nor does it trust files that were changed or copied since.
struct CacheNote: Codable, Equatable {
    /// Raised when the caches of earlier versions cannot be trusted.
    var version = 2
    var volume: String
    var vdl: UInt64
    /// Account that owns the files.
    var owner: Int32
    var boot: String
    /// 0 if the kernel cannot tell mounts apart. The cache is then flushed before the note is written.
    var mount: UInt64
    /// When the note was written, in nanoseconds since 1970. A later `st_ctim` reveals a changed or copied file,
    /// because no tool can set it.
    var written: Int64
    /// What the incomplete files lack, by their ids.
    var absent: [UInt64: AbsentBlocks]

    /// - Returns: nil if the system has no boot id
    init?(
        _ configuration: DriverConfiguration, vdl: LSN, absent: [UInt64: AbsentBlocks], written: Int64 = CacheNote.now
    ) {
        guard let boot = try? String(contentsOfFile: "/proc/sys/kernel/random/boot_id", encoding: .utf8) else {
            return nil
        }
        volume = configuration.volume.description
        self.vdl = vdl.value
        owner = configuration.owner.uid
        mount = bx_mount_id(configuration.directory)
        self.written = written
        self.absent = absent
        self.boot = boot.trimmingCharacters(in: .whitespacesAndNewlines)
    }

    static var now: Int64 {
        var time = timespec()
        clock_gettime(CLOCK_REALTIME, &time)
        return time.nanoseconds
    }

    private static func path(_ directory: String) -> String { "\(directory)/cache.json" }

    static func exists(in directory: String) -> Bool { access(path(directory), F_OK) == 0 }

    /// Reads and removes the note of the last detach, if there is one.
    static func take(from directory: String) -> CacheNote? {
        let bytes = FileManager.default.contents(atPath: path(directory))
        guard unlink(path(directory)) == 0, let bytes else { return nil }
        return try? JSONDecoder().decode(CacheNote.self, from: bytes)
    }

    /// A note that cannot be written costs a cold cache and nothing else.
    func leave(in directory: String) {
        guard mount != 0 || Self.flush(directory), let bytes = try? JSONEncoder().encode(self) else { return }
        _ = FileManager.default.createFile(
            atPath: Self.path(directory), contents: bytes, attributes: [.posixPermissions: 0o600])
    }

    /// Leaves an empty note unless there is one. It only says that no driver is attached.
    static func leaveEmpty(in directory: String) {
        let fd = open(path(directory), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        if fd >= 0 { close(fd) }
    }

    /// Gives up well before a stop would, because the file system may hold gigabytes of other dirty pages.
    private static func flush(_ directory: String) -> Bool {
        let isFlushed = Latch()
        startThread("flush") { if bx_sync_file_system(directory) == 0 { isFlushed.open() } }
        return isFlushed.wait(.seconds(5))
    }
}

extension timespec {
    /// Since the clock's epoch.
    var nanoseconds: Int64 { Int64(tv_sec) * 1_000_000_000 + Int64(tv_nsec) }
}
