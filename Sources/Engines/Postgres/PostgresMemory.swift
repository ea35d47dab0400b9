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
/// Whoever administers the engine can write to all of these, so only what belongs to its account is removed.
enum PostgresMemory {
    private static let headerMagic: Int32 = 679_834_894
    private static let controlMagic: UInt32 = 0x9a50_3d32
    /// It has 200 bytes for each connection that is allowed.
    private static let controlBytesMax = 64 << 20

    /// - Parameter lockFile: postmaster.pid of a server of which no process is left
    static func remove(lockFile: String, account: EngineAccount?) {
        let owner = account.map { uid_t($0.uid) } ?? getuid()
        // The seventh line ends with the System V segment's id: src/include/utils/pidfile.h, LOCK_FILE_LINE_SHMEM_KEY.
        let lines = EngineFile.text(lockFile).split(separator: "\n", omittingEmptySubsequences: false)
        // Root in a container has no right to another's segments (`CAP_IPC_OWNER`).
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

    /// A control segment (`dsm_control_header`) has its magic, how many items it has and has room for, and from byte 16 on
    /// the items. Their length depends on the version; each begins with a segment and its users, 0 if it is gone.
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
