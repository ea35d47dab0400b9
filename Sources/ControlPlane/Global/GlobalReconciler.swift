// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines
internal import Foundation
package import Logging

/// Drives the members of global clusters that are in this region to what their documents say.
///
/// A switchover loses nothing: the primary cluster restarts as a standby that follows nobody, its successor replays all that it has, and only
/// then does the document name the successor. Whoever dies on the way finds in the document what is next.
package actor GlobalReconciler {
    private static let interval: Duration = .seconds(1)
    private static let busyInterval: Duration = .milliseconds(100)
    /// For so long another region is asked at the start whether this one still has the primary cluster.
    private static let wordPatience: Duration = .seconds(15)
    /// A successor that does not catch up within this time stays what it is.
    private static let catchUpSecondsMax: Int64 = 60

    private let keeper: StateKeeper
    private let plane: any DataPlane
    private let link: RegionLink
    private let account: Account
    private let crash: CrashPoint
    private let logger: Logger
    /// What the data plane was told last, by its name of the cluster.
    private var told: [String: GlobalPart] = [:]
    private var troubles: [String: String] = [:]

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

    /// Until the task is cancelled. A region that was away hears what has become of its clusters before they take writes.
    package func run() async {
        let end = ContinuousClock.now + Self.wordPatience
        while await !link.exchangeOnce(), hasFollowers, ContinuousClock.now < end, !Task.isCancelled {
            try? await Task.sleep(for: Self.busyInterval)
        }
        async let exchange: Void = link.exchange()
        while !Task.isCancelled {
            let seen = keeper.version
            let members = keeper.state.clusters.values.filter { $0.globalCluster != nil && $0.status != .deleting }
            if !members.isEmpty { await pass(members.sorted { $0.id < $1.id }) }
            if keeper.state.globalClusters.values.contains(where: { $0.transition != nil }) {
                try? await Task.sleep(for: Self.busyInterval)
            } else {
                await keeper.awaitChange(since: seen, for: Self.interval)
            }
        }
        await exchange
    }

    /// Whether another region may have taken over from this one.
    private var hasFollowers: Bool {
        keeper.state.globalClusters.values.contains {
            !$0.isDeleted && $0.primary == account.region && $0.members.count > 1
        }
    }

    private func pass(_ members: [ClusterRecord]) async {
        let observed: [ObservedCluster]
        do { observed = try await plane.observe() } catch { return }
        for cluster in members {
            do {
                try await step(cluster, observed.first { $0.id == cluster.planeID })
                troubles[cluster.id] = nil
            } catch {
                guard troubles.updateValue("\(error)", forKey: cluster.id) != "\(error)" else { continue }
                logger.warning(
                    "a member of a global cluster is not what it is to be",
                    metadata: ["cluster": "\(cluster.id)", "error": "\(error)"])
            }
        }
    }

    private func step(_ cluster: ClusterRecord, _ found: ObservedCluster?) async throws {
        guard let global = keeper.state.globalCluster(of: cluster), global.member(in: account.region) != nil else {
            return try await detach(cluster)
        }
        let part = await part(of: cluster, in: global)
        if cluster.status == .creating {
            // The first cluster of a global one is made like any other.
            return part.isPrimary ? () : try await create(cluster, part)
        }
        let isNews = try await tell(part, to: cluster)
        let writer = found?.writer
        // Where it was in what is thrown away means nothing.
        let counts = !part.isPrimary && !isNews && found?.isFilled == true
        // One that has lost its stream has a lag that grows for ever.
        let lag = writer?.lagMilliseconds.flatMap { $0 < Self.catchUpSecondsMax * 1000 ? $0 : nil }
        let progress = RegionMessage.Progress(position: writer?.replayed, lagMilliseconds: lag)
        await link.note(counts ? progress : nil, of: global.id)
        guard global.primary == account.region else { return }
        if global.isHandingOver {
            try await handOver(global, after: writer?.replayed)
        } else if global.transition != nil, let writer, writer.isAvailable, writer.replayed == nil {
            try await change(global) { $0.transition = nil }
        } else {
            let connected = await link.connected(to: global)
            for member in global.members where member.isConnected && !connected.contains(member.region) {
                try await change(global) { global in
                    for index in global.members.indices where global.members[index].region == member.region {
                        global.members[index].isConnected = false
                    }
                }
            }
        }
    }

    private func part(of cluster: ClusterRecord, in global: GlobalClusterRecord) async -> GlobalPart {
        let others = global.members.filter { $0.region != account.region }
        let isPrimary = global.primary == account.region
        var part = GlobalPart(
            isPrimary: isPrimary && !global.isHandingOver, source: isPrimary ? nil : await link.source(of: global),
            followers: others.compactMap(\.address).sorted(), lossTerm: global.lossTerm)
        part.otherMembers = others.count
        return part
    }

    /// - Returns: whether that was news
    @discardableResult
    private func tell(_ part: GlobalPart, to cluster: ClusterRecord) async throws -> Bool {
        // A primary cluster's region may be away; what was heard of it before is as good.
        if !part.isPrimary, part.source == nil, let last = told[cluster.planeID], !last.isPrimary { return false }
        guard told[cluster.planeID] != part else { return false }
        try await plane.setGlobalPart(part, of: cluster.planeID)
        crash.pass("global-part-told")
        told[cluster.planeID] = part
        return true
    }

    // MARK: - Steps

    private func create(_ cluster: ClusterRecord, _ part: GlobalPart) async throws {
        guard let source = part.source else {
            throw ControlError("the primary cluster's region has not said where it is", remedy: "it is asked again")
        }
        let host = try await plane.ensureCluster(
            ClusterWish(
                id: cluster.planeID, engine: cluster.engine, port: cluster.port, masterUsername: source.superuser,
                password: source.password, backupDays: cluster.backupRetentionDays,
                allowed: keeper.state.allowedClients(of: cluster.securityGroups, at: cluster.port),
                masterKey: cluster.masterKey, origin: nil))
        try await tell(part, to: cluster)
        let account = account
        try await keeper.update { state in
            guard var record = state.clusters[cluster.id], record.status == .creating else { return }
            record.status = .available
            record.host = host
            record.masterUsername = source.superuser
            record.password = nil
            record.appliedBackupDays = cluster.backupRetentionDays
            state.clusters[record.id] = record
            state.note(.clusterCreated, cluster: record, account: account, now: .now)
        }
    }

    /// It has been removed from its global cluster, and goes on by itself.
    private func detach(_ cluster: ClusterRecord) async throws {
        let lossTerm = keeper.state.globalCluster(of: cluster)?.lossTerm ?? 0
        try await tell(GlobalPart(isPrimary: true, lossTerm: lossTerm), to: cluster)
        told[cluster.planeID] = nil
        try await keeper.update { $0.clusters[cluster.id]?.globalCluster = nil }
    }

    /// - Parameter end: of the primary cluster's log, once it takes no writes any more
    private func handOver(_ global: GlobalClusterRecord, after end: UInt64?) async throws {
        guard let transition = global.transition else { return }
        if let end, let position = await link.position(of: global, in: transition.to), position >= end {
            try await change(global) { $0.handOver() }
            return logger.notice(
                "another region has the primary cluster now",
                metadata: ["global": "\(global.name)", "region": "\(transition.to)"])
        }
        guard Timestamp.now.seconds - transition.began.seconds > Self.catchUpSecondsMax else { return }
        logger.warning(
            "a switchover is called off: its target does not catch up", metadata: ["global": "\(global.name)"])
        try await change(global) { $0.transition = nil }
    }

    /// Changes a document that this region decides about, unless it has changed since.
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
