// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import GRDB

/// The usage ledger: one total per day, cluster and item. It outlives samples and clusters.
extension MetricStore {
    /// Adds a minute's usage unless it is already recorded, as after a control plane restart within that minute.
    ///
    /// - Parameter minute: since 1970
    package func book(_ usage: [Usage], at minute: Int64) async throws {
        try await database.write { db in
            let day = minute / Self.minutesADay
            let sql = "SELECT EXISTS (SELECT 1 FROM usage WHERE day = ? AND newest = ?)"
            guard try Bool.fetchOne(db, sql: sql, arguments: [day, minute]) == false else { return }
            for used in usage {
                try db.execute(
                    sql: """
                        INSERT INTO usage (day, cluster, item, unit, amount, newest) VALUES (?, ?, ?, ?, ?, ?)
                        ON CONFLICT DO UPDATE SET amount = amount + excluded.amount, newest = excluded.newest
                        """,
                    arguments: [day, used.cluster, used.item, used.unit, used.amount, minute])
            }
        }
    }

    /// Totals over `days`, by cluster and item. Reads the store's file, whether or not a control plane has it open.
    ///
    /// - Parameter days: since 1970, in UTC
    package static func usage(in days: ClosedRange<Int64>, from path: String) throws -> [Usage] {
        guard FileManager.default.fileExists(atPath: path) else { return [] }
        return try LocalDatabase.open(path, migrator).read { db in
            try Row.fetchAll(
                db,
                sql: """
                    SELECT cluster, item, sum(amount), unit FROM usage WHERE day BETWEEN ? AND ?
                    GROUP BY cluster, item, unit ORDER BY cluster, item
                    """, arguments: [days.lowerBound, days.upperBound]
            ).map { Usage($0[0], $0[1], $0[2], $0[3]) }
        }
    }
}
