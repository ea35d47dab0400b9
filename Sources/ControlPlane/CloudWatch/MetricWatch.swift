// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines
internal import Foundation
internal import Logging

/// Samples the metrics once a minute and then evaluates all alarms. An alarm that is created or updated in between is
/// evaluated immediately.
actor MetricWatch {
    /// How many engines are asked for their connection counts concurrently. Each query may spawn a client program.
    private static let questionsMax = 8
    private static let unreadable = "Insufficient Data: the metrics cannot be read."

    private let keeper: StateKeeper
    private let plane: any DataPlane
    private let offers: [EngineOffer]
    private let store: MetricStore
    private let load: LoadRecorder
    private let logger: Logger
    private var meter = Meter()
    private var measured: ContinuousClock.Instant?
    /// The minutes since 1970 that last went without samples: before this process began, or during a suspend. A
    /// machine that takes over has no samples.
    private var gap: Range<Int64> = 0..<0
    /// The last error that was logged.
    private var trouble: String?

    init(
        keeper: StateKeeper, plane: any DataPlane, offers: [EngineOffer], store: MetricStore, load: LoadRecorder,
        logger: Logger
    ) {
        self.keeper = keeper
        self.plane = plane
        self.offers = offers
        self.store = store
        self.load = load
        self.logger = logger
    }

    /// Runs until the task is cancelled.
    func run() async {
        let (newest, first) = ((try? await store.newestMinute()) ?? 0, Timestamp.now.seconds / 60)
        gap = min(newest + 1, first)..<first
        var last: Int64?
        while !Task.isCancelled {
            let (seen, minute) = (keeper.version, Timestamp.now.seconds / 60)
            let isNew = minute != last
            if isNew { await attempt { try await self.sample(at: minute) } }
            if let last, minute > last + 1 { gap = last + 1..<minute }
            last = minute
            await compareAlarms(at: minute, all: isNew)
            let rest = 60_000 - Timestamp.now.milliseconds % 60_000
            await keeper.awaitChange(since: seen, for: .milliseconds(rest))
        }
    }

    private func attempt(_ body: () async throws -> Void) async {
        do { try await body() } catch {
            if trouble != "\(error)" {
                logger.warning("cannot sample metrics or evaluate alarms", metadata: ["error": "\(error)"])
            }
            trouble = "\(error)"
        }
    }

    // MARK: - Samples

    private func sample(at minute: Int64) async throws {
        let observed = try await plane.observe().clusters
        let engines = await engineReadings(observed)
        let capacities = keeper.state.capacities(of: observed)
        let readings = try await plane.measure() + load.takeReadings()
        let now = ContinuousClock.now
        let seconds = measured.map { $0.duration(to: now) / .seconds(1) } ?? 0
        measured = now
        let state = keeper.state
        let samples = meter.samples(of: readings + engines + capacities, after: seconds).compactMap(state.sample)
        try await store.add(samples, at: minute)
        try await store.book(state.usage(samples, over: seconds, of: observed), at: minute)
        trouble = nil
    }

    /// What each available engine reports in SQL.
    private func engineReadings(_ observed: [ObservedCluster]) async -> [MetricReading] {
        var sessions: [(id: String, session: EngineSession)] = []
        for cluster in observed {
            guard let offer = offers.offer(cluster.engine, cluster.majorVersion) else { continue }
            for instance in cluster.instances where instance.isAvailable {
                sessions.append((instance.id, EngineSession(instance, offer: offer, plane: plane)))
            }
        }
        return await withTaskGroup(of: [MetricReading].self) { group in
            var found: [MetricReading] = []
            for (index, entry) in sessions.enumerated() {
                if index >= Self.questionsMax, let readings = await group.next() { found += readings }
                group.addTask {
                    // An engine that does not respond yields no sample.
                    (try? await entry.session.readings(of: entry.id)) ?? []
                }
            }
            for await readings in group { found += readings }
            return found
        }
    }

    // MARK: - Alarms

    private func compareAlarms(at minute: Int64, all: Bool) async {
        for alarm in keeper.state.alarms.values.sorted(by: { $0.id < $1.id }) where all || alarm.isUnchecked == true {
            await attempt { try await self.compare(alarm, at: minute) }
        }
    }

    private func compare(_ alarm: AlarmRecord, at minute: Int64) async throws {
        let found: [AlarmReason.Datapoint?]
        do { found = try await datapoints(of: alarm, until: minute + 1) } catch  where !Task.isCancelled {
            try await set(.insufficientData, of: alarm, reason: Self.unreadable)
            throw error
        }
        let verdict = alarm.rule.evaluate(found.map { $0?.value })
        let isSame = verdict.state == nil || verdict.state == alarm.state
        let isLow = [.less, .lessOrEqual].contains(alarm.comparison) ? verdict.state == .alarm : verdict.state == .ok
        // A period that lacks some samples has too low a total.
        let isUndercounted = isLow && alarm.period > 60 && ["Sum", "SampleCount"].contains(alarm.statistic)
        let isPremature = (verdict.isAssumed || isUndercounted) && lacksHistory(alarm, at: minute)
        guard alarm.isUnchecked == true || alarm.reason == Self.unreadable || !(isSame || isPremature) else { return }
        let reason = AlarmReason(alarm, verdict, found)
        try await set(verdict.state, of: alarm, reason: reason.text, data: reason.data)
    }

    /// Marks an alarm as checked. Its state stays if `next` is nil.
    private func set(_ next: AlarmRecord.State?, of alarm: AlarmRecord, reason: String, data: String? = nil)
        async throws
    {
        try await keeper.update { state in
            // The alarm may have been reconfigured in the meantime.
            guard let known = state.alarms[alarm.id], known.configured == alarm.configured else { return }
            state.alarms[alarm.id]?.isUnchecked = nil
            let next = next ?? known.state
            guard next != known.state || (reason == Self.unreadable) != (known.reason == Self.unreadable) else {
                return
            }
            state.set(next, of: alarm.id, reason: reason, data: data, now: .now)
        }
    }

    /// Whether one of an alarm's periods lies in the gap. That data is not missing because of the resource, and must
    /// not raise or end the alarm.
    private func lacksHistory(_ alarm: AlarmRecord, at minute: Int64) -> Bool {
        let minutes = alarm.period / 60
        guard gap.count >= minutes, alarm.configured.seconds / 60 <= gap.upperBound else { return false }
        return minute - gap.upperBound < minutes * alarm.rule.evaluationPeriods
    }

    /// One datapoint for each recent period, newest first; nil for a period without samples.
    private func datapoints(of alarm: AlarmRecord, until end: Int64) async throws -> [AlarmReason.Datapoint?] {
        let range = alarm.rule.range
        let dimensions = Dictionary(alarm.dimensions.map { ($0.name, $0.value) }) { $1 }
        guard let metric = MetricName(alarm.metric, namespace: alarm.namespace, dimensions: dimensions),
            let statistic = MetricStatistic(alarm.statistic)
        else { return Array(repeating: nil, count: range) }
        let minutes = Int64(alarm.period / 60)
        let start = end - minutes * Int64(range)
        let samples = try await store.samples(of: metric, in: start..<end, unit: alarm.unit)
        var found: [AlarmReason.Datapoint?] = Array(repeating: nil, count: range)
        for point in MetricPoints(samples, minutes: minutes, from: start).points {
            guard let value = statistic.value(of: point.samples) else { continue }
            found[Int((end - point.minute) / minutes) - 1] = AlarmReason.Datapoint(
                start: Timestamp(seconds: point.minute * 60), value: value)
        }
        return found
    }
}

extension DesiredState {
    /// Labels a sample with its resource's API names. Nil if the API does not know the resource, or not yet.
    func sample(_ sample: Meter.Sample) -> MetricStore.Sample? {
        var found = MetricStore.Sample(sample.name, sample.unit, sample.value)
        switch sample.subject {
        case .cluster(let id):
            guard let cluster = cluster(inPlane: id) else { return nil }
            found.cluster = cluster.id
        case .instance(let id):
            guard let instance = instance(inPlane: id),
                let cluster = clusters[instance.cluster]
            else { return nil }
            found.instance = instance.id
            found.cluster = cluster.id
            found.role = isWriter(instance, of: cluster) ? "WRITER" : "READER"
        case .proxy(let id):
            guard let proxy = proxies.values.first(where: { $0.resourceID == id }) else { return nil }
            found.proxy = proxy.id
        }
        return found
    }
}
