// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import GRDB
package import Logging

/// Stores metric samples, one per minute, in a local file.
///
/// Samples are kept for 15 days, or less if they would exceed `samplesMax`, which limits the file to about 100 MB. A
/// crash may lose the newest. If the file is unavailable, for example because it is damaged, they are kept in memory.
package final class MetricStore: Sendable {
    static let minutesADay: Int64 = 1440
    private static let minutesMax = 15 * minutesADay

    /// A sample and the dimensions that it can be looked up by. Dimensions that do not apply are empty.
    package struct Sample: Sendable {
        package var name: String
        package var unit: String
        package var value: Double
        package var instance = ""
        package var cluster = ""
        package var role = ""
        package var proxy = ""

        package init(_ name: String, _ unit: String, _ value: Double) {
            self.name = name
            self.unit = unit
            self.value = value
        }
    }

    package struct Found: Sendable {
        /// Since 1970.
        package var minute: Int64
        package var value: Double
        package var unit: String
    }

    let database: DatabaseQueue
    private let samplesMax: Int

    /// - Parameters:
    ///   - path: nil for an in-memory store
    ///   - samplesMax: how many samples to keep, give or take one minute's worth
    package init(path: String?, samplesMax: Int = 4_000_000, logger: Logger) throws {
        self.samplesMax = samplesMax
        database = try LocalDatabase.open(path, Self.migrator, logger: logger)
    }

    static var migrator: DatabaseMigrator {
        var migrator = DatabaseMigrator()
        migrator.registerMigration("1") { db in
            try db.execute(
                sql: """
                    CREATE TABLE series (
                        id INTEGER PRIMARY KEY, name TEXT NOT NULL, unit TEXT NOT NULL, instance TEXT NOT NULL,
                        cluster TEXT NOT NULL, role TEXT NOT NULL, proxy TEXT NOT NULL, newest INTEGER NOT NULL,
                        UNIQUE (name, unit, instance, cluster, role, proxy)) STRICT;
                    CREATE TABLE sample (
                        minute INTEGER NOT NULL, series INTEGER NOT NULL, value REAL NOT NULL,
                        PRIMARY KEY (minute, series)) STRICT, WITHOUT ROWID;
                    """)
        }
        migrator.registerMigration("2") { db in
            try db.execute(
                sql: """
                    CREATE TABLE usage (
                        day INTEGER NOT NULL, cluster TEXT NOT NULL, item TEXT NOT NULL, unit TEXT NOT NULL,
                        amount REAL NOT NULL, newest INTEGER NOT NULL,
                        PRIMARY KEY (day, cluster, item)) STRICT, WITHOUT ROWID;
                    """)
        }
        return migrator
    }

    /// Stores a minute's samples, replacing any already stored for that minute, and deletes the expired ones.
    package func add(_ samples: [Sample], at minute: Int64) async throws {
        let kept = min(Self.minutesMax, Int64(samplesMax / max(1, samples.count)))
        let expired = Timestamp(seconds: minute * 60).forExpiry.seconds / 60 - kept
        try await database.write { db in
            for sample in samples {
                try db.execute(
                    sql: """
                        INSERT INTO series (newest, name, unit, instance, cluster, role, proxy) VALUES (?, ?, ?, ?, ?, ?, ?)
                        ON CONFLICT DO UPDATE SET newest = excluded.newest
                        """,
                    arguments: [
                        minute, sample.name, sample.unit, sample.instance, sample.cluster, sample.role, sample.proxy,
                    ])
                try db.execute(
                    sql: """
                        INSERT OR REPLACE INTO sample (minute, series, value) SELECT newest, id, ? FROM series
                        WHERE name = ? AND unit = ? AND instance = ? AND cluster = ? AND role = ? AND proxy = ?
                        """,
                    arguments: [
                        sample.value, sample.name, sample.unit, sample.instance, sample.cluster, sample.role,
                        sample.proxy,
                    ])
            }
            try db.execute(sql: "DELETE FROM sample WHERE minute <= ?", arguments: [expired])
            try db.execute(sql: "DELETE FROM series WHERE newest <= ?", arguments: [expired])
        }
    }

    /// A metric's samples, oldest first.
    ///
    /// Samples are stored by minute, which keeps writes and expiry cheap. To avoid reading those of other metrics, the
    /// query skips from each stored minute to the next, and looks up its series there. `CROSS JOIN` fixes that order.
    ///
    /// - Parameters:
    ///   - minutes: since 1970
    ///   - unit: nil matches any unit
    package func samples(of metric: MetricName, in minutes: Range<Int64>, unit: String? = nil) async throws -> [Found] {
        var (instance, cluster, role, proxy): (String?, String?, String?, String?) = (nil, nil, nil, nil)
        switch metric.scope {
        case .instance(let id): instance = id
        case .cluster(let id): cluster = id
        case .role(let name, let id): (cluster, role) = (id, name)
        case .proxy(let id): proxy = id
        }
        let arguments: StatementArguments = [
            minutes.lowerBound, minutes.upperBound, metric.name, unit, instance, cluster, role, proxy,
        ]
        return try await database.read { db in
            try Row.fetchAll(
                db,
                sql: """
                    WITH RECURSIVE stored (at) AS (
                        SELECT (SELECT min(minute) FROM sample WHERE minute >= ?1)
                        UNION ALL SELECT (SELECT min(minute) FROM sample WHERE minute > at) FROM stored WHERE at < ?2
                    ), wanted AS MATERIALIZED (
                        SELECT id, unit FROM series WHERE name = ?3 AND unit = ifnull(?4, unit)
                            AND instance = ifnull(?5, instance) AND cluster = ifnull(?6, cluster)
                            AND role = ifnull(?7, role) AND proxy = ifnull(?8, proxy))
                    SELECT minute, value, unit
                    FROM stored CROSS JOIN wanted CROSS JOIN sample ON minute = at AND series = id
                    WHERE at < ?2 ORDER BY minute
                    """, arguments: arguments
            ).map { Found(minute: $0["minute"], value: $0["value"], unit: $0["unit"]) }
        }
    }

    /// The minute since 1970 of the newest sample; nil if there is none.
    func newestMinute() async throws -> Int64? {
        try await database.read { db in try Int64.fetchOne(db, sql: "SELECT max(minute) FROM sample") }
    }

    /// All metrics that have a sample at or after `minute`.
    package func metrics(since minute: Int64) async throws -> Set<MetricName> {
        let rows = try await database.read { db in
            try Row.fetchAll(
                db, sql: "SELECT name, instance, cluster, role, proxy FROM series WHERE newest >= ?",
                arguments: [minute]
            ).map { row -> [String] in [row["name"], row["instance"], row["cluster"], row["role"], row["proxy"]] }
        }
        var found: Set<MetricName> = []
        for row in rows {
            let (name, instance, cluster, role, proxy) = (row[0], row[1], row[2], row[3], row[4])
            if !instance.isEmpty { found.insert(MetricName(name, .instance(instance))) }
            if !cluster.isEmpty { found.insert(MetricName(name, .cluster(cluster))) }
            if !role.isEmpty { found.insert(MetricName(name, .role(role, of: cluster))) }
            if !proxy.isEmpty { found.insert(MetricName(name, .proxy(proxy))) }
        }
        return found
    }
}
