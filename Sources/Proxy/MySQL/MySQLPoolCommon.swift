// SPDX-License-Identifier: Apache-2.0

import ProxyCore

/// What the clients of one MySQL pool share.
final class MySQLPoolCommon: Initialisable {
    /// How long a server's verdict on access to a database holds for new clients, in nanoseconds.
    static let verdictLifetime: Int64 = 10_000_000_000

    let registry = MySQLStatementRegistry { Uptime.now() / 1_000_000_000 }
    /// Databases that a server allowed this user to use, and when, so that a login can skip the check.
    private var databases: [String: Int64] = [:]

    /// - Parameters:
    ///   - drop: when a client last dropped a database, which voids all earlier verdicts
    ///   - isBusy: whether another check would wait behind other clients, in which case an old answer will do. The
    ///     server checks access again whenever a backend changes to the database
    func knows(_ database: String, since drop: Int64, now: Int64, isBusy: @autoclosure () -> Bool) -> Bool {
        databases[database].map { $0 > drop && (now - $0 < Self.verdictLifetime || isBusy()) } ?? false
    }

    func learn(_ database: String, now: Int64) {
        if databases.count > 1000 { databases.removeAll() }
        databases[database] = now
    }

    func forgetDatabases() { databases.removeAll() }
}
