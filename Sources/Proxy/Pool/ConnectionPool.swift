// SPDX-License-Identifier: Apache-2.0

internal import ClientText
import ProxyCore

/// What makes two connections of one group interchangeable.
struct PoolKey: Hashable, Sendable {
    var role: ProxyConfiguration.Role
    var credentials: BackendCredentials
    /// PostgreSQL: the database. MySQL, where a connection can change it: empty, or "-" for clients that have none.
    var database: String
    /// MySQL: capability flags that change what the server answers.
    var flags: UInt32 = 0
    /// The pool serves split reads for clients of the writer's pool, and its connections hold their prepared
    /// statements.
    var isSplit = false

    /// The password counts, or whoever can configure a new one for a user would get the backends of the real one.
    static func == (left: PoolKey, right: PoolKey) -> Bool {
        (left.role, left.credentials.user.exact, left.database.exact, left.flags, left.isSplit)
            == (right.role, right.credentials.user.exact, right.database.exact, right.flags, right.isSplit)
            && left.credentials.password == right.credentials.password
    }

    func hash(into hasher: inout Hasher) {
        hasher.combine(credentials.user)
        hasher.combine(database)
    }
}

/// The engine-independent interface of a pool, for the loop and the console.
protocol ConnectionPool: AnyObject {
    var key: PoolKey { get }
    var isUnused: Bool { get }
    var counts: PoolCounts { get }
    /// The pool's current connection gauges, by target.
    var perTarget: [ProxyConfiguration.Address: ProxyMetrics] { get }
    func tick(_ now: Int64)
    func trim(_ now: Int64)
    /// Takes the slots that are free for waiting clients, and gives up spare ones that others need.
    func rebalance(_ now: Int64)
    /// Closes a connection to `target` that has been idle for a turn; false if there is none.
    func closeSpare(on target: ProxyConfiguration.Address) -> Bool
    func connectionCount(_ target: ProxyConfiguration.Address) -> Int
    func topologyChanged()
    /// Applies the group's new settings. `renewing` means that the existing connections must be replaced.
    func configure(renewing: Bool)
    func closeAll()
}

struct PoolCounts {
    var idle: Int
    var leased: Int
    var opening: Int
    var waiting: Int
    var limit: Int
    var target: ProxyConfiguration.Address?
}
