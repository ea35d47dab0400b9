// SPDX-License-Identifier: Apache-2.0

internal import Endpoints
internal import Engines
internal import Foundation
internal import Glibc
internal import Logging
internal import Synchronization

/// Handles the supervisor's heartbeats and their absence. `Succession` decides, and this extension acts.
///
/// If this host wins the votes of a majority of zones, its main thread stops the local processes, which restart under
/// the new supervisor.
extension HostAgent {
    struct Standing {
        var succession: Succession
        /// When the last command from a supervisor arrived.
        var heard: ContinuousClock.Instant?
        /// Why this host's attempt to take over the region failed.
        var trouble: String?
        /// Set once this host has won an election.
        var victory: Election.Victory?
        /// Whether the last attempt to save the heartbeat failed.
        var isHeartbeatUnsaved = false

        init(_ invitation: Invitation, in directory: DataDirectory) throws {
            var saved: Heartbeat = (try? ConfigurationFile.load(directory.heartbeat)) ?? Heartbeat()
            // Its rules may admit clients that a security group has since shut out.
            saved.topology = Heartbeat().topology
            succession = Succession(
                zone: invitation.zone, address: "\(invitation.address)", term: try TermStore(directory).load(),
                heartbeat: saved)
        }

        func report(_ zone: String) -> StatusReport.Host {
            StatusReport.Host(
                zone: zone, silentSeconds: heard.map { $0.elapsed / .seconds(1) }, trouble: trouble)
        }
    }

    private static let lookMicroseconds: UInt32 = 500_000
    /// Caps each tick: time during which this machine was suspended says nothing about the others.
    private static let lookMillisecondsMax = 1000

    /// Applies a change and persists any new term before returning. If that fails, nothing changes.
    private func promise(_ change: (inout Succession) throws -> Void) throws {
        try standing.withLock { standing in
            var changed = standing.succession
            try change(&changed)
            if let term = changed.term, term.isNews(after: standing.succession.term) {
                try TermStore(directory).save(term)
            }
            standing.succession = changed
        }
    }

    /// Records that a command has arrived from the supervisor of `term`.
    func hear(_ term: Term) throws {
        try promise { try $0.hear(term) }
        standing.withLock { ($0.heard, $0.trouble) = (.now, nil) }
    }

    /// Like `hear`, for a supervisor that may yet fail to start. Repeated attempts must not put off a takeover.
    func follow(_ term: Term) throws { try promise { try $0.follow(term) } }

    /// Grants this host's vote to a machine that is taking over the region.
    func grant(_ claim: Succession.Claim) throws {
        let copies = MetadataCopies(directory: directory, logger: logger)
        // A damaged copy may have been the newest, so the others count only if the operator accepts a loss.
        func knowledge() -> Knowledge {
            (claim.allowsDataLoss ? copies.newest()?.knowledge : try? copies.knowledge()) ?? Knowledge.none
        }
        let own = knowledge()
        try promise { try $0.grant(claim, knowing: own) }
        // A copy may have been acknowledged just before the promise.
        try Succession.checkLosesNothing(claim, knowing: knowledge())
        logger.notice("this host follows a new supervisor", metadata: ["address": "\(claim.term.holder)"])
    }

    /// Takes effect even if the disk has failed, because clients must be routed to the current writer.
    func receive(_ heartbeat: Heartbeat) {
        let mustSave = standing.withLock { standing in
            defer { (standing.succession.heartbeat, standing.isHeartbeatUnsaved) = (heartbeat, false) }
            return standing.succession.heartbeat != heartbeat || standing.isHeartbeatUnsaved
        }
        if mustSave { heartbeatWrites.run { [self] in saveHeartbeat() } }
    }

    private func saveHeartbeat() {
        do {
            try ConfigurationFile.save(standing.withLock { $0.succession.heartbeat }, to: directory.heartbeat)
            try serveEndpoints()
        } catch {
            standing.withLock { $0.isHeartbeatUnsaved = true }
            logger.warning("cannot save the supervisor's heartbeat", metadata: ["error": "\(error)"])
        }
    }

    func watchSupervisor() {
        var last = ContinuousClock.now
        while standing.withLock({ $0.victory == nil }) {
            usleep(Self.lookMicroseconds)
            let now = ContinuousClock.now
            let milliseconds = min(Self.lookMillisecondsMax, last.duration(to: now).inMilliseconds)
            last = now
            guard let term = standing.withLock({ $0.succession.pass(milliseconds: milliseconds) }) else { continue }
            do { try takeOver(in: term) } catch {
                let trouble = "\(error)"
                // The attempt repeats every few seconds, so log only new errors.
                let isNews = standing.withLock { standing in
                    defer { standing.trouble = trouble }
                    return standing.trouble != trouble
                }
                if isNews { logger.warning("cannot take over the region", metadata: ["error": "\(trouble)"]) }
            }
        }
    }

    private func takeOver(in term: Term) throws {
        if let trouble = disk.trouble { throw RegionError("its disk has failed: \(trouble)", remedy: "repair it") }
        logger.info("the region's supervisor is not responding: this host is trying to take over")
        let attempt = try Election(in: directory, logger: logger)
        let answer = try attempt.claim(term, after: standing.withLock { $0.succession.heartbeat })
        var hasWon = false
        try promise { succession in
            for other in answer.others { succession.learn(of: other) }
            hasWon = succession.conclude(term, votes: answer.votes)
        }
        guard hasWon else { throw RegionError.refused(answer) }
        standing.withLock { $0.victory = Election.Victory(attempt: attempt, term: term) }
        SignalWaiter.requestStop()
    }

    /// After a victory that could not be completed, lets the other hosts try before this one tries again.
    func giveUpTurn() {
        var heartbeat = standing.withLock { $0.succession.heartbeat }
        // The others keep their places, so this one goes behind every place that they may have.
        heartbeat.successors = RegionDefaults.zones.filter { $0 != invitation.zone } + [invitation.zone]
        try? ConfigurationFile.save(heartbeat, to: directory.heartbeat)
    }

    // MARK: - Endpoints

    /// The topology for the local endpoint process, which hands clients directly to engines on this machine.
    var topology: EndpointTopology {
        var topology = standing.withLock { $0.succession.heartbeat.topology }
        for cluster in topology.clusters.indices {
            for index in topology.clusters[cluster].instances.indices {
                let instance = topology.clusters[cluster].instances[index]
                let isHere = instance.host == invitation.address.host
                topology.clusters[cluster].instances[index].mailbox =
                    isHere ? EngineSettings.mailbox(in: directory.engine(instance.id)) : nil
            }
        }
        return topology
    }

    /// Starts the endpoint process once this machine has an open endpoint.
    private func serveEndpoints() throws {
        let endpoints = standing.withLock { $0.succession.heartbeat.topology.clusters.flatMap(\.endpoints) }
        guard endpoints.contains(where: { $0.isShut != true }) else { return }
        let role = EndpointConfiguration.role
        try ConfigurationFile.save(
            EndpointConfiguration(in: directory, logLevel: logger.logLevel.rawValue), to: directory.configuration(role))
        keep(role)
    }
}
