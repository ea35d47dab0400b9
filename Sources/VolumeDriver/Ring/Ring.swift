// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc
internal import StorageNode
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
    /// Room for about 400,000 files.
    private static let usualFileSlots = 1 << 20
    /// The file table and the log each take no more than this share of `/dev/shm`, which has 64 MiB in a container.
    private static let share = 16
    /// A file table up to this size is fully preallocated.
    private static let smallBytes = 4 << 20
    /// The map area: room for 128 TiB of files, even if their maps have just doubled. Only its used part takes memory.
    private static let mapBytes = 4 << 30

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
    private static let pageBytes = 4096

    private static func aligned(_ bytes: Int) -> Int { bytes.roundedUp(toMultipleOf: pageBytes) }

    /// - Parameters:
    ///   - logBytes: size of the log area, a power of two; reduced if `/dev/shm` is small
    ///   - fileCount: how many files will be entered; the table grows to hold them, even beyond its `share`
    ///   - owner: account that the engine runs under; (-1, -1) keeps the caller's
    init(
        path: String, logBytes: Int, mode: UInt32, nextFile: FileID, fileCount: Int, owner: (uid: Int32, gid: Int32)
    ) throws(DriverError) {
        let room = Self.room(in: path)
        let logBytes = min(logBytes, room)
        var slots = min(Self.usualFileSlots, room / MemoryLayout<bx_file>.stride)
        // An engine can fill a table until a probe fails. With other inodes, the same files might not fit again.
        while fileCount > slots / 5 * 2 { slots *= 2 }
        fileSlots = slots
        let usageAt = Self.aligned(MemoryLayout<bx_ring>.size)
        let tableAt = Self.aligned(usageAt + Int(BX_USAGE_COUNTS))
        let fetchAt = Self.aligned(tableAt + fileSlots * MemoryLayout<bx_file>.stride)
        let fetchDataAt = Self.aligned(fetchAt + Self.fetchSlots * MemoryLayout<bx_fetch>.stride)
        let logAt = Self.aligned(fetchDataAt + Self.fetchSlots * Int(BX_FETCH_BYTES))
        let mapsAt = logAt + logBytes
        let places = min(Self.mapBytes / Self.share, room) * Self.share / MemoryLayout<bx_section>.stride
        bytes = mapsAt + places * MemoryLayout<bx_section>.stride
        mapSpace = MapSpace(places: places)
        self.path = path
        unlink(path)
        let fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard fd >= 0 else { throw Self.failed("create", path) }
        // A mount never writes to the log area.
        let used = mode & UInt32(BX_MODE_LOCAL) == 0 ? mapsAt : logAt + Self.pageBytes
        // The lock marks the ring as in use: containers may share `/dev/shm` and have the same paths.
        guard flock(fd, LOCK_EX) == 0, ftruncate(fd, off_t(bytes)) == 0,
            bx_preallocate(fd, 0, Int64(room <= Self.smallBytes ? fetchAt : tableAt)) == 0,
            bx_preallocate(fd, Int64(fetchAt), Int64(used - fetchAt)) == 0,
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
        usage = (mapped + usageAt).bindMemory(to: UInt8.self, capacity: Int(BX_USAGE_COUNTS))
        files = (mapped + tableAt).bindMemory(to: bx_file.self, capacity: fileSlots)
        maps = bx_maps(
            sections: (mapped + mapsAt).bindMemory(to: bx_section.self, capacity: places), places: UInt64(places))
        fetches = (mapped + fetchAt).bindMemory(to: bx_fetch.self, capacity: Self.fetchSlots)
        fetchData = mapped + fetchDataAt
        log = mapped + logAt
        mask = UInt64(logBytes - 1)
        control.pointee.version = BX_VERSION
        control.pointee.mode = mode
        control.pointee.total_bytes = UInt64(bytes)
        control.pointee.usage_offset = UInt64(usageAt)
        control.pointee.file_table_offset = UInt64(tableAt)
        control.pointee.file_table_slots = UInt64(fileSlots)
        control.pointee.fetch_offset = UInt64(fetchAt)
        control.pointee.fetch_slots = UInt64(Self.fetchSlots)
        control.pointee.fetch_data_offset = UInt64(fetchDataAt)
        control.pointee.log_offset = UInt64(logAt)
        control.pointee.log_bytes = UInt64(logBytes)
        control.pointee.maps_offset = UInt64(mapsAt)
        control.pointee.maps_places = maps.places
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

    /// Bytes for the file table, and as many for the log: a power of two.
    private static func room(in path: String) -> Int {
        let directory = String(path[...(path.lastIndex(of: "/") ?? path.startIndex)])
        guard let memory = DiskSpace(at: directory) else { return .max }
        let bytes = max(Int(memory.size) / share, 4 * Int(BX_WRITE_MAX))
        return 1 << (Int.bitWidth - 1 - bytes.leadingZeroBitCount)
    }

    /// Removes a ring's file unless a driver is using it.
    static func removeIfLeft(_ path: String) {
        let fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)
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
        return DriverError("\(action) the engine's ring \(path): \(String(cString: strerror(error)))\(remedy)")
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
        let page = slot * MemoryLayout<bx_file>.stride / Self.pageBytes
        guard tablePages.insert(page).inserted else { return }
        let at = base.distance(to: UnsafeMutableRawPointer(files)) + page * Self.pageBytes
        guard bx_preallocate(descriptor, Int64(at), Int64(Self.pageBytes)) == 0 else {
            throw Self.failed("register a file in", path)
        }
    }

    func makeRoom(forPlacesBelow end: Int) throws(DriverError) {
        let needed = Self.aligned(end * MemoryLayout<bx_section>.stride)
        guard needed > allocatedMapBytes else { return }
        let at = base.distance(to: UnsafeMutableRawPointer(maps.sections)) + allocatedMapBytes
        guard bx_preallocate(descriptor, Int64(at), Int64(needed - allocatedMapBytes)) == 0 else {
            throw Self.failed("record absent blocks in", path)
        }
        allocatedMapBytes = needed
    }
}
