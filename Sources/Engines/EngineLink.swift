// SPDX-License-Identifier: Apache-2.0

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
    /// Whether the replica cannot open a stream for a reason that passes by itself: its replay waits for a client's
    /// query or a configured delay, or its source has no connection to spare.
    package var isHeldBack = false
    /// The size of the received log that has to be kept until it has been replayed.
    package var backlogBytes: UInt64 = 0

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
    /// The engine will accept writes after a restart, which loses nothing that it has received.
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
    func lead(_ replication: ReplicationSettings) throws -> Promotion
    /// Reader: replicates from the source that the settings name, starting at the position of its files. Called once
    /// the engine accepts connections and whenever the source has changed; idempotent.
    func follow(_ replication: ReplicationSettings) throws
    /// Reader: the replication progress.
    func replicaState() throws -> ReplicaState
    /// Secondary: a database whose files its recovery has destroyed, if there is one.
    func lostDatabase() throws -> String?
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
