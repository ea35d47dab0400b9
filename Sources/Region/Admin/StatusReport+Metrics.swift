// SPDX-License-Identifier: Apache-2.0

internal import StorageNode
internal import VolumeDriver

extension StatusReport {
    /// The region's metrics in Prometheus text format 0.0.4. They use CloudWatch's names for Aurora where those exist.
    /// As in CloudWatch, `AuroraReplicaLag` is in milliseconds.
    ///
    /// An instance whose lag is unknown has no sample, rather than a wrong one.
    package var metrics: String {
        var text = MetricsText()
        let scls = completeLSNs
        for cluster in clusters {
            let labels = [("DBClusterIdentifier", cluster.apiName ?? cluster.id)]
            func name(_ id: String) -> (String, String) {
                ("DBInstanceIdentifier", cluster.instanceAPINames?[id] ?? id)
            }
            for reader in cluster.readers {
                guard let lag = reader.lagMs else { continue }
                text.add(.auroraReplicaLag, labels + [name(reader.id)], lag)
            }
            let lags = cluster.readers.compactMap(\.lagMs)
            if let longest = lags.max(), let shortest = lags.min() {
                text.add(.auroraReplicaLagMaximum, labels, longest)
                text.add(.auroraReplicaLagMinimum, labels, shortest)
            }
            let instances = (cluster.writer.map { [($0, "WRITER")] } ?? []) + cluster.readers.map { ($0, "READER") }
            for (instance, role) in instances {
                let own = labels + [name(instance.id), ("Role", role)]
                // A paused instance resumes when a client connects.
                let isAvailable = instance.state == .available || instance.state == .paused
                text.add(.instanceAvailable, own, isAvailable ? 1 : 0)
                if let restarts = instance.restarts { text.add(.engineRestarts, own, restarts) }
            }
            // A writer that is locked, or stopped because its engine is missing, has no sample of its own.
            text.add(.writerDown, labels, cluster.outage == nil ? 0 : 1)
            text.add(.failovers, labels, cluster.failover?.number ?? 0)
            if let last = cluster.failover?.milliseconds { text.add(.failoverMilliseconds, labels, last) }
            text.add(.backupFailed, labels, cluster.backupTrouble == nil ? 0 : 1)
            text.add(.backupDamaged, labels, cluster.backupDamage == nil ? 0 : 1)
            if let vdl = cluster.vdl { text.add(.volumeDurableLSN, labels, Int(vdl)) }
            if let bytes = volumeBytes(of: cluster) { text.add(.volumeBytesUsed, labels, Int(bytes)) }
            text.add(.writeQuorumLost, labels, cluster.status == .waiting ? 1 : 0)
            if let copies = copiesUp(of: cluster) { text.add(.volumeCopiesUp, labels, copies) }
        }
        for node in nodes {
            let labels = [("StorageNode", node.id), ("AvailabilityZone", node.az)]
            text.add(.storageNodeUp, labels, node.state == .up ? 1 : 0)
            guard let detail = node.detail else { continue }
            if let free = detail.freeBytes { text.add(.storageNodeFreeBytes, labels, Int(clamping: free)) }
            let lags = detail.segments.filter(\.isMember).map { segment -> UInt64 in
                let newest = scls[segment.volume]?[segment.group]?.max() ?? 0
                return newest - min(newest, segment.scl)
            }
            if let lag = lags.max() { text.add(.storageNodeLagBytes, labels, Int(clamping: lag)) }
        }
        if formerBackupDamage != nil { text.add(.backupDamaged, [], 1) }
        text.add(.backupCleanupFailed, [], backupCleanupTrouble == nil ? 0 : 1)
        // A machine that is out of contact reports no restarts. Its count would seem to jump when it is back.
        for process in processes where process.machine == nil || process.pid != nil || process.restarts > 0 {
            let machine = process.machine.map { [("Machine", $0)] } ?? []
            text.add(.processRestarts, [("Process", process.role)] + machine, process.restarts)
        }
        return text.text
    }

    /// The SCLs of the copies that are up, by volume and protection group. Only those of one group are comparable: an
    /// idle group stays behind the VDL.
    private var completeLSNs: [String: [UInt32: [UInt64]]] {
        var scls: [String: [UInt32: [UInt64]]] = [:]
        for (_, segment) in nodes.compactMap(\.detail).copies {
            scls[segment.volume, default: [:]][segment.group, default: []].append(segment.scl)
        }
        return scls
    }
}

extension StatusReport {
    /// The fewest copies that any protection group of a cluster has on nodes that are up and not cut off, without those
    /// that are catching up. Nil until its volume is filled.
    package func copiesUp(of cluster: Cluster) -> Int? {
        guard cluster.isFilled != false else { return nil }
        let working = nodes.compactMap(\.detail).filter(\.isWorking)
        let copies = working.copies.filter { $0.segment.volume == cluster.volume }
        return Dictionary(grouping: copies, by: \.segment.group).values
            .map { $0.count { !$0.segment.isBehind } }.min() ?? 0
    }

    /// The most copies that await repair in any protection group of a cluster.
    package func copiesDamaged(of cluster: Cluster) -> Int {
        let segments = nodes.compactMap(\.detail).copies.map(\.segment)
        let damaged = segments.filter { $0.volume == cluster.volume && $0.isDamaged == true }
        return Dictionary(grouping: damaged, by: \.group).values.map(\.count).max() ?? 0
    }

    /// The disk space of one copy of a cluster's volume, excluding the log's tail, which is not in layers yet. Nil if
    /// no node reports any layers.
    package func volumeBytes(of cluster: Cluster) -> Int64? {
        var groups: [UInt32: Int64] = [:]
        for segment in nodes.compactMap(\.detail).flatMap(\.segments)
        where segment.volume == cluster.volume && segment.isMember {
            groups[segment.group] = max(groups[segment.group] ?? 0, segment.bytes)
        }
        let bytes = groups.values.reduce(0, +)
        return bytes > 0 ? bytes : nil
    }
}

extension StatusReport.Cluster {
    /// The writer's volume I/O totals since the attach, under CloudWatch's names for the corresponding per-second
    /// rates.
    package var volumeTraffic: [(name: String, unit: String, value: UInt64)] {
        guard let driver else { return [] }
        return [
            ("WriteIOPS", "Count/Second", driver.records), ("WriteThroughput", "Bytes/Second", driver.logBytes),
            ("ReadIOPS", "Count/Second", driver.fetches),
            ("ReadThroughput", "Bytes/Second", driver.fetchedBytes + driver.hintedBytes + driver.prefetchedBytes),
        ]
    }
}

/// Samples grouped by name, as the format requires.
private struct MetricsText {
    private var samples: [RegionMetric: [String]] = [:]

    mutating func add(_ metric: RegionMetric, _ labels: [(name: String, value: String)], _ value: Int) {
        // Names of clusters, instances and nodes have no character that would have to be escaped.
        let list = labels.map { "\($0.name)=\"\($0.value)\"" }.joined(separator: ",")
        samples[metric, default: []].append("\(metric.name)\(list.isEmpty ? "" : "{\(list)}") \(value)\n")
    }

    var text: String {
        RegionMetric.allCases.compactMap { metric in samples[metric].map { metric.header + $0.joined() } }.joined()
    }
}
