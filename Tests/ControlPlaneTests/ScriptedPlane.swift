// SPDX-License-Identifier: Apache-2.0

import ControlPlane
import Engines
import Foundation
import Keyring
import NetworkModel

/// A fake data plane that applies requests immediately and lets tests trigger rare conditions.
actor ScriptedPlane: DataPlane {
    private struct Refusal: Error {}

    private var clusters: [String: ClusterSpec] = [:]
    /// How many clusters of each name have been removed.
    private var removals: [String: Int] = [:]
    private var instances: [InstanceSpec] = []
    private var instanceRemovals: [String: Int] = [:]
    private var failovers: [String: ObservedCluster.Failover] = [:]
    private var isQuorumLost = false
    private var refusesLooks = false
    private var refusesFailovers = false
    /// The number of refused failovers.
    private(set) var refusals = 0
    private var obstacle: String?
    private var leftDown: [String] = []
    private var isLocked = false
    private var sessions: [ActiveSession] = []
    private var acceptsStatements = false
    private(set) var statements: [String] = []
    /// The rows for the next queries about running statements; nil for an error.
    private(set) var answers: [[[String]]?] = []
    /// The instances whose removal has waited for their activity, which is never delivered.
    private(set) var awaitedActivity: Set<String> = []
    /// The custom endpoints it was given, by name.
    private(set) var endpoints: [String: EndpointSpec] = [:]
    /// Proxies' endpoints that have an address for other machines.
    private(set) var networkOwners: Set<String> = []
    /// The latest configuration given to a proxy.
    private(set) var proxyConfiguration: Data?
    private(set) var proxyStops = 0
    private var proxiesListen = true
    /// The master passwords it was given, by cluster.
    private(set) var passwords: [String: String] = [:]
    /// The source of each cluster's data, by cluster name.
    private(set) var origins: [String: ClusterOrigin] = [:]
    private(set) var apiNames: [String: String] = [:]
    private(set) var instanceAPINames: [String: String] = [:]
    /// The target of each request for a failover.
    private(set) var failoverTargets: [String?] = []
    /// At each failover: the promotion tiers of the instances that were not to be avoided.
    private(set) var eligibleTiers: [[String: Int]] = []
    private(set) var backupDays: [String: Int] = [:]
    /// The allowed clients of each restricted cluster, and the number of updates since creation.
    private(set) var allowed: [String: [AddressRange]] = [:]
    private(set) var allowedChanges = 0
    /// Each cluster's token logins, and the number of updates.
    private(set) var logins: [String: TokenLogins] = [:]
    private(set) var loginChanges = 0
    /// The idle time after which each cluster pauses.
    private(set) var pauseSeconds: [String: Int] = [:]
    private(set) var isPaused = false
    /// The settings that each instance's latest change replaced, unless it replaced all.
    private(set) var replacedSettings: [String: Set<String>] = [:]
    private(set) var configuredSettings: [String: [String: String]] = [:]
    /// Each cluster's requested backtrack window, and the earliest time it can backtrack to.
    private(set) var backtrackWindows: [String: Int] = [:]
    private var backtrackFrom: [String: Date] = [:]
    /// The requested backtrack times, by backtrack id.
    private(set) var backtracks: [String: Date] = [:]
    private var refusesBacktracks = false
    /// The volumes of the clusters that no longer have their first one.
    private var volumes: [String: String] = [:]
    enum UpgradeOutcome: String { case done, refused, undone }
    private var upgradeOutcome = UpgradeOutcome.done
    /// The latest upgrade of each cluster.
    private var upgrades: [String: (id: String, majorVersion: Int)] = [:]
    private var refusesGlobalParts = false
    /// Each cluster's role in its global cluster.
    private(set) var globalParts: [String: GlobalPart] = [:]
    /// The volumes whose backups it was told to remove.
    private(set) var volumesWithoutBackups: [String] = []
    /// The master keys it was given, by cluster or snapshot.
    private(set) var masterKeys: [String: String] = [:]
    /// Clusters that have had an instance.
    private var filled: Set<String> = []
    private var windows: [String: RestoreWindow] = [:]
    private var snapshots: [String: ObservedBackups.Snapshot] = [:]
    /// The number of calls to `observe`.
    private(set) var looks = 0
    private var isStoreSlow = false
    private var isStoreBroken = false

    enum Call { case ensureCluster, ensureInstance, configureInstance, ensureEndpoint, setGlobalPart }
    private var interruptions: [Call: @Sendable () async throws -> Void] = [:]

    /// Runs `body` within a call, like an API request that arrives while a reconciler waits for the region.
    /// - Parameter others: how many such calls pass first
    func during(_ call: Call, after others: Int = 0, _ body: @escaping @Sendable () async throws -> Void) {
        interruptions[call] = { others == 0 ? try await body() : await self.during(call, after: others - 1, body) }
    }

    private func interrupt(_ call: Call) async throws { try await interruptions.removeValue(forKey: call)?() }

    /// Makes restores and backup removals fail.
    func breakStore(_ isBroken: Bool) { isStoreBroken = isBroken }

    /// Stalls uploads to the object store, or completes all pending ones.
    func slowStore(_ isSlow: Bool) {
        isStoreSlow = isSlow
        for name in snapshots.keys { snapshots[name]?.isAvailable = !isSlow }
    }

    func backUp(_ cluster: String, from earliest: Date, to latest: Date) {
        windows[cluster] = RestoreWindow(volume: volume(of: cluster), earliest: earliest, latest: latest)
    }

    private func volume(of cluster: String) -> String { volumes[cluster] ?? "vol-\(cluster)" }

    /// Gives a cluster another volume, which has no backup yet.
    func replaceVolume(of cluster: String) {
        volumes[cluster] = volume(of: cluster) + "+"
        windows[cluster] = nil
    }

    /// Like a backtrack from the command line, whose new volume is not filled yet.
    func beginExchange(of cluster: String) {
        replaceVolume(of: cluster)
        filled.remove(cluster)
    }

    /// Like `borealis instance add`.
    func addReader(_ id: String, to cluster: String) {
        guard var spec = instances.first(where: { $0.cluster == cluster }) else { return }
        spec.id = id
        spec.generation = 0
        spec.settings = nil
        instances.append(spec)
    }

    func refuseLooks() { refusesLooks = true }
    func refuseFailovers() { refusesFailovers = true }
    func endUpgrades(_ outcome: UpgradeOutcome) { upgradeOutcome = outcome }
    func refuseBacktracks() { refusesBacktracks = true }
    func refuseGlobalParts() { refusesGlobalParts = true }
    func keepHistory(of cluster: String, from earliest: Date) { backtrackFrom[cluster] = earliest }

    /// Makes engines refuse connections for the given reason; nil restores them.
    func obstruct(_ reason: String?) { obstacle = reason }

    /// Pauses all clusters, as if they were idle.
    func pause() { isPaused = true }

    /// Like `borealis up --no-demo`.
    func leaveDown(_ cluster: String) { leftDown.append(cluster) }

    /// Makes all instances wait for their master key.
    func lock(_ isLocked: Bool) { self.isLocked = isLocked }

    /// Simulates an unplanned failover that has ended.
    func endFailover(from old: String, to new: String, in cluster: String) {
        failovers[cluster] = ObservedCluster.Failover(
            number: 1, from: old, to: new, isComplete: true)
    }

    /// Like a restore of older metadata.
    func forgetFailovers() { failovers = [:] }

    func observe() async throws -> Observation {
        looks += 1
        if refusesLooks { throw Refusal() }
        var observation = Observation(clusters: observedClusters.filter { !leftDown.contains($0.id) })
        observation.clustersLeftDown = leftDown
        return observation
    }

    private var observedClusters: [ObservedCluster] {
        clusters.values.map { cluster in
            let members = instances.filter { $0.cluster == cluster.id }
            var seen = members.map { spec in
                let serves = spec.isRunning && obstacle == nil && !isPaused
                var instance = ObservedCluster.Instance(
                    id: spec.id, generation: spec.generation, isAvailable: serves,
                    url: "postgresql://app:\(passwords[cluster.id] ?? "")@127.0.0.1:1/postgres", reason: obstacle)
                instance.role = spec.id == members.first?.id ? .writer : .reader
                instance.phase = !spec.isRunning ? .stopped : isPaused ? .paused : .running
                instance.promotionTier = spec.promotionTier
                instance.host = "127.0.0.4"
                instance.incarnation = "\(instanceRemovals[spec.id] ?? 0)"
                return instance
            }
            let writer = seen.isEmpty ? nil : seen.removeFirst()
            var found = ObservedCluster(
                id: cluster.id, engine: cluster.engine, host: "127.0.0.1", port: cluster.port,
                masterUsername: cluster.masterUsername, instanceIDs: members.map(\.id), writer: writer)
            found.readers = seen
            found.failover = failovers[cluster.id]
            found.globalCluster = globalParts[cluster.id]?.globalCluster
            found.apiName = apiNames[cluster.id]
            found.instanceAPINames = instanceAPINames
            found.hasTokenLogins = logins[cluster.id] != nil
            found.backupDays = backupDays[cluster.id]
            found.volume = volume(of: cluster.id)
            found.incarnation = "\(removals[cluster.id] ?? 0)"
            if let upgrade = upgrades[cluster.id] {
                found.upgradeID = upgrade.id
                found.upgradeFailure = upgradeOutcome == .undone ? "undone" : nil
                found.majorVersion = upgradeOutcome == .undone ? cluster.majorVersion : upgrade.majorVersion
            }
            found.allowed = allowed[cluster.id]
            found.isFilled = filled.contains(cluster.id)
            found.hasFormerData = !found.isFilled && volumes[cluster.id] != nil
            found.isLocked = isLocked
            found.endpoints = endpoints.values.filter { $0.cluster == cluster.id }.map {
                ObservedCluster.Endpoint(
                    role: .custom($0.id), host: "127.0.0.2", isListening: members.contains(where: \.isRunning))
            }
            return found
        }
    }

    func metrics() async throws -> String { "" }
    func measure() async throws -> [MetricReading] { [] }
    func answer(_ order: KeyCommand) async throws -> KeyAnswer { throw Refusal() }

    func ensureCluster(_ spec: ClusterSpec) async throws -> String {
        try await interrupt(.ensureCluster)
        while spec.origin != nil && isStoreSlow { try await Task.sleep(for: .milliseconds(5)) }
        if spec.origin != nil && isStoreBroken { throw Refusal() }
        clusters[spec.id] = spec
        passwords[spec.id] = spec.password
        origins[spec.id] = spec.origin
        masterKeys[spec.id] = spec.masterKey
        backupDays[spec.id] = spec.backupDays
        allowed[spec.id] = spec.allowed
        return "127.0.0.1"
    }

    func retainBackups(of cluster: String) async throws -> RestoreWindow? {
        guard !isStoreSlow else { throw Refusal() }
        windows[cluster]?.latest = .now
        return windows[cluster]
    }

    func removeCluster(_ id: String, keepsBackups: Bool) async throws {
        clusters[id] = nil
        removals[id, default: 0] += 1
        windows[id] = nil
        globalParts[id] = nil
    }

    func removeBackups(of volume: String) async throws {
        guard !isStoreBroken else { throw Refusal() }
        volumesWithoutBackups.append(volume)
    }

    func setAPIName(_ name: String?, of cluster: String) async throws { apiNames[cluster] = name }
    func setAPIName(_ name: String?, ofInstance id: String) async throws { instanceAPINames[id] = name }
    func setBackupDays(_ days: Int, of cluster: String) async throws { backupDays[cluster] = days }

    func setAllowed(_ allowed: [AddressRange]?, of cluster: String) async throws {
        self.allowed[cluster] = allowed
        allowedChanges += 1
    }
    func setLogins(_ logins: TokenLogins?, of cluster: String) async throws {
        self.logins[cluster] = logins
        loginChanges += 1
    }
    func setPause(after seconds: Int, of cluster: String) async throws { pauseSeconds[cluster] = seconds }

    func setBacktrack(window seconds: Int, of cluster: String) async throws { backtrackWindows[cluster] = seconds }

    func backtrack(_ cluster: String, to moment: Date, id: String) async throws {
        guard !refusesBacktracks else { throw PlaneRefusal("it is not kept") }
        if backtracks.updateValue(moment, forKey: id) == nil { replaceVolume(of: cluster) }
    }

    func upgrade(_ cluster: String, to majorVersion: Int, id: String) async throws {
        guard upgradeOutcome != .refused else { throw PlaneRefusal("refused") }
        upgrades[cluster] = (id, majorVersion)
    }

    func setGlobalPart(_ part: GlobalPart, of cluster: String) async throws {
        try await interrupt(.setGlobalPart)
        guard !refusesGlobalParts else { throw Refusal() }
        globalParts[cluster] = part
    }

    func globalSource(of cluster: String) async throws -> GlobalSource { throw Refusal() }
    func volume(of cluster: String) async throws -> AsyncThrowingStream<[UInt8], any Error> { throw Refusal() }

    func backups() async throws -> ObservedBackups {
        var found = ObservedBackups(windows: windows, snapshots: Array(snapshots.values))
        found.backtrackFrom = backtrackFrom
        return found
    }

    func ensureSnapshot(_ name: String, of cluster: String) async throws {
        guard snapshots[name] == nil, let spec = clusters[cluster] else { return }
        snapshots[name] = ObservedBackups.Snapshot(
            name: name, cluster: cluster, volume: "vol-\(cluster)", engine: spec.engine, port: spec.port,
            masterUsername: spec.masterUsername, isAvailable: !isStoreSlow, time: .now, reason: nil)
    }

    func copySnapshot(_ origin: ClusterOrigin, to name: String, under masterKey: String?) async throws {
        masterKeys[name] = masterKey
        switch origin {
        case .snapshot(let source): snapshots[name] = snapshots[source]
        case .backups(let cluster, let moment):
            try await ensureSnapshot(name, of: cluster)
            if let moment { snapshots[name]?.time = moment }
        case .clone: throw Refusal()
        }
        snapshots[name]?.name = name
    }

    func markSnapshot(_ name: String, isForeign: Bool) { snapshots[name]?.isForeign = isForeign }

    func removeSnapshot(_ name: String) async throws {
        if snapshots[name]?.isForeign == true { throw Refusal() }
        snapshots[name] = nil
    }

    func ensureInstance(_ spec: InstanceSpec) async throws {
        try await interrupt(.ensureInstance)
        filled.insert(spec.cluster)
        if spec.isRunning { isPaused = false }
        if let index = instances.firstIndex(where: { $0.id == spec.id }) {
            let generation = max(instances[index].generation, spec.generation)
            instances[index] = spec
            instances[index].generation = generation
        } else if !spec.mustExist {
            instances.append(spec)
        }
    }

    func activity(of instance: String, without done: [String]) async throws -> [ActivityBatch] { [] }
    func have(_ active: [ActiveSession]) { sessions = active }
    func inspect(_ instance: String, _ question: InstanceQuestion) -> InstanceFacts {
        InstanceFacts(sessions)
    }
    func answerQueries(with answers: [[String]]?...) { self.answers = answers }
    /// Whether other statements succeed, without rows.
    func acceptStatements(_ isAccepting: Bool) { acceptsStatements = isAccepting }
    func query(_ instance: String, _ statements: [String]) async throws -> [[String]] {
        self.statements += statements
        var rows: [[String]]? = acceptsStatements ? [] : nil
        if statements.joined().contains("pg_stat_activity") { rows = answers.isEmpty ? [] : answers.removeFirst() }
        guard let rows else { throw Refusal() }
        return rows
    }
    func retireInstance(_ id: String) async throws {}
    func removeInstance(_ id: String, awaitsActivity: Bool = false) async throws {
        if awaitsActivity {
            awaitedActivity.insert(id)
        } else {
            instances.removeAll { $0.id == id }
            instanceRemovals[id, default: 0] += 1
        }
    }
    func configureInstance(_ id: String, settings: [String: String], replacing names: Set<String>?) async throws {
        replacedSettings[id] = names
        configuredSettings[id] = settings
        try await interrupt(.configureInstance)
    }
    func setPromotionTier(_ tier: Int, of instance: String) async throws {
        if let index = instances.firstIndex(where: { $0.id == instance }) { instances[index].promotionTier = tier }
    }
    func promotionTier(of instance: String) -> Int? { instances.first { $0.id == instance }?.promotionTier }
    func resetPassword(_ password: String, ofInstance id: String) async throws { throw Refusal() }
    func setPassword(_ password: String, of cluster: String) async throws { passwords[cluster] = password }

    func setQuorum(isLost: Bool) { isQuorumLost = isLost }
    func quorumObstacle() async -> String? { isQuorumLost ? "there is no write quorum" : nil }

    func failover(cluster: String, to target: String?, avoiding avoided: Set<String>) async throws {
        failoverTargets.append(target)
        eligibleTiers.append(
            instances.filter { !avoided.contains($0.id) }.reduce(into: [:]) { $0[$1.id] = $1.promotionTier })
        guard refusesFailovers else { return }
        refusals += 1
        throw Refusal()
    }

    func ensureEndpoint(_ spec: EndpointSpec) async throws -> String {
        try await interrupt(.ensureEndpoint)
        endpoints[spec.id] = spec
        return "127.0.0.2"
    }

    func removeEndpoint(_ id: String) async throws { endpoints[id] = nil }
    func proxyHost(_ id: String, port: Int) async throws -> String { "127.0.0.3" }

    func networkHost(ofProxy id: String, port: Int) async throws -> String? {
        networkOwners.insert(id)
        return "10.0.0.7"
    }

    func releaseNetworkHost(ofProxy id: String) async throws { networkOwners.remove(id) }

    func ensureProxy(_ spec: ProxySpec) async throws -> Bool {
        proxyConfiguration = spec.configuration
        return proxiesListen
    }

    func letProxiesListen(_ listen: Bool) { proxiesListen = listen }

    func removeProxy(_ id: String) async throws { proxyStops += 1 }
}
