// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines
internal import Foundation
internal import Logging

/// Writes exported engine logs and Enhanced Monitoring samples to log groups.
///
/// A log's read position is stored together with its events, so each line is exported exactly once despite crashes.
actor LogExport {
    private static let logSeconds = 2

    private let keeper: StateKeeper
    private let plane: any DataPlane
    private let logs: InstanceLogs
    private let store: SealedStore
    private let logger: Logger
    /// Keyed by source name, like the next two properties.
    private var receivers = Receivers()
    /// The number of the interval in which each source was last polled.
    private var turns: [String: Int64] = [:]
    private var samples: [String: MachineSample] = [:]

    /// A feed from an instance to a log stream.
    private struct Source {
        let instance: InstanceRecord
        let cluster: ClusterRecord
        /// Nil: Enhanced Monitoring.
        let log: EngineLog?
        let intervalSeconds: Int

        var name: String { Self.name(of: log, instance) }

        static func name(of log: EngineLog?, _ instance: InstanceRecord) -> String {
            "\(instance.resourceID)/\(log?.rawValue ?? LogGroupRecord.osMetrics)"
        }
    }

    init(keeper: StateKeeper, plane: any DataPlane, logs: InstanceLogs, store: SealedStore, logger: Logger) {
        self.keeper = keeper
        self.plane = plane
        self.logs = logs
        self.store = store
        self.logger = logger
    }

    /// Runs until the task is cancelled.
    func run() async {
        await withDiscardingTaskGroup { group in
            var ticker = Ticker(keeper)
            while let (now, isNewMinute) = await ticker.next(isIdle: sources.isEmpty) {
                for source in sources where source.instance.mayRun && receivers.isFree(source.name) {
                    let turn = now.seconds / Int64(source.intervalSeconds)
                    guard turns.updateValue(turn, forKey: source.name) != turn else { continue }
                    receivers.begin(source.name)
                    group.addTask { await self.deliver(source) }
                }
                if isNewMinute { group.addTask { await self.letGo(now: now) } }
            }
        }
    }

    private var sources: [Source] {
        let state = keeper.state
        return state.instances.values.flatMap { instance -> [Source] in
            guard let cluster = state.clusters[instance.cluster] else { return [] }
            var found = cluster.logExports.compactMap(EngineLog.init).map {
                Source(instance: instance, cluster: cluster, log: $0, intervalSeconds: Self.logSeconds)
            }
            if let seconds = instance.monitoring?.enhanced?.intervalSeconds {
                found.append(Source(instance: instance, cluster: cluster, log: nil, intervalSeconds: seconds))
            }
            return found
        }
    }

    private func deliver(_ source: Source) async {
        do {
            if let log = source.log { try await export(log, of: source) } else { try await sample(source) }
            receivers.end(source.name, isTaken: true)
        } catch {
            logger.info("log export is delayed", metadata: ["source": "\(source.name)", "error": "\(error)"])
            receivers.end(source.name, isTaken: false)
        }
    }

    private func export(_ log: EngineLog, of source: Source) async throws {
        var place = try await store.note(source.name).map { try JSONDecoder().decode(LogPortion.Place.self, from: $0) }
        while let portion = try await logs.ask(.portion(log, after: place), of: source.instance).portion,
            !portion.text.isEmpty
        {
            let group = try await group("/aws/rds/cluster/\(source.cluster.id)/\(log.rawValue)")
            try await store.append(
                log.events(in: portion.text), to: SealedStore.Series(source.instance.id, of: group.stored),
                under: group.masterKey, note: (source.name, try JSONEncoder().encode(portion.end)))
            guard portion.isMore else { return }
            place = portion.end
        }
    }

    /// The first sample serves only as the baseline for the second.
    private func sample(_ source: Source) async throws {
        guard let new = try await plane.inspect(source.instance.planeID, .machine).machine,
            let old = samples.updateValue(new, forKey: source.name),
            let event = try OSMetrics(from: old, to: new)?.event(of: source.instance, engine: source.cluster.engine)
        else { return }
        let group = try await group(LogGroupRecord.osMetrics, retentionDays: 30)
        try await store.append(
            [event], to: SealedStore.Series(source.instance.resourceID, of: group.stored), under: group.masterKey)
    }

    /// As on AWS, a missing log group is created.
    private func group(_ name: String, retentionDays: Int? = nil) async throws -> LogGroupRecord {
        if let known = keeper.state.logGroups[name] { return known }
        return try await keeper.update { state in
            let group = state.logGroups[name] ?? LogGroupRecord(id: name, retentionDays: retentionDays)
            state.logGroups[name] = group
            return group
        }
    }

    /// Deletes expired events, the events of deleted groups and the state of deleted instances.
    private func letGo(now: Timestamp) async {
        let (state, names) = (keeper.state, Set(sources.map(\.name)))
        turns = turns.filter { names.contains($0.key) }
        samples = samples.filter { names.contains($0.key) }
        let groups = state.logGroups.values.map { ($0.stored, $0.oldest(now: now.forExpiry)) }
        // Keep all read positions, so that a re-enabled export resumes where it stopped.
        let notes = state.instances.values.flatMap { instance in
            EngineLog.allCases.map { Source.name(of: $0, instance) }
        }
        do { try await store.keep(Dictionary(uniqueKeysWithValues: groups), notes: Set(notes)) } catch {
            logger.warning("cannot delete old log events", metadata: ["error": "\(error)"])
        }
    }
}
