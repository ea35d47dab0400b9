// SPDX-License-Identifier: Apache-2.0

internal import CoreFoundation
internal import Engines
internal import Files
internal import Foundation
internal import Glibc
internal import VolumeDriver

extension RegionSetup {
    /// Whether this many bytes can be written to a disk gradually, as the caches on it give way.
    ///
    /// Caches grow until about twice the disk's reserve is free, so its free space alone says little.
    func canMakeRoom(for bytes: UInt64, in room: DiskRoom) throws -> Bool {
        if room.has(bytes) { return true }
        var evictable: UInt64 = 0
        for cluster in try metadata.clusters() {
            for instance in try metadata.instances(of: cluster.id) {
                // A MariaDB reader cannot evict the pages that it has changed.
                let evicts =
                    instance.isRunning && !cluster.isPaused
                    && (cluster.engine == .postgres || cluster.writer == instance.id)
                let givesWay = try evicts || hasIdleCache(instance.id)
                let cache = VolumeDriver.root(in: directory.instance(instance.id))
                guard givesWay, DiskRoom(cache)?.device == room.device, let disk = DiskSpace(at: cache) else {
                    continue
                }
                evictable += max(Self.allocatedBytes(under: cache), disk.cacheMin) - disk.cacheMin
            }
        }
        return room.has(bytes - min(bytes, evictable))
    }

    /// Whether an instance is paused or stopped, and has left a cache on this machine.
    func hasIdleCache(_ id: String) throws -> Bool {
        guard VolumeDriver.isDetached(in: directory.instance(id)), let record = try metadata.instance(id) else {
            return false
        }
        return try !record.isRunning || metadata.cluster(record.cluster)?.isPaused == true
    }

    private static func allocatedBytes(under path: String) -> UInt64 {
        let names = FileManager.default.enumerator(atPath: path)?.compactMap { $0 as? String } ?? []
        return names.reduce(0) { total, name in
            var info = stat()
            return lstat("\(path)/\(name)", &info) == 0 ? total + UInt64(info.st_blocks) * 512 : total
        }
    }
}
