// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import VolumeModel

/// Monitoring of an engine that accepts connections, according to its role in the cluster.
///
/// A writer commits a small heartbeat each second: readers measure their lag by it, and it shows the supervisor that
/// commits still complete. A reader is polled for its progress. Both happen on a thread that lives as long as the
/// engine, over a persistent session.
struct Tending {
    /// When the engine answered last: a commit, a state, or an error.
    var answered: ContinuousClock.Instant?
    var lost: String?
    /// Writer: why it refuses all writes, although it is available.
    var trouble: String?
    /// The number of failed starts since the instance was last available, and the times of the first and last.
    var failures: (count: Int, first: ContinuousClock.Instant, last: ContinuousClock.Instant)?
    /// Reader: the latest measured lag, and when it was measured.
    var lag: (value: Duration, at: ContinuousClock.Instant)?
    var beats = 0
    /// The replay position in the log, and when it last changed.
    var position: UInt64?
    var moved = ContinuousClock.now
    /// Since when a replica has had neither a stream nor progress. PostgreSQL first replays the WAL that it has.
    var cutOffSince: ContinuousClock.Instant? { deafSince.map { max($0, moved) } }
    /// The size of the log file before this run of the engine.
    var logBytes: UInt64 = 0
    /// Secondary cluster: the position at which it last diverged from the primary, or the reason if there was no
    /// position.
    var divergedAt: String?
    /// When the reader stopped receiving a replication stream.
    var deafSince: ContinuousClock.Instant?
    /// Reader: the writer that it follows, and since when it has been able to connect to it.
    var following: (source: ReplicationSource?, since: ContinuousClock.Instant) = (nil, .now)
    /// Writer: the newest mark. Reader: the mark that it must reach before its read point may move.
    var mark: StreamMark?
    /// Reader: the positions of the marks that have arrived since its replay last advanced, or had a reason to wait.
    var missedMarks: Set<UInt64> = []
    /// Reader: whether its read point is being moved.
    var isMoving = false
    var files = ReplayedFiles()
    /// How many storage nodes responded, when they were asked, and when their number last crossed the write quorum in
    /// either direction.
    var answering: (nodes: Int, asked: ContinuousClock.Instant, since: ContinuousClock.Instant)?
    /// Writer: whether the volume's log is advancing, regardless of the pending commit.
    var progress: LogProgress?
    /// Writer: when commits were last seen waiting for storage nodes.
    var waited: ContinuousClock.Instant?
    /// Whether the source, the replicas or a setting has changed since the engine was last updated.
    var hasNews = false
    /// The overrides that the engine was started with or last given.
    var overrides: [String: String] = [:]
    /// Whether the cluster had readers when the engine was started.
    var beganWithReaders = false
    /// Set during a requested restart, which does not count as a loss.
    var isRestarting = false
    /// The supervisor has no replacement for this instance, so the engine may restart.
    var mayGoOn = false
    /// Another writer has had the volume, or may have, and this one is waiting for a verdict.
    var isFenced = false

    /// Writer: when it last seemed able to commit. An error, such as "too many clients", shows that only while enough
    /// storage nodes respond: it may be the result of commits that hang.
    var couldCommit: ContinuousClock.Instant? {
        guard let answering, answering.nodes < Membership.writeQuorum else { return answered }
        return answered.map { min($0, answering.since) }
    }

    mutating func takeNews() -> Bool { exchange(&hasNews, with: false) }

    mutating func reached(_ nodes: Int, asked: ContinuousClock.Instant) {
        let isQuorum = nodes >= Membership.writeQuorum
        let since = answering.flatMap { ($0.nodes >= Membership.writeQuorum) == isQuorum ? $0.since : nil }
        answering = (nodes, asked, since ?? .now)
    }

    mutating func failed() {
        let now = ContinuousClock.now
        failures = ((failures?.count ?? 0) + 1, failures?.first ?? now, now)
    }

    mutating func began() {
        answered = .now
        (lost, trouble) = (nil, nil)
        failures = nil
        (lag, deafSince, mark, beats, progress) = (nil, nil, nil, 0, nil)
        (position, moved, missedMarks, files) = (nil, .now, [], ReplayedFiles())
        mayGoOn = false
    }
}

/// Tracks how long a log has been stalled, from periodic samples.
struct LogProgress {
    private var vdl: UInt64
    private var looked: ContinuousClock.Instant
    /// The log last advanced between this time and the sample that noticed the advance.
    private(set) var stillSince: ContinuousClock.Instant

    init(vdl: UInt64, now: ContinuousClock.Instant) {
        self.vdl = vdl
        looked = now
        stillSince = now
    }

    mutating func look(vdl new: UInt64, now: ContinuousClock.Instant) {
        if new != vdl { (vdl, stillSince) = (new, looked) }
        looked = now
    }
}
