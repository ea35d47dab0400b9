// SPDX-License-Identifier: Apache-2.0

extension Supervisor {
    struct Heard {
        var at: ContinuousClock.Instant
        /// The same moment by the `AwakeClock`.
        var awakeAt: Duration
        var instances: [InstanceStatus]
        /// A role's name can be used again while the stream from its frozen predecessor is still open.
        var keeper: ObjectIdentifier
    }

    /// The supervisor's in-memory state about instances, beyond what their processes report.
    struct Memory {
        /// By process.
        var heard: [String: Heard] = [:]
        /// By process: when it was last asked to report, by the `AwakeClock`.
        var asked: [String: Duration] = [:]
        /// When the first report arrived after all processes had been silent.
        var woke: ContinuousClock.Instant?
        /// By instance: since when no process has reported it, and whether it had accepted clients.
        var goneSince: [String: ContinuousClock.Instant] = [:]
        var wasAvailable: Set<String> = []
        /// When the newest failover of a cluster was decided, if this process did it.
        var decided: [String: ContinuousClock.Instant] = [:]
        /// When the new writer of an incomplete failover was last notified, by cluster.
        var told: [String: ContinuousClock.Instant] = [:]
        /// When a process was last told to start a missing instance, by instance.
        var missed: [String: ContinuousClock.Instant] = [:]
        /// Since when an instance has reported the wrong part, or was last told the right one.
        var miscast: [String: ContinuousClock.Instant] = [:]
        /// When an instance was abandoned as a writer for failing to start. Cleared once its successor serves.
        var givenUp: [String: ContinuousClock.Instant] = [:]
        /// When a cluster's readers were last sent a stream mark.
        var marked: [String: ContinuousClock.Instant] = [:]
        /// Since when all of a cluster's instances have been serving. Reset when a pause attempt finds them in use.
        var settled: [String: ContinuousClock.Instant] = [:]
        /// Clusters that are being paused, and those whose endpoints have stopped admitting clients for the pause.
        var pausing: Set<String> = []
        var held: Set<String> = []
        /// When a paused cluster was resumed. Cleared once a command has waited for its instances.
        var resumed: [String: ContinuousClock.Instant] = [:]
        /// Instances that wait for the endpoint process to free their address, or for the metadata to be copied.
        var resuming: Set<String> = []
        /// The running backtrack or upgrade, by cluster.
        var exchanging: [String: Turn] = [:]
        /// How many `borealis volume` commands each cluster's writer is carrying out.
        var volumeCommands: [String: Int] = [:]
        /// Orders queued until a process accepts them: by role and process id, then by subject.
        var untold: [String: [String: Adoption]] = [:]

        /// Whether a command needs the cluster's writer, which must then not pause.
        func isNeeded(_ cluster: String) -> Bool { exchanging[cluster] != nil || volumeCommands[cluster] ?? 0 > 0 }

        /// For an instance that was stopped on purpose: its absence so far does not count as a failure.
        mutating func excuseAbsence(of instance: String) {
            goneSince[instance] = nil
            wasAvailable.remove(instance)
        }
    }
}
