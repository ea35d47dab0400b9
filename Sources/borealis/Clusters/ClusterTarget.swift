// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import Region

/// Options that select a command's cluster and control its output.
struct ClusterTarget: ParsableArguments {
    @OptionGroup var region: RegionOptions
    @Option(help: ArgumentHelp("The cluster. Default: the only one, or demo.", valueName: "id")) var cluster: String?
    @Option(help: ArgumentHelp("How long to wait for completion; 0 does not wait.", valueName: "seconds"))
    var timeout = 120
    @Flag(help: "Print JSON.") var json = false

    func validate() throws { if timeout < 0 { throw ValidationError("--timeout \(timeout) is negative") } }

    func send(_ command: ClusterCommand, timeoutSeconds: Int = 60) throws -> AdminReply {
        try send(AdminRequest(.cluster, cluster: command), timeoutSeconds: timeoutSeconds)
    }

    func send(_ request: AdminRequest, timeoutSeconds: Int = 60) throws -> AdminReply {
        try region.client.send(request, timeoutSeconds: timeoutSeconds) { part in
            if let progress = part.progress, !json { Terminal.note(progress) }
        }
    }

    /// Returns the current status of the selected cluster.
    func find() throws -> StatusReport.Cluster { try region.cluster(cluster) }

    /// Prints progress until a result is available. Any progress resets the timeout, since there may be much to copy.
    /// Attempts that keep failing are no progress, although their messages change.
    ///
    /// - Parameter look: returns the result, if any, a progress message, and whether the last attempt has failed
    /// - Returns: nil if the timeout is 0
    func follow<Found>(_ what: String, _ look: () throws -> (Found?, String, hasFailed: Bool)) throws -> Found? {
        let pacer = StatusPacer()
        var last = ""
        var end = ContinuousClock.now + .seconds(timeout)
        var retries: (end: ContinuousClock.Instant, lastFailure: ContinuousClock.Instant)?
        while timeout > 0 {
            let (found, progress, hasFailed) = try look()
            if let found { return found }
            if progress != last {
                if !json { Terminal.note(progress) }
                last = progress
                end = ContinuousClock.now + .seconds(timeout)
            }
            if hasFailed {
                // An attempt that has run for a whole timeout was progress.
                if let retries, retries.lastFailure.elapsed < .seconds(timeout) { end = retries.end }
                retries = (end, .now)
            }
            guard ContinuousClock.now < end else {
                throw RegionError(
                    "\(what) is not available and has made no progress for \(timeout) s: \(last)",
                    remedy: "the operation continues: see `borealis status` and `borealis backup list`")
            }
            pacer.pause()
        }
        return nil
    }

    /// Like `follow`, until a cluster that has got a new volume accepts connections.
    func followUntilReady(_ cluster: String) throws -> StatusReport.Cluster? {
        try follow(cluster) { () throws -> (StatusReport.Cluster?, String, hasFailed: Bool) in
            let now = try awaited(cluster)
            return (now.isReady ? now : nil, "\(cluster): \(now.progress)", now.hasFailed)
        }
    }

    /// A cluster's status. Throws if there is no point in waiting for it.
    private func awaited(_ cluster: String) throws -> StatusReport.Cluster {
        guard let now = try region.clusters().first(where: { $0.id == cluster }) else {
            throw RegionError("\(cluster) was removed", remedy: "see `borealis backup list`")
        }
        // A writer that is to start again is listed, even while its state is `stopped`.
        if now.status == .stopped, now.writer == nil {
            throw RegionError(
                "\(cluster) was stopped before it accepted connections",
                remedy: "the operation continues when it starts: see `aws rds start-db-cluster`")
        }
        return now
    }

    /// Polls the status until `look` returns a result.
    /// - Returns: nil if the timeout is 0
    func wait<Found>(
        for what: String, in cluster: String, _ look: (StatusReport.Cluster) throws -> Found?
    ) throws -> Found? {
        let end = ContinuousClock.now + .seconds(timeout)
        let pacer = StatusPacer()
        while ContinuousClock.now < end {
            if let result = try look(awaited(cluster)) { return result }
            pacer.pause()
        }
        guard timeout == 0 else {
            throw RegionError("\(what) is not available after \(timeout) s", remedy: "see `borealis status`")
        }
        return nil
    }
}
