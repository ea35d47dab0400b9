// SPDX-License-Identifier: Apache-2.0

internal import Engines

extension EngineSession {
    /// The metrics that only the engine knows.
    func readings(of instance: String) async throws -> [MetricReading] {
        let row = try await run("SELECT \(metrics.map { "(\($0.query))" }.joined(separator: ", "));").first ?? []
        return zip(metrics, row).compactMap { metric, value in
            Double(value).map { MetricReading(.instance(instance), metric.name, metric.unit, $0) }
        }
    }

    /// Connections exclude the region's own.
    private var metrics: [(name: String, unit: String, query: String)] {
        switch kind {
        case .postgres:
            [
                (
                    "DatabaseConnections", "Count",
                    """
                    SELECT count(*) FROM pg_stat_activity
                    WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()
                        AND \(PostgresLink.isForeignSession)
                    """
                ),
                ("MaximumUsedTransactionIDs", "Count", "SELECT max(age(datfrozenxid)) FROM pg_database"),
                (
                    "OldestReplicationSlotLag", "Bytes",
                    """
                    SELECT greatest(0, CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn()
                        ELSE pg_current_wal_lsn() END - min(restart_lsn)) FROM pg_replication_slots
                    """
                ),
            ]
        case .mariadb:
            [
                (
                    "DatabaseConnections", "Count",
                    """
                    SELECT count(*) FROM information_schema.processlist
                    WHERE user NOT IN ('system user', 'event_scheduler') AND command NOT LIKE 'Binlog Dump%'
                        AND NOT (user LIKE 'borealis%' AND host = 'localhost') AND id <> connection_id()
                    """
                )
            ]
        }
    }
}
