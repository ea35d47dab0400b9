// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Files
internal import Glibc
internal import Locks

/// Slowing down an engine that fills its cache faster than one thread evicts.
///
/// The keeper periodically grants room. Once a grant is used up, each fetch or write pauses until the next one, for at
/// most 10 ms, and hints are dropped.
extension VolumeDriver {
    private static let yieldMilliseconds = 10

    /// Lets fetches and writes each take half of what the disk can spare now.
    func grantRoom(_ ring: Ring, atLeast minimum: (DiskSpace) -> UInt64) {
        guard let disk = DiskSpace(at: root) else { return }
        let room = max(disk.spare / 2, minimum(disk))
        bx_store64(ring.writeLimitField, ring.counters.writeBytes &+ room)
        core.withLock { $0.intakeMax.disk = $0.counters.intake + Int64(room) }
    }

    /// The shim does the same for writes.
    func yieldToEviction() {
        for _ in 0..<Self.yieldMilliseconds {
            guard core.withLock({ $0.isCacheOverrun }) else { return }
            usleep(1000)
        }
    }
}
