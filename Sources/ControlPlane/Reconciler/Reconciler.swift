// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines
internal import Foundation
package import Logging
internal import NetworkModel

/// Drives the data plane to the desired state.
///
/// A pass observes the data plane, takes the next step for every unsettled resource, and records the result. Every step
/// is idempotent and is recorded only after it succeeds, so the control plane can crash anywhere and resume: at worst
/// it repeats one step. No step waits for an engine; the next pass checks again. Work that waits for backups runs
/// concurrently with the passes.
package actor Reconciler {
    private static let busyInterval: Duration = .milliseconds(50)
    /// The polling interval when there is nothing to do.
    static let idleInterval: Duration = .seconds(1)
    /// A failed step backs off for 100 ms, doubling with each failure up to this limit.
    private static let restMax: Duration = .seconds(5)

    let keeper: StateKeeper
    let plane: any DataPlane
    let offers: [EngineOffer]
    let secrets: SecretBox
    let account: Account
    let callers: Callers
    let crash: CrashPoint
    let logger: Logger
    var failingSince: [String: Timestamp] = [:]
    /// Steps whose last attempt failed, with the length and end of their backoff and the error.
    private var resting: [String: (time: Duration, end: ContinuousClock.Instant, error: String)] = [:]
    var catalogsFailed: Set<String> = []
    /// Clusters that are being created from a backup.
    var restoring: Set<String> = []
    /// The ids of backtracks and upgrades whose data plane call is in flight.
    var exchanging: Set<String> = []
    /// Proxy endpoints whose network address has been recorded. The address changes only when the region restarts,
    /// which restarts this process too.
    var addressed: Set<String> = []
    /// The token logins that this process last sent to the data plane, by the cluster's data plane name.
    var toldLogins: [String: TokenLogins?] = [:]
    /// The clusters that an event has reported as left down. That changes only when the region restarts.
    var toldLeftDown: Set<String> = []
    /// When each reader being deleted was last checked for running statements, and when it may last have had any, by
    /// name.
    var drains: [String: (checked: ContinuousClock.Instant, busy: ContinuousClock.Instant?)] = [:]

    package init(
        keeper: StateKeeper, plane: any DataPlane, offers: [EngineOffer], secrets: SecretBox, account: Account,
        callers: Callers, crash: CrashPoint, logger: Logger
    ) {
        self.keeper = keeper
        self.plane = plane
        self.offers = offers
        self.secrets = secrets
        self.account = account
        self.callers = callers
        self.crash = crash
        self.logger = logger
    }

    /// Runs until the task is cancelled.
    ///
    /// A pass involves every process of the region, and an engine can take minutes to start. So while the state does not
    /// change, passes slow down to the idle rate.
    package func run() async {
        async let backups: Void = watchBackups()
        var (seen, changed) = (keeper.version, ContinuousClock.now)
        while !Task.isCancelled {
            if keeper.version != seen { (seen, changed) = (keeper.version, .now) }
            do { try await pass() } catch {
                logger.warning("a reconciliation pass failed", metadata: ["error": "\(error)"])
                try? await Task.sleep(for: Self.idleInterval)
                continue
            }
            if isBusy || keeper.version != seen {
                try? await Task.sleep(for: Self.busyInterval)
                await keeper.awaitChange(since: seen, for: min(changed.duration(to: .now) / 8, Self.idleInterval))
            } else {
                await keeper.awaitChange(since: seen, for: Self.idleInterval)
            }
        }
        await backups
    }

    /// Whether something is under way.
    private var isBusy: Bool {
        let state = keeper.state
        if state.endpoints.values.contains(where: { !$0.status.isSettled }) { return true }
        if state.proxies.values.contains(where: { !$0.isSettled }) { return true }
        if state.proxyEndpoints.values.contains(where: { !$0.status.isSettled }) { return true }
        // These clusters can only wait, possibly for hours. The state changes when the backup is ready.
        let idle = Set(state.clusters.values.filter { waitsForBackup($0, in: state) }.map(\.id))
        return state.clusters.values.contains { !$0.status.isSettled && !idle.contains($0.id) }
            || state.instances.values.contains {
                !$0.status.isSettled && $0.status != .incompatibleParameters && !idle.contains($0.cluster)
            }
    }

    private func waitsForBackup(_ cluster: ClusterRecord, in state: DesiredState) -> Bool {
        switch cluster.status {
        case .creating: cluster.origin != nil || state.isSecondary(cluster, in: account.region)
        case .backtracking: state.backtrack(of: cluster).map { $0.from == nil } ?? false
        case .deleting:
            state.members(of: cluster.id).isEmpty
                && (restoring.contains(cluster.id) || state.isInUse(cluster) || cluster.lacksLastBackup)
        default: false
        }
    }

    private func pass() async throws {
        let observed = try await plane.observe()
        try await forgetReplaced(observed)
        try await adopt(observed)
        for found in observed.clusters { await attempt("observed cluster", found.id) { try await self.follow(found) } }
        let now = Timestamp.now.forExpiry
        // Each step loads its own records, because the API may change them while an earlier step waits.
        for id in keeper.state.clusters.keys.sorted() {
            let cluster = keeper.state.clusters[id]?.status == .creating ? id : nil
            await attempt("cluster", id, creatingIn: cluster) { try await self.step(cluster: id, observed) }
        }
        // Oldest first: the first instance of a cluster to reach the data plane becomes the writer.
        for id in keeper.state.instances.values.sorted(by: { $0.isOlder(than: $1) }).map(\.id) {
            let cluster = keeper.state.instances[id].flatMap { $0.status == .creating ? $0.cluster : nil }
            await attempt("instance", id, creatingIn: cluster) { try await self.step(instance: id, observed) }
        }
        for id in keeper.state.endpoints.keys.sorted() {
            let cluster = keeper.state.endpoints[id].flatMap { $0.status == .creating ? $0.cluster : nil }
            await attempt("endpoint", id, creatingIn: cluster) { try await self.step(endpoint: id, observed) }
        }
        for id in keeper.state.proxies.keys.sorted() {
            await attempt("proxy", id) { try await self.step(proxy: id, observed) }
        }
        if keeper.state.events.values.contains(where: { $0.date.seconds < now.seconds - DesiredState.eventSeconds }) {
            try await keeper.update { $0.dropOldEvents(now: now) }
        }
        if !keeper.state.expiredSecrets(now: now).isEmpty { try await keeper.update { $0.forgetSecrets(now: now) } }
    }

    /// Runs a step, unless it is backing off after a failure.
    ///
    /// - Parameter cluster: that of a resource which is being created. It gets an event if the data plane keeps refusing
    ///   what the API has accepted, such as a port that another program has.
    func attempt(_ kind: String, _ id: String, creatingIn cluster: String? = nil, _ body: () async throws -> Void) async
    {
        let step = "\(kind) \(id)"
        if let rest = resting[step], ContinuousClock.now < rest.end { return }
        do {
            try await body()
            resting[step] = nil
        } catch {
            let last = resting[step]
            let time = min(Self.restMax, (last?.time ?? Self.busyInterval) * 2)
            resting[step] = (time: time, end: ContinuousClock.now + time, error: "\(error)")
            if last?.time == Self.restMax, last?.error == "\(error)",
                let cluster = cluster.flatMap({ keeper.state.clusters[$0] })
            {
                try? await noteTrouble(.creationFailed(of: step, "\(error)"), of: cluster)
            }
            // Log a repeated error only once: an object store may be down for days.
            guard last?.error != "\(error)" else { return }
            logger.warning(
                "a reconciliation step failed; retrying",
                metadata: ["kind": "\(kind)", "id": "\(id)", "error": "\(error)"])
        }
    }
}
