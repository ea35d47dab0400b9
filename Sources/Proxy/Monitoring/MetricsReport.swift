// SPDX-License-Identifier: Apache-2.0

import CoreMetrics
import Synchronization

/// Reports snapshots to swift-metrics with CloudWatch's dimension sets: proxy; proxy and endpoint; proxy, target group
/// and target; proxy, target group and role.
///
/// The executable chooses the backend with `MetricsSystem.bootstrap`; `borealis proxy` uses `PrometheusMetrics`.
final class MetricsReport: Sendable {
    /// The series of one report, by name and dimensions.
    private struct Series {
        var counters: [String: (counter: Counter, total: Int64)] = [:]
        var meters: [String: Meter] = [:]

        mutating func add(_ metrics: ProxyMetrics, _ dimensions: [(String, String)], _ scope: ProxyMetrics.Scope?) {
            for (name, total) in metrics.totals(in: scope) {
                counters[Self.key(name, dimensions)] = (Counter(label: name, dimensions: dimensions), Int64(total))
            }
            for (name, value) in metrics.levels(in: scope) { set(name, value, dimensions) }
        }

        mutating func set(_ name: String, _ value: Int, _ dimensions: [(String, String)]) {
            let meter = Meter(label: name, dimensions: dimensions)
            meter.set(value)
            meters[Self.key(name, dimensions)] = meter
        }

        private static func key(_ name: String, _ dimensions: [(String, String)]) -> String {
            name + dimensions.map { "\u{0}\($0)\u{0}\($1)" }.joined()
        }
    }

    private let previous = Mutex(Series())

    /// Counters grow by what the snapshot adds to the previous one. The series of removed objects end.
    func give(_ snapshot: MetricsSnapshot, proxy: String) {
        previous.withLock { previous in
            let series = Self.series(of: snapshot, proxy: proxy)
            for (key, (counter, total)) in series.counters {
                counter.increment(by: max(0, total - (previous.counters[key]?.total ?? 0)))
            }
            for (key, old) in previous.counters where series.counters[key] == nil { old.counter.destroy() }
            for (key, old) in previous.meters where series.meters[key] == nil { old.destroy() }
            previous = series
        }
    }

    private static func series(of snapshot: MetricsSnapshot, proxy: String) -> Series {
        let own = [("ProxyName", proxy)]
        var series = Series()
        series.add(snapshot.whole, own, nil)
        for (name, metrics) in snapshot.endpoints { series.add(metrics, own + [("EndpointName", name)], .endpoint) }
        for (place, metrics) in snapshot.targets {
            guard let target = place.target else { continue }
            series.add(metrics, own + [("TargetGroup", place.group), ("Target", "\(target)")], .target)
        }
        for (place, metrics) in snapshot.roles {
            guard let role = place.role else { continue }
            let dimensions = own + [("TargetGroup", place.group), ("TargetRole", role.rawValue)]
            series.add(metrics, dimensions, .target)
            series.set("AvailabilityPercentage", metrics.availability, dimensions)
        }
        return series
    }
}
