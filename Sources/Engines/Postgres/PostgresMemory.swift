// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Foundation
internal import Glibc

/// What a killed PostgreSQL leaves in the machine's memory: a System V segment, and POSIX segments in /dev/shm.
///
/// The next server would remove them, but knows its predecessor by the inode of the data directory, which a new attach
/// changes. So they are found here as that server finds them (sysv_shmem.c and dsm.c in PostgreSQL's source):
///
///     postmaster.pid ─▶ System V segment ─▶ control segment ─▶ segments in use
///
/// The engine's administrator can write to all of these, so only what belongs to the engine's account is removed.
enum PostgresMemory {
    private static let headerMagic: Int32 = 679_834_894
    private static let controlMagic: UInt32 = 0x9a50_3d32
    /// The control segment has 200 bytes per allowed connection.
    private static let controlBytesMax = 64 << 20

    /// - Parameter lockFile: postmaster.pid of a server whose processes have all exited
    static func remove(lockFile: String, account: EngineAccount?) {
        let owner = account.map { uid_t($0.uid) } ?? getuid()
        // The seventh line ends with the System V segment's id: src/include/utils/pidfile.h, LOCK_FILE_LINE_SHMEM_KEY.
        let lines = EngineFile.text(lockFile, of: account).split(separator: "\n", omittingEmptySubsequences: false)
        // Root in a container cannot access another user's segments (`CAP_IPC_OWNER`).
        let user = geteuid()
        bx_thread_acts_as(Int32(bitPattern: owner))
        defer { bx_thread_acts_as(Int32(bitPattern: user)) }
        guard lines.count > 6, let id = lines[6].split(separator: " ").last.flatMap({ Int32($0) }),
            let control = controlSegment(of: id, owner: owner)
        else { return }
        for segment in segments(listedIn: control) + [control] {
            var status = stat()
            guard lstat(path(segment), &status) == 0, status.st_uid == owner else { continue }
            unlink(path(segment))
        }
        shmctl(id, IPC_RMID, nil)
    }

    private static func path(_ segment: UInt32) -> String { "/dev/shm/PostgreSQL.\(segment)" }

    /// The control segment that a System V segment names (`PGShmemHeader`); nil if that is in use, or not the owner's.
    private static func controlSegment(of id: Int32, owner: uid_t) -> UInt32? {
        var status = shmid_ds()
        guard shmctl(id, IPC_STAT, &status) == 0, status.shm_nattch == 0, status.shm_perm.uid == owner,
            status.shm_segsz >= 28, let header = shmat(id, nil, SHM_RDONLY),
            header != UnsafeMutableRawPointer(bitPattern: -1)
        else { return nil }
        defer { shmdt(header) }
        guard header.load(as: Int32.self) == headerMagic else { return nil }
        return header.load(fromByteOffset: 24, as: UInt32.self)
    }

    /// A control segment (`dsm_control_header`) has its magic, item count and capacity, and from byte 16 on the items.
    /// Their length depends on the version; each begins with a segment handle and its reference count, 0 if the segment
    /// is gone.
    private static func segments(listedIn control: UInt32) -> [UInt32] {
        let content =
            (try? EngineFile.handle(forReadingAtPath: path(control))?.read(upToCount: controlBytesMax)) ?? Data()
        func word(_ offset: Int) -> UInt32 {
            content.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: offset, as: UInt32.self) }
        }
        guard content.count > 16, word(0) == controlMagic, word(8) > 0, word(4) <= word(8) else { return [] }
        let length = (content.count - 16) / Int(word(8))
        guard length >= 8 else { return [] }
        return (0..<Int(word(4))).map { 16 + $0 * length }.filter { word($0 + 4) > 0 }.map { word($0) }
    }
}
