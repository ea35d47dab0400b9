// SPDX-License-Identifier: Apache-2.0

internal import Logging
internal import Synchronization
internal import VolumeModel

/// Stopping the supervisor's machine, as for a reboot, while the region keeps running on the others.
///
/// To the hosts this looks like a failure: heartbeats end, and one takes over unless this machine returns first.
/// The difference is that writers have moved away and the hosts have the newest state. Both steps are best effort.
extension Supervisor {
    private static let failoverTimeout: Duration = .seconds(20)
    private static let copyTimeout: Duration = .seconds(5)

    /// Whether `borealis down` has asked for the whole region to stop.
    package var isGoingDown: Bool { isDownRequested.load(ordering: .acquiring) }

    /// Whether stopping this process affects only this machine.
    package func leavesRegionRunning() -> Bool { !isGoingDown && !isDeposed && hostsHaveQuorum() }

    /// Whether the reachable hosts can commit without this machine. Right after the start, it waits to find out.
    private func hostsHaveQuorum() -> Bool {
        hosts.values.forEachAtOnce { $0.awaitFirstAttempt() }
        return Succession.isEnough(hosts.values.count { $0.contact != nil } - 1)
    }

    func checkDeparture() throws {
        guard hostsHaveQuorum() else {
            throw RegionError(
                "the region cannot continue without this machine, because it needs two other zones' machines",
                remedy: "start them first, or stop the whole region with `borealis down`")
        }
        let now = try status()
        var later = now
        later.nodes.removeAll { hosts[$0.az] == nil }
        for cluster in now.clusters {
            func hasQuorum(_ report: StatusReport) -> Bool {
                report.copiesUp(of: cluster) ?? 0 >= Membership.writeQuorum
            }
            guard hasQuorum(now), !hasQuorum(later) else { continue }
            throw RegionError(
                "\(cluster.id) cannot commit without this machine, because the others have fewer than four of its copies",
                remedy: "repair the nodes that `borealis status` names, or stop the whole region with `borealis down`")
        }
    }

    /// Fails over every cluster whose writer is on this machine, and waits for the new writers.
    func moveWritersAway() {
        ((try? setup.metadata.clusters()) ?? []).forEachAtOnce { [self] cluster in
            do { try moveWriterAway(of: cluster) } catch {
                logger.warning(
                    "cannot move a writer away", metadata: ["cluster": "\(cluster.id)", "error": "\(error)"])
            }
        }
    }

    private func moveWriterAway(of cluster: ClusterRecord) throws {
        let records = try setup.metadata.instances(of: cluster.id).filter(\.isRunning)
        guard !cluster.isPaused, let writer = records.first(where: { $0.id == cluster.writer }),
            hosts[writer.zone] == nil
        else { return }
        let remote = records.filter { hosts[$0.zone] != nil }
        guard let target = FailoverPolicy(members: remote.map(member), writer: writer.id).ranked.first else {
            throw RegionError(
                "no other machine has an available reader", remedy: "restart this machine to use the cluster again")
        }
        try failOver(cluster, to: target.id, reason: "its machine is shutting down", isPlanned: true)
        // The remaining readers must learn of the new writer while there is a supervisor to tell them.
        try waitUntil(timeout: Self.failoverTimeout) {
            try setup.metadata.cluster(cluster.id)?.pendingFailover == nil
        }
        for reader in remote where reader.id != target.id { follow(reader) }
    }

    /// Gives the hosts the final topology and state. Call once the control plane has stopped.
    func handOverState() {
        try? setup.saveCopies()
        sendHeartbeats()
        waitUntil(timeout: Self.copyTimeout) { setup.copies.carried == hosts.count }
    }
}
