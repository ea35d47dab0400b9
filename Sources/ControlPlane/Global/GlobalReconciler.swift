// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines
internal import Foundation
package import Logging

/// Drives this region's members of global clusters to the state in their documents.
///
/// A switchover loses no data: the primary cluster restarts as a standby with no source, its successor replays its
/// whole log, and only then does the document name the successor. A region that crashes midway resumes from the
/// document.
package actor GlobalReconciler {
    private static let interval: Duration = .seconds(1)
    private static let busyInterval: Duration = .milliseconds(100)
    /// How long to keep asking other regions at startup whether this one still has the primary cluster.
    private static let wordPatience: Duration = .seconds(15)
    /// How long the creation of a secondary cluster may fail for the same reason before an event reports it.
    private static let creationPatience: Duration = .seconds(10)
    /// A switchover is cancelled if its target does not catch up within this time.
    private static let catchUpSecondsMax: Int64 = 60
    /// The lag at which a secondary counts as disconnected.
    ///
    /// The target of a cancelled switchover must be past it, so that it is refused until it replays a new heartbeat. An
    /// earlier retry could take the former end of the log for the final one, and lose the commits made since. The
    /// margin covers the heartbeats that the primary writes before it stops, and the age of the target's report.
    private static let lagSecondsMax = catchUpSecondsMax / 2

    private let keeper: StateKeeper
    private let plane: any DataPlane
    private let link: RegionLink
    private let account: Account
    private let crash: CrashPoint
    private let logger: Logger
    /// The role last sent to the data plane, by resource ID: a new cluster may reuse a deleted one's name.
    private var told: [String: GlobalPart] = [:]
    private var troubles: [String: (error: String, since: ContinuousClock.Instant)] = [:]

    package init(
        keeper: StateKeeper, plane: any DataPlane, link: RegionLink, account: Account, crash: CrashPoint, logger: Logger
    ) {
        self.keeper = keeper
        self.plane = plane
        self.link = link
        self.account = account
        self.crash = crash
        self.logger = logger
    }

    /// Runs until the task is cancelled. A region that was down first asks for its clusters' current roles, before they
    /// accept writes.
    package func run() async {
        let end = ContinuousClock.now + Self.wordPatience
        while await !link.exchangeOnce().isSuperset(of: followers), ContinuousClock.now < end, !Task.isCancelled {
            try? await Task.sleep(for: Self.busyInterval)
        }
        async let exchange: Void = link.exchange()
        while !Task.isCancelled {
            let seen = keeper.version
            let members = keeper.state.clusters.values.filter { $0.globalCluster != nil && $0.status != .deleting }
            let progress = await pass(members.sorted { $0.id < $1.id })
            await link.note(progress)
            if keeper.state.globalClusters.values.contains(where: { $0.transition != nil }) {
                try? await Task.sleep(for: Self.busyInterval)
            } else {
                await keeper.awaitChange(since: seen, for: Self.interval)
            }
        }
        await exchange
    }

    /// The regions that may have taken over from this one. Only such a region itself is sure to know.
    private var followers: [String] {
        keeper.state.globalClusters.values.filter { !$0.isDeleted && $0.primary == account.region }
            .flatMap(\.members).map(\.region).filter { $0 != account.region }
    }

    /// - Returns: the progress of the secondary clusters that replicate, by global cluster
    private func pass(_ members: [ClusterRecord]) async -> [String: RegionMessage.Progress] {
        guard !members.isEmpty, let observed = try? await plane.observe() else { return [:] }
        var progress: [String: RegionMessage.Progress] = [:]
        for cluster in members {
            do {
                let reached = try await step(cluster, observed[cluster.planeID])
                // A removed member must not erase the progress of its replacement.
                if let reached, let global = cluster.globalCluster { progress[global] = reached }
                try await note(cluster, isReplicating: reached?.lagMilliseconds != nil)
                troubles[cluster.resourceID] = nil
            } catch {
                if let known = troubles[cluster.resourceID], known.error == "\(error)" {
                    guard cluster.status == .creating, known.since + Self.creationPatience < .now else { continue }
                    let event = EventKind.creationFailed(of: "cluster \(cluster.id)", known.error)
                    try? await keeper.update { $0.noteTrouble(event, cluster: cluster, account: account) }
                    continue
                }
                troubles[cluster.resourceID] = ("\(error)", .now)
                logger.warning(
                    "cannot reconcile a member of a global cluster",
                    metadata: ["cluster": "\(cluster.id)", "error": "\(error)"])
            }
        }
        return progress
    }

    private func note(_ cluster: ClusterRecord, isReplicating: Bool) async throws {
        let isCutOff = !isReplicating && keeper.state.isSecondary(cluster, in: account.region) ? true : nil
        if cluster.isCutOff != isCutOff { try await keeper.update { $0.clusters[cluster.id]?.isCutOff = isCutOff } }
    }

    private func step(_ cluster: ClusterRecord, _ found: ObservedCluster?) async throws -> RegionMessage.Progress? {
        guard let global = keeper.state.globalCluster(listing: cluster, in: account.region) else {
            try await detach(cluster)
            return nil
        }
        let part = await part(in: global)
        if cluster.status == .creating {
            // A global cluster's first member is created like any other cluster.
            if !part.isPrimary { try await create(cluster, part) }
            return nil
        }
        let isNews = try await tell(part, to: cluster)
        let writer = found?.writer
        if global.primary == account.region {
            try await lead(global, cluster, with: writer)
            return nil
        }
        // A replay position in data that is being discarded is meaningless.
        guard let followed = told[cluster.resourceID], followed.source != nil, !isNews, found?.isFilled == true else {
            return nil
        }
        // A switchover to a cluster that is losing its last instance would block writes until it is cancelled.
        guard keeper.state.members(of: cluster.id).contains(where: { $0.status != .deleting }) else { return nil }
        // A secondary that has lost its replication stream reports an ever-growing lag.
        let lag = writer?.lagMilliseconds.flatMap { $0 < Self.lagSecondsMax * 1000 ? $0 : nil }
        return RegionMessage.Progress(
            position: writer?.replayed, lagMilliseconds: lag, lossTerm: followed.lossTerm,
            isUnreachable: found?.hasNetworkAddress == false ? true : nil)
    }

    /// Updates the document of a global cluster whose primary is in this region.
    private func lead(
        _ global: GlobalClusterRecord, _ cluster: ClusterRecord, with writer: ObservedCluster.Instance?
    ) async throws {
        let isPromoted = writer?.isAvailable == true && writer?.replayed == nil
        if global.isHandingOver {
            try await handOver(global, after: writer?.replayed, of: cluster.engine)
        } else if global.transition != nil, isPromoted || keeper.state.members(of: cluster.id).isEmpty {
            // Without instances there is nothing to wait for, and an open transition would refuse every change.
            try await change(global) { $0.transition = nil }
        } else {
            for member in global.members where member.isConnected {
                guard await link.progress(of: global, in: member.region)?.lagMilliseconds == nil else { continue }
                try await change(global) { global in
                    for index in global.members.indices where global.members[index].region == member.region {
                        global.members[index].isConnected = false
                    }
                }
            }
        }
    }

    private func part(in global: GlobalClusterRecord) async -> GlobalPart {
        let isPrimary = global.primary == account.region
        var part = GlobalPart(
            isPrimary: isPrimary && !global.isHandingOver, source: isPrimary ? nil : await link.source(of: global),
            followers: global.followers(of: account.region), lossTerm: global.lossTerm)
        part.globalCluster = global.id
        part.otherMembers = global.members.count { $0.region != account.region }
        return part
    }

    /// - Returns: whether the role had changed and was sent
    @discardableResult
    private func tell(_ part: GlobalPart, to cluster: ClusterRecord) async throws -> Bool {
        // The primary's region may be unreachable. Keep using the last known source.
        if !part.isPrimary, part.source == nil, let last = told[cluster.resourceID], !last.isPrimary { return false }
        guard told[cluster.resourceID] != part else { return false }
        // A call that fails may still take effect.
        told[cluster.resourceID] = nil
        try await plane.setGlobalPart(part, of: cluster.planeID)
        crash.pass("global-part-told")
        told[cluster.resourceID] = part
        return true
    }

    // MARK: - Steps

    private func create(_ cluster: ClusterRecord, _ part: GlobalPart) async throws {
        guard let source = part.source else {
            throw ControlError(
                "the primary region has not reported its cluster's address",
                remedy: "the primary needs an instance, and an address of `borealis up --network`")
        }
        let host = try await plane.ensureCluster(
            ClusterSpec(
                id: cluster.planeID, engine: cluster.engine, port: cluster.port, masterUsername: source.superuser,
                password: source.password, backupDays: cluster.backupRetentionDays,
                allowed: keeper.state.allowedClients(of: cluster.securityGroups, at: cluster.port),
                masterKey: cluster.masterKey, origin: nil, majorVersion: cluster.majorNumber))
        try await tell(part, to: cluster)
        try await keeper.update { state in
            guard var record = state.clusters[cluster.id], record.status == .creating else { return }
            record.status = .available
            record.host = host
            record.masterUsername = source.superuser
            record.password = nil
            record.appliedBackupDays = cluster.backupRetentionDays
            state.clusters[record.id] = record
            state.note(.clusterCreated, cluster: record, account: account)
        }
    }

    /// Makes a cluster standalone after its removal from a global cluster.
    ///
    /// This fails for a secondary that has no complete copy. Its removal is accepted all the same, because a member
    /// cannot be deleted. The attempt is repeated, unless the cluster was never created and so can never get a copy.
    private func detach(_ cluster: ClusterRecord) async throws {
        let lossTerm = keeper.state.globalCluster(of: cluster)?.lossTerm ?? 0
        do { try await tell(GlobalPart(isPrimary: true, lossTerm: lossTerm), to: cluster) } catch {
            let event = EventKind.detachFailed("\(error)")
            try await keeper.update { $0.noteTrouble(event, cluster: cluster, account: account) }
            guard cluster.needsPrimary else { throw error }
        }
        told[cluster.resourceID] = nil
        try await keeper.update { state in
            // It may have become the primary of a new global cluster meanwhile.
            guard state.clusters[cluster.id]?.globalCluster == cluster.globalCluster else { return }
            state.clusters[cluster.id]?.globalCluster = nil
        }
    }

    /// - Parameter end: the end of the primary cluster's log, once it has stopped accepting writes
    private func handOver(_ global: GlobalClusterRecord, after end: UInt64?, of engine: EngineKind) async throws {
        guard let transition = global.transition else { return }
        // A MariaDB secondary that is beyond the end has another history.
        if let end, let position = await link.progress(of: global, in: transition.to)?.position,
            engine == .mariadb ? position == end : position >= end
        {
            try await change(global) { $0.handOver() }
            return logger.notice(
                "switched the primary cluster over to another region",
                metadata: ["global": "\(global.name)", "region": "\(transition.to)"])
        }
        guard Timestamp.now.seconds - transition.began.seconds > Self.catchUpSecondsMax else { return }
        logger.warning(
            "switchover aborted: the target did not catch up in time", metadata: ["global": "\(global.name)"])
        try await change(global) { $0.abandonSwitchover() }
    }

    /// Changes a document whose decider is this region, unless it has changed since it was read.
    private func change(
        _ global: GlobalClusterRecord, _ body: @escaping @Sendable (inout GlobalClusterRecord) -> Void
    ) async throws {
        try await keeper.update { state in
            guard var current = state.globalClusters[global.id], current == global else { return }
            body(&current)
            current.revision += 1
            state.globalClusters[global.id] = current
        }
    }
}
