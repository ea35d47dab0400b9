// SPDX-License-Identifier: Apache-2.0

internal import ControlPlane
internal import Engines
internal import Foundation
internal import Proxy
internal import Region

/// Collects CloudWatch metric readings from the region, its engines and the proxies on this machine.
extension LocalDataPlane {
    /// The proxy statistics that are CloudWatch metrics. True marks a counter, false a gauge.
    private static let proxyMetrics = [
        "ClientConnections": false, "DatabaseConnections": false, "DatabaseConnectionsCurrentlyBorrowed": false,
        "DatabaseConnectionsCurrentlySessionPinned": false, "MaxDatabaseConnectionsAllowed": false,
        "ClientConnectionsReceived": true, "ClientConnectionsSetupFailedAuth": true, "QueryRequests": true,
    ]

    func measure() async throws -> [MetricReading] {
        let report = try await status()
        return await withTaskGroup(of: [MetricReading].self) { group in
            // Query concurrently, so that an unresponsive process loses only its own readings and costs at most one
            // timeout.
            for process in report.processes {
                guard let id = RoleKind.proxy.name(in: process.role), let pid = process.pid else { continue }
                let file = DataDirectory(path: report.directory).configuration(process.role)
                group.addTask { (try? await Blocking.run { try Self.proxy(id, pid, file) }) ?? [] }
            }
            for instance in report.clusters.flatMap(\.members) where instance.pid != nil {
                group.addTask { Self.engine(instance.id, try? await inspect(instance.id, .machine).machine) }
            }
            return await group.reduce(into: report.clusters.flatMap { Self.cluster($0, report) }) { $0 += $1 }
        }
    }

    private static func cluster(_ cluster: StatusReport.Cluster, _ report: StatusReport) -> [MetricReading] {
        let whole = MetricReading.Subject.cluster(cluster.id)
        var found: [MetricReading] = []
        for reader in cluster.readers {
            guard let lag = reader.lagMs else { continue }
            found.append(MetricReading(.instance(reader.id), "AuroraReplicaLag", "Milliseconds", Double(lag)))
        }
        let lags = cluster.readers.compactMap(\.lagMs)
        if let longest = lags.max(), let shortest = lags.min() {
            found.append(MetricReading(whole, "AuroraReplicaLagMaximum", "Milliseconds", Double(longest)))
            found.append(MetricReading(whole, "AuroraReplicaLagMinimum", "Milliseconds", Double(shortest)))
        }
        if let lag = cluster.writer?.lagMs {
            found.append(MetricReading(whole, "AuroraGlobalDBReplicationLag", "Milliseconds", Double(lag)))
        }
        if let bytes = report.volumeBytes(of: cluster) {
            found.append(MetricReading(whole, "VolumeBytesUsed", "Bytes", Double(bytes)))
        }
        guard let writer = cluster.writer, let epoch = cluster.epoch else { return found }
        // A driver's counters restart at each attach, which also starts a new epoch.
        let kind = MetricReading.Kind.rate(counter: "\(epoch)")
        for count in cluster.volumeTraffic {
            found.append(MetricReading(.instance(writer.id), count.name, count.unit, Double(count.value), kind))
        }
        return found
    }

    private static func engine(_ id: String, _ machine: MachineSample?) -> [MetricReading] {
        guard let machine, let usage = machine.engine else { return [] }
        let subject = MetricReading.Subject.instance(id)
        let percent = 100 * usage.processorSeconds / Double(machine.processors)
        var found = [
            MetricReading(subject, "CPUUtilization", "Percent", percent, .rate(counter: "\(usage.pid)")),
            MetricReading(subject, "EngineUptime", "Seconds", usage.uptimeSeconds),
        ]
        // This is the machine's memory, shared by all its engines.
        if let free = machine.memory["MemAvailable"] {
            found.append(MetricReading(subject, "FreeableMemory", "Bytes", free * 1024))
        }
        return found
    }

    private static func proxy(_ id: String, _ pid: Int32, _ file: String) throws -> [MetricReading] {
        let configuration = try ProxyConfiguration(yaml: String(contentsOfFile: file, encoding: .utf8))
        guard let address = configuration.metrics else { return [] }
        return try ProxyTable.ask("stats", at: address).rows.compactMap { row in
            guard row.count == 2, let name = row[0], let grows = proxyMetrics[name],
                let value = row[1].flatMap({ Double($0) })
            else { return nil }
            return MetricReading(.proxy(id), name, "Count", value, grows ? .growth(counter: "\(pid)") : .level)
        }
    }
}
