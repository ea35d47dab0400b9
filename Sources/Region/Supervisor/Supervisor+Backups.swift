// SPDX-License-Identifier: Apache-2.0

internal import Glibc
internal import Logging
internal import StorageNode
internal import Synchronization
internal import VolumeDriver
internal import VolumeModel

extension Supervisor {
    private static let pauseSeconds: UInt32 = 5
    /// Looking for what nobody needs any more takes questions to the object store.
    private static let tidyInterval: Duration = .seconds(3600)
    /// After one that failed, and while there is no room.
    private static let tidyPause: Duration = .seconds(60)
    /// Between looks at the room that there is.
    private static let roomMilliseconds: Int32 = 5_000
    /// So many requests wait for the object store at a time. Each keeps a connection to the admin socket, which others need as well.
    private static let storeRequestsMax = 16

    /// Has backups made when they are due, until the region stops.
    func watchBackups() {
        while !isEnding {
            do { try backups.beginDue(durableEnds()) } catch {
                logger.warning("cannot look after the backups", metadata: ["error": "\(error)"])
            }
            sleep(Self.pauseSeconds)
        }
    }

    /// Has those removed that nobody needs any more: now and then, at once when there may be many, and when room runs out.
    func watchOldBackups() {
        var next = ContinuousClock.now
        var wasInTheWay = false
        while !isEnding {
            let seen = backups.leftovers.value
            let isInTheWay = backups.store.isInTheWay
            if isInTheWay, !wasInTheWay {
                logger.warning("all but the newest backups go: the clusters need their room")
                next = .now
            }
            if ContinuousClock.now >= next {
                let isTidy = backups.tidy(onlyNewest: isInTheWay)
                // An object store that does not answer may have what they are needed for.
                if isTidy { removeExpiredKeys() }
                next = .now + (isTidy && !isInTheWay ? Self.tidyInterval : Self.tidyPause)
            }
            wasInTheWay = isInTheWay
            backups.leftovers.wait(seen: seen, milliseconds: Self.roomMilliseconds)
            if backups.leftovers.value != seen { next = .now }
        }
    }

    /// Up to where the volumes of running writers are known to be durable.
    private func durableEnds() throws -> [VolumeID: LSN] {
        let writers = instances().filter { $0.part == .writer }
        var ends: [VolumeID: LSN] = [:]
        for cluster in try setup.clusters() {
            ends[cluster.volume] = writers.first { $0.cluster == cluster.id }?.driver.map { LSN($0.vdl) }
        }
        return ends
    }

    func durableEnd(of cluster: ClusterRecord) -> LSN { (try? durableEnds())?[cluster.volume] ?? .zero }

    /// Does what an order wants of the object store, or of all storage nodes. That may take long, and others have their
    /// orders, so it comes before the rest.
    ///
    /// - Parameter emit: told what is waited for
    /// - Returns: what a cluster that does not exist yet is to be made of; nil: a new database
    func prepare(_ order: ClusterOrder, emit: (AdminReply) -> Bool) throws -> ClusterContent? {
        let cluster = try setup.metadata.clusters().first { $0.id == order.cluster }
        switch order.action {
        case .ensureCluster where cluster == nil:
            guard let wish = order.restore else { return nil }
            guard wish.isClone != true else {
                return .shared(try clone(named(wish.source), under: order.masterKey, emit: emit))
            }
            return .copy(try waitingForObjectStore { try backups.origin(of: wish, durableEnd) })
        case .ensureSnapshot:
            guard let cluster else {
                throw RegionError("there is no cluster \(order.cluster ?? "")", remedy: "see `borealis status`")
            }
            try backups.ensureSnapshot(try named(order.snapshot), of: cluster, atLeast: durableEnd(of: cluster))
        case .copySnapshot:
            guard let wish = order.restore else { return nil }
            try waitingForObjectStore {
                try backups.copy(wish, to: try named(order.snapshot), under: order.masterKey, durableEnd)
            }
        case .removeSnapshot:
            try waitingForObjectStore { try backups.removeSnapshot(try named(order.snapshot)) }
            backups.leftovers.signal()
        default: break
        }
        return nil
    }

    /// Has the backups of a removed cluster go as those do whose time is over: also if the region ends on the way.
    func removeBackups(of volume: String) throws {
        try setup.metadata.endRetention(of: volume)
        CrashPoint.pass("retention-ended")
        try setup.saveCopies()
        backups.leftovers.signal()
    }

    /// Does something that takes as long as the object store likes.
    func waitingForObjectStore<T>(_ body: () throws -> T) throws -> T {
        let count = storeRequests.add(1, ordering: .relaxed).newValue
        defer { storeRequests.subtract(1, ordering: .relaxed) }
        guard count <= Self.storeRequestsMax else {
            throw RegionError(
                "\(backups.store.address) keeps \(Self.storeRequestsMax) requests waiting", remedy: "try again later")
        }
        return try body()
    }
}
