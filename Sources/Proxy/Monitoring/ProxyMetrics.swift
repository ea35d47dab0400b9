// SPDX-License-Identifier: Apache-2.0

/// Counters and gauges of one event loop, summed on demand.
///
/// Names are those of <https://docs.aws.amazon.com/AmazonRDS/latest/AuroraUserGuide/rds-proxy.monitoring.html>.
/// Plain integers: each is written by one loop only.
struct ProxyMetrics: Sendable {
    var clientConnections = 0
    var clientConnectionsReceived = 0
    var clientConnectionsClosed = 0
    /// From addresses that may not connect.
    var clientConnectionsRefused = 0
    var clientConnectionsSetupSucceeded = 0
    var clientConnectionsSetupFailedAuth = 0
    var clientConnectionsTLS = 0
    var clientConnectionsNoTLS = 0
    var databaseConnections = 0
    var databaseConnectionsCurrentlyBorrowed = 0
    var databaseConnectionsCurrentlyInTransaction = 0
    var databaseConnectionsCurrentlySessionPinned = 0
    var databaseConnectionsSetupSucceeded = 0
    var databaseConnectionsSetupFailed = 0
    var databaseConnectionRequests = 0
    var databaseConnectionRequestsWithTLS = 0
    var databaseConnectionsWithTLS = 0
    var maxDatabaseConnectionsAllowed = 0
    /// In nanoseconds, a busy proxy would overflow these sums within weeks.
    var borrowLatencyMicroseconds = 0
    var borrowLatencyCount = 0
    var queryResponseMicroseconds = 0
    /// The part of `queryResponseMicroseconds` after a backend was lent.
    var databaseResponseMicroseconds = 0
    var queryResponseCount = 0
    var queryRequests = 0
    var queryRequestsTLS = 0
    var queryRequestsNoTLS = 0
    var cancelRequests = 0
    var borrowTimeouts = 0
    var loginsThrottled = 0
    /// Reads that went to the writer after a reader was tried.
    var readsRerouted = 0
    var readsSplit = 0
    var clientsWaiting = 0
    var availableTargets = 0
    var targets = 0

    static func + (left: ProxyMetrics, right: ProxyMetrics) -> ProxyMetrics {
        var sum = left
        for (path, _, _) in counters { sum[keyPath: path] += right[keyPath: path] }
        for (path, _, _) in gauges { sum[keyPath: path] += right[keyPath: path] }
        sum.borrowLatencyMicroseconds += right.borrowLatencyMicroseconds
        sum.borrowLatencyCount += right.borrowLatencyCount
        sum.queryResponseMicroseconds += right.queryResponseMicroseconds
        sum.databaseResponseMicroseconds += right.databaseResponseMicroseconds
        sum.queryResponseCount += right.queryResponseCount
        return sum
    }

    mutating func add(_ other: ProxyMetrics) { self = self + other }

    /// The dimension sets in which a metric is reported, besides the proxy-wide one.
    enum Scope {
        case proxy, endpoint, target
    }

    private typealias Field = WritableKeyPath<ProxyMetrics, Int> & Sendable

    private static let counters: [(field: any Field, name: String, scope: Scope)] = [
        (\.clientConnectionsReceived, "ClientConnectionsReceived", .endpoint),
        (\.clientConnectionsClosed, "ClientConnectionsClosed", .endpoint),
        (\.clientConnectionsRefused, "ClientConnectionsRefused", .endpoint),
        (\.clientConnectionsSetupSucceeded, "ClientConnectionsSetupSucceeded", .endpoint),
        (\.clientConnectionsSetupFailedAuth, "ClientConnectionsSetupFailedAuth", .endpoint),
        (\.clientConnectionsTLS, "ClientConnectionsTLS", .endpoint),
        (\.clientConnectionsNoTLS, "ClientConnectionsNoTLS", .endpoint),
        (\.databaseConnectionsSetupSucceeded, "DatabaseConnectionsSetupSucceeded", .target),
        (\.databaseConnectionsSetupFailed, "DatabaseConnectionsSetupFailed", .target),
        (\.databaseConnectionRequests, "DatabaseConnectionRequests", .target),
        (\.databaseConnectionRequestsWithTLS, "DatabaseConnectionRequestsWithTLS", .target),
        (\.queryRequests, "QueryRequests", .endpoint),
        (\.queryRequestsTLS, "QueryRequestsTLS", .endpoint),
        (\.queryRequestsNoTLS, "QueryRequestsNoTLS", .endpoint),
        (\.cancelRequests, "CancelRequests", .proxy),
        (\.borrowTimeouts, "BorrowTimeouts", .proxy),
        (\.loginsThrottled, "LoginsThrottled", .proxy),
        (\.readsSplit, "ReadsSplit", .endpoint),
        (\.readsRerouted, "ReadsRerouted", .endpoint),
    ]

    private static let gauges: [(field: any Field, name: String, scope: Scope)] = [
        (\.clientConnections, "ClientConnections", .endpoint),
        (\.databaseConnections, "DatabaseConnections", .target),
        (\.databaseConnectionsCurrentlyBorrowed, "DatabaseConnectionsCurrentlyBorrowed", .target),
        (\.databaseConnectionsCurrentlyInTransaction, "DatabaseConnectionsCurrentlyInTransaction", .target),
        (\.databaseConnectionsCurrentlySessionPinned, "DatabaseConnectionsCurrentlySessionPinned", .target),
        (\.databaseConnectionsWithTLS, "DatabaseConnectionsWithTLS", .target),
        (\.maxDatabaseConnectionsAllowed, "MaxDatabaseConnectionsAllowed", .target),
        (\.clientsWaiting, "ClientsWaiting", .proxy),
        (\.availableTargets, "AvailableTargets", .proxy),
        (\.targets, "Targets", .proxy),
    ]

    /// Latency sums and their sample counts.
    private static let latencies: [(sum: any Field, count: any Field, name: String)] = [
        (\.borrowLatencyMicroseconds, \.borrowLatencyCount, "DatabaseConnectionsBorrowLatency"),
        (\.queryResponseMicroseconds, \.queryResponseCount, "QueryResponseLatency"),
        (\.databaseResponseMicroseconds, \.queryResponseCount, "QueryDatabaseResponseLatency"),
    ]

    /// The counters by name, limited to `scope` if it is given.
    func totals(in scope: Scope? = nil) -> [(name: String, value: Int)] {
        var found = Self.counters.filter { scope == nil || $0.scope == scope }.map {
            ($0.name, self[keyPath: $0.field])
        }
        guard scope == nil || scope == .endpoint else { return found }
        for latency in Self.latencies {
            found.append(("\(latency.name)_microseconds_sum", self[keyPath: latency.sum]))
            found.append(("\(latency.name)_microseconds_count", self[keyPath: latency.count]))
        }
        return found
    }

    /// The gauges by name.
    func levels(in scope: Scope? = nil) -> [(name: String, value: Int)] {
        let found = Self.gauges.filter { scope == nil || $0.scope == scope }.map { ($0.name, self[keyPath: $0.field]) }
        return scope == nil ? found + [("AvailabilityPercentage", availability)] : found
    }

    /// Percentage of targets that answer.
    var availability: Int { targets == 0 ? 0 : 100 * availableTargets / targets }
}

/// The metrics of one endpoint's clients on one event loop.
final class EndpointCounts {
    var metrics = ProxyMetrics()
}

/// The metrics of one loop, or their sum over all loops.
struct MetricsSnapshot: Sendable {
    /// A target in one role. A nil target or role stands for all those of the group.
    struct Place: Hashable, Sendable {
        var group: String
        var role: ProxyConfiguration.Role?
        var target: ProxyConfiguration.Address?
    }

    var rest = ProxyMetrics()
    var endpoints: [String: ProxyMetrics] = [:]
    /// Metrics that belong to no single target, such as availability, are keyed by role only.
    var places: [Place: ProxyMetrics] = [:]

    var whole: ProxyMetrics { places.values.reduce(endpoints.values.reduce(rest, +), +) }

    /// By target, whatever its role.
    var targets: [Place: ProxyMetrics] {
        places.filter { $0.key.target != nil }.reduce(into: [:]) { sums, entry in
            sums[Place(group: entry.key.group, target: entry.key.target), default: .init()].add(entry.value)
        }
    }

    /// By role, whatever the target.
    var roles: [Place: ProxyMetrics] {
        places.reduce(into: [:]) { sums, entry in
            sums[Place(group: entry.key.group, role: entry.key.role), default: .init()].add(entry.value)
        }
    }

    mutating func add(_ metrics: ProxyMetrics, at place: Place) { places[place, default: .init()].add(metrics) }

    mutating func add(_ other: MetricsSnapshot) {
        rest.add(other.rest)
        endpoints.merge(other.endpoints, uniquingKeysWith: +)
        places.merge(other.places, uniquingKeysWith: +)
    }
}
