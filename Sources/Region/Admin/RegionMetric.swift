// SPDX-License-Identifier: Apache-2.0

/// The metrics that a region gives to Prometheus. Their names are public: dashboards and alert rules use them.
enum RegionMetric: String, CaseIterable {
    case auroraReplicaLag, auroraReplicaLagMaximum, auroraReplicaLagMinimum
    case instanceAvailable, engineRestarts, writerDown, failovers, failoverMilliseconds
    case backupFailed, backupDamaged, backupCleanupFailed
    case volumeDurableLSN, volumeBytesUsed, writeQuorumLost, volumeCopiesUp
    case storageNodeUp, storageNodeFreeBytes, storageNodeLagBytes
    case processRestarts

    /// Capitalized, as in CloudWatch.
    var name: String { rawValue.prefix(1).uppercased() + rawValue.dropFirst() }

    /// The lines that precede its samples.
    var header: String { "# HELP \(name) \(help)\n# TYPE \(name) \(isCounter ? "counter" : "gauge")\n" }

    private var isCounter: Bool { [.engineRestarts, .failovers, .volumeDurableLSN, .processRestarts].contains(self) }

    private var help: String {
        switch self {
        case .auroraReplicaLag: "How far a reader is behind its writer, in milliseconds."
        case .auroraReplicaLagMaximum: "The longest lag of a cluster's readers, in milliseconds."
        case .auroraReplicaLagMinimum: "The shortest lag of a cluster's readers, in milliseconds."
        case .instanceAvailable: "1 if the instance is available or paused."
        case .engineRestarts: "How often the instance has restarted its engine."
        case .writerDown: "1 if clients cannot reach a writer, unless the cluster was stopped on request."
        case .failovers: "The cluster's failovers, requested or not."
        case .failoverMilliseconds: "How long the cluster's latest failover took."
        case .backupFailed: "1 if the latest backup failed, or has finished no upload for five minutes."
        case .backupDamaged: "1 if the backups of a cluster, or else of a former volume, are known to be damaged."
        case .backupCleanupFailed: "1 if backups could not be expired or checked for lost objects."
        case .volumeDurableLSN: "The position up to which the volume's log is durable, in bytes."
        case .volumeBytesUsed: "The disk space of one copy of the volume."
        case .writeQuorumLost: "1 while the writer's commits wait for storage."
        case .volumeCopiesUp: "The fewest working copies of any protection group. Commits need 4 of 6."
        case .storageNodeUp: "0 if the node is down, full or failed."
        case .storageNodeFreeBytes: "Free disk space for the node's journal or layers, whichever is less."
        case .storageNodeLagBytes: "How far the node is behind its most advanced peer, in log bytes."
        case .processRestarts: "How often a process of the region has been restarted."
        }
    }
}
