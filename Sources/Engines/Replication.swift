// SPDX-License-Identifier: Apache-2.0

/// An instance's part in its cluster, as its engine has to know it.
///
/// A reader's files are a copy-on-write mount of the volume at a durable LSN, so they are what the writer's files would be
/// after a crash at that moment: the engine recovers them as ever, and from there on replicates with its own means.
package struct ReplicationSettings: Codable, Hashable, Sendable {
    /// Where the writer is reached; nil: this is the writer.
    package var source: ReplicationSource?
    /// The account with which readers log in at the writer.
    package var account: ReplicationAccount
    /// Whether the cluster has readers: an engine whose replication costs its writer something leaves it off without.
    package var hasReaders: Bool
    /// A number from 1 that nobody else has who replicates from the same writer, or takes its place.
    package var serverNumber: Int
    /// Values of the cluster's other instances that a reader must not be below, by name (`EngineKind.sharedMinimums`).
    package var minimums: [String: Int]
    /// Of the instance that has the volume, in a global cluster: whether it takes writes. If not, its source is in another region. Nil: it
    /// never was in one.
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

    /// Whether it has the volume and takes no writes, because the primary cluster is in another region or is about to be.
    package var isSecondary: Bool { isPrimary == false }
    /// Whether it follows the instance that has the volume.
    package var isReader: Bool { source != nil && isPrimary == nil }
    package var isReplica: Bool { isReader || isSecondary }
}

package struct ReplicationSource: Codable, Hashable, Sendable {
    package var host: String
    package var port: Int
    /// Whether it offers TLS, which a reader then insists on; nil: nobody knows.
    package var hasTLS: Bool?
    /// Whose certificate it shows, PEM; nil: the region's own authority's.
    package var authority: String?
    /// What it is logged in at with; nil: the cluster's own account.
    package var account: ReplicationAccount?
    /// Nil: it is in this region.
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

/// How far a reader is.
package struct ReplicaState: Sendable, Equatable {
    /// When the newest transaction that was replayed was committed, by the writer's clock: microseconds since 1970. Nil
    /// before the first.
    package var replayedMicroseconds: Int64?
    /// Whether a stream from the source is open.
    package var isReceiving: Bool
    /// How far it has replayed, in the numbers that `beat` answers; nil where blocks that are read later than that must not
    /// come from a newer state of the volume (`VolumeDriver.moveReadPoint`).
    package var position: UInt64?
    /// Whether that was all that it has of the log, when it had nobody to replicate from.
    package var isAtEnd: Bool
    /// Why this mount can never follow the writer again, so that a fresh one is needed; nil: it can.
    package var dead: String?
    /// In a secondary cluster: what does not fit to the primary one; nil: nothing.
    package var divergence: String?

    package init(
        replayedMicroseconds: Int64?, isReceiving: Bool, position: UInt64? = nil, isAtEnd: Bool = false, dead: String?
    ) {
        self.isAtEnd = isAtEnd
        self.replayedMicroseconds = replayedMicroseconds
        self.isReceiving = isReceiving
        self.position = position
        self.dead = dead
    }
}

/// How far an engine is with taking writes that has followed another region's.
package enum Promotion: Sendable {
    case pending
    /// It has replayed all that it was sent, and takes writes once it has started again.
    case needsRestart
    case done
}

/// The instance's own session with its engine, over the local socket. One thread uses it and keeps it open.
///
/// Each call blocks for the time limit that the link was opened with at most. It throws `EngineSilence` when the engine does
/// not answer in time or not at all, and any other error when it answers with one; the link is then closed and opened anew.
package protocol EngineLink: AnyObject {
    /// Runs one of `EngineAdapter.statements`.
    func execute(_ statement: String) throws
    /// Writer: makes the account with which readers log in, with this password. Repeatable.
    func admitReaders(_ account: ReplicationAccount) throws
    /// Writer: makes what accounts are marked with that log in with IAM tokens. Repeatable.
    func admitTokens() throws
    /// Writer: commits something small that readers replay. Returns when it is durable, with a position that a reader has
    /// reached once it has replayed this and all that was written to the volume before; nil if there is no such number.
    func beat() throws -> UInt64?
    /// Writer: where a recovery would begin now, in the numbers that `beat` answers. Nil if there is no such number, and until that
    /// is past the last recovery: replay can leave older pages in the volume than were there before.
    func checkpoint() throws -> UInt64?
    /// Writer: writes out what a shutdown would have to, while clients are served. May take seconds.
    func settle() throws
    /// Writer: ends replication from another region, if there is any. Waits for a second at most.
    func lead() throws -> Promotion
    /// Reader: replicates from the source that the settings name, from where its files are. Called once the engine accepts
    /// connections and whenever the source has changed; repeatable.
    func follow(_ replication: ReplicationSettings) throws
    /// Reader: how far it is.
    func replicaState() throws -> ReplicaState
    /// How many use the engine now, besides the region: clients, whoever replicates from it, and jobs of its own that a
    /// shutdown would interrupt.
    ///
    /// - Parameter readers: the account by which the cluster's own readers are known
    func users(besides readers: ReplicationAccount) throws -> Int
    /// Those of clients, and of the engine's workers on tables, that are in a statement now.
    func activeSessions() throws -> [ActiveSession]
    func close()
}

/// The engine does not answer: it may be frozen, or gone.
package struct EngineSilence: Error, CustomStringConvertible, Sendable {
    package let description: String
    package init(_ description: String) { self.description = description }
}

extension EngineKind {
    /// Whether its clusters can have readers. MariaDB's and MySQL's replication have little in common, and there is only the
    /// former's here.
    ///
    /// - Parameter binaries: the directory of the server's programs
    package func hasReaders(binaries: String) -> Bool {
        switch self {
        case .postgres: true
        case .mariadb: MySQLServer.find(in: binaries)?.server.flavour != .mysql
        }
    }

    /// Whether replicas get every change of its files, so that they can have no accounts of their own.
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
