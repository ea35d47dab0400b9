// SPDX-License-Identifier: Apache-2.0

internal import Glibc
internal import Keyring
internal import StorageNode
internal import Synchronization
internal import VolumeDriver
internal import VolumeModel

/// Where a volume's log ends when no writer says so.
///
/// Storage nodes learn that a batch is durable from the next one, or from a heartbeat that they do not write down. So after a crash
/// only a recovery tells that the last commits count: the next writer's, or one that is made here if there is not to be any.
extension Backups {
    /// An LSN that all acknowledged commits are at or below, once the nodes know that it is durable.
    ///
    /// - Parameter told: what the volume's writer has said of that; zero: nothing
    /// - Throws: if there is no recovery, as with fewer than four nodes or a disabled key
    func durableEnd(of volume: VolumeID, told: LSN) throws -> LSN {
        guard told == .zero else { return told }
        let reader = try setup.reader(of: volume)
        defer { reader.close() }
        let deadline = ContinuousClock.now + RegionSetup.takeoverPatience
        var firstEnd: UInt64?
        while true {
            let known = try reader.tail(reaching: .zero).lsn
            let copies = reader.segments(of: reader.survey().nodes).map(\.segment)
            if !setup.mayGetWriter(volume), copies.contains(where: { $0.scl > $0.vdl }), let end = try? recover(volume)
            {
                return end
            }
            // Under a writer that is merely not heard the log goes on growing.
            let end = copies.map(\.scl).max() ?? 0
            firstEnd = firstEnd ?? end
            if known.value >= min(end, firstEnd ?? end) { return known }
            // Its writer does not start.
            let cluster = try setup.metadata.clusters().first { $0.volume == volume }
            if let obstacle = cluster.flatMap(setup.keyObstacle) { throw obstacle }
            guard ContinuousClock.now < deadline, !isEnding.load(ordering: .relaxed) else {
                throw RegionError(
                    "\(volume) may have commits beyond the LSN \(known), and has not been recovered",
                    remedy:
                        "that takes four storage nodes, and its writer if it has one; `--at \(known)` exports or opens it without"
                )
            }
            usleep(100_000)
        }
    }

    private func recover(_ volume: VolumeID) throws -> LSN {
        let driver = try setup.driverWithoutEngine(of: volume, logger: logger)
        let deadline = ContinuousClock.now + RegionSetup.takeoverPatience
        return try driver.recoverAndDetach { ContinuousClock.now < deadline && !setup.mayGetWriter(volume) }
    }
}
