// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import GRDB

/// The ledger of usage: a sum a day, cluster and item, which outlives samples and clusters.
extension MetricStore {
    /// Adds what a minute has used, unless that was booked before, as by a control plane that has ended in it.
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

    /// The sums of some days, by cluster and item. Reads a store's file, whether or not a control plane has it open.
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
