// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
internal import Engines
package import Logging

/// Samples the sessions of each instance with Performance Insights once a second, and stores the load.
///
/// Every minute, and before each read, new samples are added to three series of different resolutions, so a year is as
/// quick to read as an hour.
package actor LoadRecorder {
    /// One of the series.
    private struct Resolution {
        /// The lengths of a period and of a chunk.
        let seconds: Int
        let chunkSeconds: Int
        let daysMax: Int

        func group(of instance: InstanceRecord) -> String { "\(instance.resourceID)/\(seconds)" }
    }

    /// Coarsest first.
    private static let resolutions = [
        Resolution(seconds: 3600, chunkSeconds: 86400, daysMax: 731),
        Resolution(seconds: 60, chunkSeconds: 3600, daysMax: 62), Resolution(seconds: 1, chunkSeconds: 60, daysMax: 7),
    ]
    private static let series = "load"

    private let keeper: StateKeeper
    private let plane: any DataPlane
    private let store: SealedStore
    private let logger: Logger
    /// Instances with a sample in flight. Keyed by `DbiResourceId`, like the next two properties.
    private var asked: Set<String> = []
    private var unstored: [String: Load] = [:]
    /// Totals since the last CloudWatch sample.
    private var tallies: [String: (looks: Double, running: Double, waiting: Double)] = [:]

    package init(keeper: StateKeeper, plane: any DataPlane, store: SealedStore, logger: Logger) {
        self.keeper = keeper
        self.plane = plane
        self.store = store
        self.logger = logger
    }

    private var watched: [InstanceRecord] { keeper.state.instances.values.filter { $0.monitoring?.insights != nil } }

    /// Runs until the task is cancelled.
    func run() async {
        await withDiscardingTaskGroup { group in
            var ticker = Ticker(keeper)
            while let (now, isNewMinute) = await ticker.next(isIdle: watched.isEmpty) {
                for instance in watched where instance.mayRun && asked.insert(instance.resourceID).inserted {
                    group.addTask { await self.look(at: instance, second: Int(now.seconds)) }
                }
                if isNewMinute { group.addTask { await self.storeAll(now: now) } }
            }
        }
    }

    /// Takes one sample. If the engine does not respond, that second has none.
    package func look(at instance: InstanceRecord, second: Int) async {
        defer { asked.remove(instance.resourceID) }
        guard let sessions = try? await plane.inspect(instance.planeID, .sessions).sessions else { return }
        unstored[instance.resourceID, default: Load()].add(sessions, at: second)
        unstored[instance.resourceID]?.reduce()
        let running = sessions.count { $0.waitType == ActiveSession.running }
        let old = tallies[instance.resourceID] ?? (0, 0, 0)
        tallies[instance.resourceID] = (
            old.looks + 1, old.running + Double(running), old.waiting + Double(sessions.count - running)
        )
    }

    /// The averages since the last call, for CloudWatch.
    func takeReadings() -> [MetricReading] {
        defer { tallies = [:] }
        return watched.flatMap { instance -> [MetricReading] in
            guard let (looks, running, waiting) = tallies[instance.resourceID] else { return [] }
            return [("DBLoad", running + waiting), ("DBLoadCPU", running), ("DBLoadNonCPU", waiting)].map {
                MetricReading(.instance(instance.planeID), $0.0, "None", $0.1 / looks)
            }
        }
    }

    // MARK: - The store

    /// Stores new samples, and deletes data that has expired or whose instance is no longer monitored.
    package func storeAll(now: Timestamp) async {
        let instances = watched
        unstored = unstored.filter { id, _ in instances.contains { $0.resourceID == id } }
        var kept: [String: Int64] = [:]
        for instance in instances {
            await attempt { try await self.storeNew(of: instance) }
            for resolution in Self.resolutions {
                let days = min(resolution.daysMax, instance.monitoring?.insights?.retentionDays ?? 0)
                let seconds = Int64(days * 86400 + resolution.chunkSeconds)
                kept[resolution.group(of: instance)] = (now.forExpiry.seconds - seconds) * 1000
            }
        }
        await attempt { [kept] in try await self.store.keep(kept) }
    }

    private func attempt(_ body: () async throws -> Void) async {
        do { try await body() } catch { logger.warning("cannot store DB load", metadata: ["error": "\(error)"]) }
    }

    /// Drops the samples on failure. A key may stay disabled indefinitely, and a retry would count them twice in the
    /// series that already have them.
    private func storeNew(of instance: InstanceRecord) async throws {
        guard let new = unstored.removeValue(forKey: instance.resourceID) else { return }
        let key = instance.monitoring?.insights?.masterKey
        for resolution in Self.resolutions {
            let series = SealedStore.Series(Self.series, of: resolution.group(of: instance))
            let (length, period) = (resolution.chunkSeconds, resolution.seconds)
            for start in Set(new.looks.keys.map { $0 / length * length }) {
                try await store.update(series, at: Int64(start) * 1000, under: key) { (old: Load?) in
                    var load = old ?? Load()
                    load.add(new, in: start..<start + length, period: period)
                    load.reduce()
                    return load
                }
            }
        }
    }

    /// The shortest period, in seconds, in which load of this age in seconds can still be had.
    package static func finestPeriod(atAge age: Int) -> Int {
        (resolutions.last { age <= $0.daysMax * 86400 } ?? resolutions[0]).seconds
    }

    /// - Parameters:
    ///   - seconds: since 1970, aligned to whole periods
    ///   - period: in seconds; 1 or a whole number of minutes
    /// - Throws: `KeyRefusal` while the load's KMS key is unusable
    package nonisolated func load(of instance: InstanceRecord, in seconds: Range<Int>, period: Int) async throws -> Load
    {
        try await storeNew(of: instance)
        var load = Load()
        guard let resolution = Self.resolutions.first(where: { period % $0.seconds == 0 }) else { return load }
        let times = Int64(seconds.lowerBound - resolution.chunkSeconds + 1) * 1000..<Int64(seconds.upperBound) * 1000
        for chunk in try await store.chunks(of: resolution.group(of: instance), in: times) {
            load.add(try chunk.value(), in: seconds, period: period)
        }
        return load
    }
}
