// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Files
internal import Glibc
internal import VolumeModel

/// The consumer's side of the shared-memory ring; see `borealis_ring.h` for the layout and the protocol.
///
/// One thread consumes. Any thread may publish durability or fail the ring. The mapping lives as long as the object;
/// the file is in shared memory, not on disk, and goes when the object goes.
///
/// Touching a page that has no backing memory raises SIGBUS, which kills an engine. Memory is therefore preallocated:
/// page by page for the maps and for a large, mostly unused file table, and up front for the rest. The
/// engine's account can still deallocate it or truncate the file. The ring is then lost (`isLost`), but this process,
/// which may host every engine's storage, survives.
final class Ring: @unchecked Sendable {  // Each `var` names its one thread; shared memory is accessed atomically.
    static let fetchSlots = 32

    let path: String
    private let fileSlots: Int
    private let descriptor: Int32
    private let base: UnsafeMutableRawPointer
    private let bytes: Int
    let control: UnsafeMutablePointer<bx_ring>
    let log: UnsafeMutableRawPointer
    let mask: UInt64
    let usage: UnsafeMutablePointer<UInt8>
    let files: UnsafeMutablePointer<bx_file>
    let maps: bx_maps
    let fetches: UnsafeMutablePointer<bx_fetch>
    let fetchData: UnsafeMutableRawPointer
    let tailField: UnsafeMutablePointer<UInt64>
    let headField: UnsafeMutablePointer<UInt64>
    let durableField: UnsafeMutablePointer<UInt64>
    let wantedField: UnsafeMutablePointer<UInt64>
    let asleepField: UnsafeMutablePointer<UInt32>
    let durableSequence: UnsafeMutablePointer<UInt32>
    let durableWaiters: UnsafeMutablePointer<UInt32>
    let spaceSequence: UnsafeMutablePointer<UInt32>
    let spaceWaiters: UnsafeMutablePointer<UInt32>
    let fetchSequence: UnsafeMutablePointer<UInt32>
    let writeLimitField: UnsafeMutablePointer<UInt64>
    let stateField: UnsafeMutablePointer<UInt32>
    let nextFileField: UnsafeMutablePointer<UInt64>
    let locks: UnsafeMutablePointer<UInt32>

    /// The consumer's position; only the consuming thread touches it.
    var head: UInt64 = 0
    /// Whether the engine has exited and all that can safely be logged was read. Only the consuming thread touches it.
    var isSettled = false
    /// Where `deadProducer` last found an entry without a pid, and since when. Only `deadProducer` touches it.
    var entryWithoutPID: (position: UInt64, since: ContinuousClock.Instant)?
    /// Pages of the file table that have memory; only `enter` touches it.
    private var tablePages: Set<Int> = []
    /// Only the attaching thread and then the keeper touch these: who owns which part of the map area, and how many of
    /// its first bytes have memory.
    var mapSpace: MapSpace
    private var allocatedMapBytes = 0

    /// - Parameters:
    ///   - logBytes: size of the log area, a power of two; reduced if `/dev/shm` is small
    ///   - fileCount: how many files will be entered; the table grows to hold them, even beyond its share of `/dev/shm`
    ///   - owner: account that the engine runs under; (-1, -1) keeps the caller's
    init(
        path: String, logBytes: Int, mode: UInt32, nextFile: FileID, fileCount: Int, owner: (uid: Int32, gid: Int32)
    ) throws(DriverError) {
        let layout = RingLayout(for: path, logBytes: logBytes, fileCount: fileCount)
        (fileSlots, bytes) = (layout.fileSlots, layout.bytes)
        mapSpace = MapSpace(places: layout.places)
        self.path = path
        unlink(path)
        let fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard fd >= 0 else { throw Self.failed("create", path) }
        // A mount never writes to the log area.
        let used = mode & UInt32(BX_MODE_LOCAL) == 0 ? layout.mapsAt : layout.logAt + RingLayout.pageBytes
        // The lock marks the ring as in use: containers may share `/dev/shm` and have the same paths.
        guard flock(fd, LOCK_EX) == 0, ftruncate(fd, off_t(bytes)) == 0,
            bx_preallocate(fd, 0, Int64(layout.isTableSmall ? layout.fetchAt : layout.tableAt)) == 0,
            bx_preallocate(fd, Int64(layout.fetchAt), Int64(used - layout.fetchAt)) == 0,
            fchown(fd, uid_t(bitPattern: owner.uid), gid_t(bitPattern: owner.gid)) == 0,
            let mapped = bx_map_shared(fd, bytes)
        else {
            let failure = Self.failed("allocate", path)
            close(fd)
            unlink(path)
            throw failure
        }
        descriptor = fd
        base = mapped
        control = mapped.bindMemory(to: bx_ring.self, capacity: 1)
        usage = (mapped + layout.usageAt).bindMemory(to: UInt8.self, capacity: Int(BX_USAGE_COUNTS))
        files = (mapped + layout.tableAt).bindMemory(to: bx_file.self, capacity: fileSlots)
        maps = bx_maps(
            sections: (mapped + layout.mapsAt).bindMemory(to: bx_section.self, capacity: layout.places),
            places: UInt64(layout.places))
        fetches = (mapped + layout.fetchAt).bindMemory(to: bx_fetch.self, capacity: Self.fetchSlots)
        fetchData = mapped + layout.fetchDataAt
        log = mapped + layout.logAt
        mask = UInt64(layout.logBytes - 1)
        layout.write(to: control)
        control.pointee.version = BX_VERSION
        control.pointee.mode = mode
        control.pointee.driver_pid = UInt32(getpid())
        control.pointee.next_file_id = nextFile.value
        func field<T>(_ key: KeyPath<bx_ring, T>) -> UnsafeMutablePointer<T> {
            // The offsets of an imported C struct's fields are known; nil would be a bug in this file.
            (mapped + MemoryLayout<bx_ring>.offset(of: key)!).assumingMemoryBound(to: T.self)
        }
        tailField = field(\.tail)
        headField = field(\.head)
        durableField = field(\.durable)
        wantedField = field(\.wanted)
        asleepField = field(\.consumer_asleep)
        durableSequence = field(\.durable_seq)
        durableWaiters = field(\.durable_waiters)
        spaceSequence = field(\.space_seq)
        spaceWaiters = field(\.space_waiters)
        fetchSequence = field(\.fetch_seq)
        writeLimitField = field(\.write_bytes_max)
        stateField = field(\.state)
        nextFileField = field(\.next_file_id)
        // The locks are the control area's last field, and `bx_ring` has no padding after them.
        locks = (mapped + MemoryLayout<bx_ring>.size - Int(BX_LOCKS) * 4).assumingMemoryBound(to: UInt32.self)
        bx_store64(field(\.magic), BX_MAGIC)
    }

    deinit {
        bx_unmap(base, bytes)
        close(descriptor)
        unlink(path)
    }

    /// Removes a ring's file unless a driver is using it.
    static func removeIfLeft(_ path: String) {
        let fd = open(path, O_RDONLY | untrustedFileFlags)
        defer { close(fd) }
        if fd < 0 || flock(fd, LOCK_EX | LOCK_NB) == 0 { unlink(path) }
    }

    /// Whether the ring's file has been unlinked.
    var isRemoved: Bool {
        var info = stat()
        return fstat(descriptor, &info) == 0 && info.st_nlink == 0
    }

    private static func failed(_ action: String, _ path: String) -> DriverError {
        let error = errno
        let remedy = error == ENOSPC ? "; free space in /dev/shm or enlarge it (--shm-size for a container)" : ""
        return DriverError("\(action) the engine's ring \(path): \(Errno.text(error))\(remedy)")
    }

    // MARK: File table

    func slot(inode: UInt64) -> Int? {
        var slot = Int(bx_file_hash(inode) & UInt64(fileSlots - 1))
        for _ in 0..<Int(BX_FILE_PROBE) {
            let found = bx_load64(&files[slot].inode)
            if found == inode { return slot }
            if found == 0 { return nil }
            slot = (slot + 1) & (fileSlots - 1)
        }
        return nil
    }

    func file(inode: UInt64) -> FileID? { slot(inode: inode).map { FileID(bx_load64(&files[$0].id)) } }

    /// Takes a slot for a file without a map, and returns it. Before the engine starts only.
    /// - Throws: if memory runs out or the table is full
    func enter(inode: UInt64, file: FileID) throws(DriverError) -> Int {
        var slot = Int(bx_file_hash(inode) & UInt64(fileSlots - 1))
        for _ in 0..<Int(BX_FILE_PROBE) {
            try makeRoom(forSlot: slot)
            if files[slot].inode == 0 || files[slot].inode == UInt64.max || files[slot].inode == inode {
                files[slot].inode = inode
                bx_store64(&files[slot].id, file.value)
                return slot
            }
            slot = (slot + 1) & (fileSlots - 1)
        }
        throw DriverError("the file table (\(fileSlots) slots) is full")
    }

    private func makeRoom(forSlot slot: Int) throws(DriverError) {
        let page = slot * MemoryLayout<bx_file>.stride / RingLayout.pageBytes
        guard tablePages.insert(page).inserted else { return }
        let at = base.distance(to: UnsafeMutableRawPointer(files)) + page * RingLayout.pageBytes
        guard bx_preallocate(descriptor, Int64(at), Int64(RingLayout.pageBytes)) == 0 else {
            throw Self.failed("register a file in", path)
        }
    }

    func makeRoom(forPlacesBelow end: Int) throws(DriverError) {
        let needed = RingLayout.aligned(end * MemoryLayout<bx_section>.stride)
        guard needed > allocatedMapBytes else { return }
        let at = base.distance(to: UnsafeMutableRawPointer(maps.sections)) + allocatedMapBytes
        guard bx_preallocate(descriptor, Int64(at), Int64(needed - allocatedMapBytes)) == 0 else {
            throw Self.failed("record absent blocks in", path)
        }
        allocatedMapBytes = needed
    }
}
