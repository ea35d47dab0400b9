// SPDX-License-Identifier: Apache-2.0

internal import Glibc
internal import Logging
internal import Synchronization
internal import Threads
internal import VolumeDriver
internal import VolumeModel

extension Supervisor {
    private static let pauseSeconds: UInt32 = 5
    /// Cleanup is infrequent because finding obsolete backups requires object store requests.
    private static let tidyInterval: Duration = .seconds(3600)
    /// The cleanup interval after a failure, and while disk space is low.
    private static let tidyPause: Duration = .seconds(60)
    /// The intervals between free space checks: normally, and during a shortage.
    private static let roomMilliseconds: Int32 = 5_000
    private static let shortageMilliseconds: Int32 = 100
    /// How long a shortage must last to cost restore points. A merge that does not fit fills the disk for a moment.
    private static let shortagePatience: Duration = .seconds(30)
    /// The maximum number of requests waiting for the object store. Each occupies one of the admin socket's limited
    /// connections.
    private static let storeRequestsMax = 16

    /// Starts backups when they are due, until the region stops.
    func watchBackups() {
        while !isEnding {
            do { try backups.beginDue(durableEnds()) } catch {
                logger.warning("cannot schedule backups", metadata: ["error": "\(error)"])
            }
            sleep(Self.pauseSeconds)
        }
    }

    /// Deletes obsolete backups periodically, and immediately when there may be many or disk space runs low.
    func watchOldBackups() {
        var next = ContinuousClock.now
        var wasInTheWay = false
        var shortage = Streak()
        while !isEnding {
            let seen = backups.leftovers.value
            let isShort = backups.store.isInTheWay
            let isInTheWay = shortage.lasts(Self.shortagePatience, if: isShort)
            if isInTheWay, !wasInTheWay {
                logger.warning("deleting all but the newest backups: the clusters need the disk space")
                next = .now
            }
            // A successor's backups must be left alone.
            if ContinuousClock.now >= next, isInCharge || isInTheWay {
                let isTidy = backups.tidy(onlyNewest: isInTheWay)
                // An unreachable object store may hold backups that still need these keys.
                if isTidy { removeExpiredKeys() }
                next = .now + (isTidy && !isInTheWay ? Self.tidyInterval : Self.tidyPause)
            }
            wasInTheWay = isInTheWay
            backups.leftovers.wait(
                seen: seen, milliseconds: isShort ? Self.shortageMilliseconds : Self.roomMilliseconds)
            if backups.leftovers.value != seen { next = .now }
        }
    }

    /// The VDL of each volume that has a running writer.
    private func durableEnds() throws -> [VolumeID: LSN] {
        let writers = askInstances().filter { $0.part == .writer }
        var ends: [VolumeID: LSN] = [:]
        for cluster in try setup.runnableClusters() {
            ends[cluster.volume] = writers.first { $0.cluster == cluster.id }?.driver.map { LSN($0.vdl) }
        }
        return ends
    }

    func durableEnd(of cluster: ClusterRecord) -> LSN { (try? durableEnds())?[cluster.volume] ?? .zero }

    /// Deletes a removed cluster's backups by expiring them, so that the deletion survives a restart of the region.
    func removeBackups(of volume: String) throws {
        try setup.metadata.endRetention(of: volume)
        CrashPoint.pass("retention-ended")
        try setup.saveCopies()
        backups.leftovers.signal()
    }

    /// Runs an operation that may block on the object store indefinitely.
    func waitingForObjectStore<T>(_ body: () throws -> T) throws -> T {
        let count = storeRequests.add(1, ordering: .relaxed).newValue
        defer { storeRequests.subtract(1, ordering: .relaxed) }
        guard count <= Self.storeRequestsMax else {
            throw RegionError(
                "\(backups.store.address) has \(Self.storeRequestsMax) requests waiting", remedy: "try again later")
        }
        return try body()
    }
}
