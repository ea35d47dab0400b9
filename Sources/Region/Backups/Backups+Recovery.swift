// SPDX-License-Identifier: Apache-2.0

internal import Glibc
internal import Keyring
internal import StorageNode
internal import Synchronization
internal import VolumeDriver
internal import VolumeModel

/// Finding the end of a volume's log when no writer reports it.
///
/// Storage nodes learn that a batch is durable from the next batch, or from a heartbeat that they do not persist. After
/// a crash, only a recovery establishes that the last commits are durable. The next writer runs it, or this code does
/// if no writer is expected.
extension Backups {
    /// An LSN that all acknowledged commits are at or below, once the nodes know that it is durable.
    ///
    /// - Parameter told: the durable LSN reported by the volume's writer; zero if there is none
    /// - Throws: if recovery is impossible, as with fewer than four nodes or a disabled key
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
            // Fewer copies could all lack the last commits.
            if copies.count(where: { $0.group == 0 }) >= Membership.witnesses(among: reader.nodes.count) {
                // If the writer is alive but not reporting, the log keeps growing.
                let end = copies.map(\.scl).max() ?? 0
                firstEnd = firstEnd ?? end
                if known.value >= min(end, firstEnd ?? end) { return known }
            }
            // The writer cannot start if its key is unavailable.
            let cluster = try setup.metadata.clusters().first { $0.volume == volume }
            if let obstacle = cluster.flatMap(setup.keyObstacle) { throw obstacle }
            guard ContinuousClock.now < deadline, !isEnding.load(ordering: .relaxed) else {
                throw RegionError(
                    "\(volume) may have commits beyond the LSN \(known), and has not been recovered",
                    remedy: "recovery needs four storage nodes and the writer, if there is one; "
                        + "`--at \(known)` exports or opens the volume without recovery")
            }
            usleep(100_000)
        }
    }

    func recover(_ volume: VolumeID) throws -> LSN {
        let driver = try setup.driverWithoutEngine(of: volume, logger: logger)
        let deadline = ContinuousClock.now + RegionSetup.takeoverPatience
        return try driver.recoverAndDetach { ContinuousClock.now < deadline && !setup.mayGetWriter(volume) }
    }
}
