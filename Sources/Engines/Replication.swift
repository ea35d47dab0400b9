// SPDX-License-Identifier: Apache-2.0

/// An instance's role in its cluster, as its engine sees it.
///
/// A reader's files are a copy-on-write mount of the volume at a durable LSN, so they are what the writer's files would
/// be after a crash at that moment: the engine recovers them as usual, and then uses its native replication.
package struct ReplicationSettings: Codable, Hashable, Sendable {
    /// The writer's address; nil on the writer itself.
    package var source: ReplicationSource?
    /// The account with which readers log in to the writer.
    package var account: ReplicationAccount
    /// Whether the cluster has readers. If not, an engine whose replication burdens the writer leaves it off.
    package var hasReaders: Bool
    /// A number from 1, unique among the instances that replicate from the same writer or may replace it.
    package var serverNumber: Int
    /// Values of the cluster's other instances that a reader must not be below, by name (`EngineKind.sharedMinimums`).
    package var minimums: [String: Int]
    /// For the instance that owns the volume in a global cluster: whether it accepts writes. If not, its source is in
    /// another region. Nil if the cluster was never part of a global cluster.
    package var isPrimary: Bool?
    /// Ranges of addresses from which other regions replicate.
    package var remotes: [String]?

    package init(
        source: ReplicationSource?, account: ReplicationAccount, hasReaders: Bool, serverNumber: Int,
        minimums: [String: Int]
    ) {
        self.source = source
        self.account = account
        self.hasReaders = hasReaders
        self.serverNumber = serverNumber
        self.minimums = minimums
    }

    /// Whether the instance owns the volume but accepts no writes, because the primary cluster is in another region or
    /// is about to be.
    package var isSecondary: Bool { isPrimary == false }
    /// Whether the instance replicates from the one that owns the volume.
    package var isReader: Bool { source != nil && isPrimary == nil }
    package var isReplica: Bool { isReader || isSecondary }
}

package struct ReplicationSource: Codable, Hashable, Sendable {
    package var host: String
    package var port: Int
    /// Whether the source offers TLS, which a reader then requires; nil if unknown.
    package var hasTLS: Bool?
    /// The source's CA certificate, as PEM; nil for the region's own CA.
    package var authority: String?
    /// The account to log in with; nil for the cluster's own.
    package var account: ReplicationAccount?
    /// Nil if the source is in this region.
    package var volume: RemoteVolume?

    package init(host: String, port: Int, hasTLS: Bool? = nil) {
        self.host = host
        self.port = port
        self.hasTLS = hasTLS
    }

    /// The primary cluster, in another region.
    package init(_ remote: GlobalSource) {
        self.init(host: remote.host, port: remote.port, hasTLS: true)
        (authority, account, volume) = (remote.authority, remote.account, remote.volume)
    }
}

package struct ReplicationAccount: Codable, Hashable, Sendable {
    package var user: String
    package var password: String

    package init(user: String, password: String) {
        self.user = user
        self.password = password
    }
}

/// A reader's replication progress.
package struct ReplicaState: Sendable, Equatable {
    /// When the newest transaction that was replayed was committed, by the writer's clock: microseconds since 1970. Nil
    /// before the first.
    package var replayedMicroseconds: Int64?
    /// Whether a stream from the source is open.
    package var isReceiving: Bool
    /// The replay position, on the scale that `beat` returns. Nil if blocks fetched later must not come from a newer
    /// state of the volume (`VolumeDriver.moveReadPoint`).
    package var position: UInt64?
    /// Whether the replica has replayed all the log it has, and has no source to replicate from.
    package var isAtEnd: Bool
    /// Why this mount can never follow the writer again, so that a fresh one is needed; nil if it can.
    package var dead: String?
    /// In a secondary cluster: how it has diverged from the primary; nil if it has not.
    package var divergence: String?

    package init(
        replayedMicroseconds: Int64?, isReceiving: Bool, position: UInt64? = nil, isAtEnd: Bool = false, dead: String?
    ) {
        self.isAtEnd = isAtEnd
        // An administrator can make the engine say anything.
        self.replayedMicroseconds = replayedMicroseconds.map { max(0, $0) }
        self.isReceiving = isReceiving
        self.position = position
        self.dead = dead
    }
}

/// The progress of promoting an engine that replicated from another region.
package enum Promotion: Sendable {
    case pending
    /// The engine has replayed everything it received, and will accept writes after a restart.
    case needsRestart
    case done
}

/// The instance's own session with its engine, over the local socket. One thread uses it and keeps it open.
///
/// Each call blocks for at most the link's timeout. It throws `EngineSilence` when the engine does not respond in time,
/// and any other error when the engine reports one; the link is then closed and reopened.
package protocol EngineLink: AnyObject {
    /// Runs one of `EngineAdapter.statements`.
    func execute(_ statement: String) throws
    /// Writer: creates the account with which readers log in, with this password. Idempotent.
    func admitReaders(_ account: ReplicationAccount) throws
    /// Writer: creates whatever marks an account as using IAM tokens. Idempotent.
    func admitTokens() throws
    /// Writer: commits a small heartbeat that readers replay. Returns when it is durable, with a position that a reader
    /// has reached once it has replayed this and all that was written to the volume before; nil if the engine has no
    /// such positions.
    func beat() throws -> UInt64?
    /// Writer: where a recovery would begin now, on the scale that `beat` returns. Nil if the engine has no such
    /// positions, and until the checkpoint is past the last recovery: replay can leave older pages in the volume than
    /// were there before.
    func checkpoint() throws -> UInt64?
    /// Writer: writes out what a shutdown would have to, while clients are served. May take seconds.
    func settle() throws
    /// Writer: ends replication from another region, if there is any. Waits for a second at most.
    func lead() throws -> Promotion
    /// Reader: replicates from the source that the settings name, starting at the position of its files. Called once
    /// the engine accepts connections and whenever the source has changed; idempotent.
    func follow(_ replication: ReplicationSettings) throws
    /// Reader: the replication progress.
    func replicaState() throws -> ReplicaState
    /// The number of sessions other than the region's own: clients, replicas, and background jobs that a shutdown would
    /// interrupt.
    ///
    /// - Parameter readers: the account that identifies the cluster's own readers
    func users(besides readers: ReplicationAccount) throws -> Int
    /// The sessions of clients, and of the engine's table workers, that are currently in a statement.
    func activeSessions() throws -> [ActiveSession]
    func close()
}

/// The engine does not answer: it may be frozen, or gone.
package struct EngineSilence: Error, CustomStringConvertible, Sendable {
    package let description: String
    package init(_ description: String) { self.description = description }
}

extension EngineKind {
    /// Whether its clusters can have readers. MariaDB's and MySQL's replication have little in common, and only
    /// MariaDB's is supported.
    ///
    /// - Parameter binaries: the directory of the server's programs
    package func hasReaders(binaries: String) -> Bool {
        switch self {
        case .postgres: true
        case .mariadb: MySQLServer.find(in: binaries)?.server.flavour != .mysql
        }
    }

    /// Whether replication is physical, so that replicas cannot have accounts of their own.
    package var replicatesPages: Bool { self == .postgres }

    /// Whether clients of an engine with these settings can have TLS.
    ///
    /// - Parameter isPublic: as in `EngineSettings`
    package func hasTLS(_ settings: [String: String], isPublic: Bool = false) -> Bool {
        switch self {
        case .postgres: PostgresConfiguration(overrides: settings, isPublic: isPublic).hasTLS
        case .mariadb: true
        }
    }

    /// Settings that may not be lower on a reader than on the writer it follows, with their defaults.
    package var sharedMinimums: [String: Int] {
        switch self {
        case .postgres:
            // postgresql.org/docs/15/hot-standby.html, "Administrator's Overview".
            [
                "max_connections": 100, "max_worker_processes": 8, "max_wal_senders": 20,
                "max_prepared_transactions": 0, "max_locks_per_transaction": 64,
            ]
        case .mariadb: [:]
        }
    }
}
