// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Files
internal import StorageNode

/// The sizes of a ring's areas, and their byte offsets in its file. `borealis_ring.h` describes the areas.
struct RingLayout {
    static let pageBytes = 4096
    /// Room for about 400,000 files.
    private static let usualFileSlots = 1 << 20
    /// The file table and the log each take no more than this share of `/dev/shm`, which has 64 MiB in a container.
    private static let share = 16
    private static let smallTableBytes = 4 << 20
    /// The map area: room for 128 TiB of files, even if their maps have just doubled. Only its used part takes memory.
    private static let mapBytes = 4 << 30

    let logBytes: Int
    let fileSlots: Int
    /// The length of the map area, in places of 8 bytes.
    let places: Int
    /// Whether the file table is small enough to be fully preallocated.
    let isTableSmall: Bool

    var usageAt: Int { Self.aligned(MemoryLayout<bx_ring>.size) }
    var tableAt: Int { Self.aligned(usageAt + Int(BX_USAGE_COUNTS)) }
    var fetchAt: Int { Self.aligned(tableAt + fileSlots * MemoryLayout<bx_file>.stride) }
    var fetchDataAt: Int { Self.aligned(fetchAt + Ring.fetchSlots * MemoryLayout<bx_fetch>.stride) }
    var logAt: Int { Self.aligned(fetchDataAt + Ring.fetchSlots * Int(BX_FETCH_BYTES)) }
    var mapsAt: Int { logAt + logBytes }
    var bytes: Int { mapsAt + places * MemoryLayout<bx_section>.stride }

    /// The parameters are those of ``Ring``.
    init(for path: String, logBytes: Int, fileCount: Int) {
        let room = Self.room(in: path)
        self.logBytes = min(logBytes, room)
        var slots = min(Self.usualFileSlots, room / MemoryLayout<bx_file>.stride)
        // An engine can fill a table until a probe fails. With other inodes, the same files might not fit again.
        while fileCount > slots / 5 * 2 { slots *= 2 }
        fileSlots = slots
        places = min(Self.mapBytes / Self.share, room) * Self.share / MemoryLayout<bx_section>.stride
        isTableSmall = room <= Self.smallTableBytes
    }

    static func aligned(_ bytes: Int) -> Int { bytes.roundedUp(toMultipleOf: pageBytes) }

    /// Bytes for the file table, and as many for the log: a power of two.
    private static func room(in path: String) -> Int {
        let directory = String(path[...(path.lastIndex(of: "/") ?? path.startIndex)])
        guard let memory = DiskSpace(at: directory) else { return .max }
        let bytes = max(Int(memory.size) / share, 4 * Int(BX_WRITE_MAX))
        return 1 << (Int.bitWidth - 1 - bytes.leadingZeroBitCount)
    }

    /// Tells the shim where the areas are.
    func write(to control: UnsafeMutablePointer<bx_ring>) {
        control.pointee.total_bytes = UInt64(bytes)
        control.pointee.usage_offset = UInt64(usageAt)
        control.pointee.file_table_offset = UInt64(tableAt)
        control.pointee.file_table_slots = UInt64(fileSlots)
        control.pointee.fetch_offset = UInt64(fetchAt)
        control.pointee.fetch_slots = UInt64(Ring.fetchSlots)
        control.pointee.fetch_data_offset = UInt64(fetchDataAt)
        control.pointee.log_offset = UInt64(logAt)
        control.pointee.log_bytes = UInt64(logBytes)
        control.pointee.maps_offset = UInt64(mapsAt)
        control.pointee.maps_places = UInt64(places)
    }
}
