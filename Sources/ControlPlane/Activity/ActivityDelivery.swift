// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Crypto
internal import Engines
internal import Foundation
internal import Keyring
internal import Logging

/// Moves client activity from each cluster's instances into its stream, sealed under the stream's key.
///
/// An instance keeps a batch until its delivery is acknowledged, so a crash in between may duplicate a batch but cannot
/// lose it. While the key is unusable, batches stay on the instances.
actor ActivityDelivery {
    private static let interval: Duration = .seconds(1)
    /// The polling interval while no cluster has a stream.
    private static let idleInterval: Duration = .seconds(60)

    private let keeper: StateKeeper
    private let plane: any DataPlane
    private let store: StreamStore
    private let account: Account
    private let logger: Logger
    /// Keyed by instance, so that one that is busy or unreachable delays no other.
    private var receivers = Receivers()

    init(keeper: StateKeeper, plane: any DataPlane, store: StreamStore, account: Account, logger: Logger) {
        self.keeper = keeper
        self.plane = plane
        self.store = store
        self.account = account
        self.logger = logger
    }

    /// Runs until the task is cancelled.
    func run() async {
        await withDiscardingTaskGroup { group in
            group.addTask { [store] in
                while (try? await Task.sleep(for: .seconds(600))) != nil {
                    try? await Blocking.run { store.expire(now: Timestamp.now.forExpiry.date) }
                }
            }
            var created: [String: Timestamp] = [:]
            while !Task.isCancelled {
                let seen = keeper.version
                let clusters = keeper.state.clusters.values.filter { $0.activity != nil }
                // A stream may have been stopped and started again since the last look.
                let kept = clusters.filter { [nil, $0.activity?.created].contains(created[$0.streamName]) }
                store.keep(Set(kept.map(\.streamName)))
                created = clusters.reduce(into: [:]) { $0[$1.streamName] = $1.activity?.created }
                for cluster in clusters {
                    for instance in sources(of: cluster) where receivers.isFree(instance.resourceID) {
                        receivers.begin(instance.resourceID)
                        group.addTask { await self.serve(instance, of: cluster) }
                    }
                }
                if clusters.isEmpty {
                    await keeper.awaitChange(since: seen, for: Self.idleInterval)
                } else {
                    try? await Task.sleep(for: Self.interval)
                }
            }
        }
    }

    /// A deletion waits for its delivery, even that of an instance whose start with the stream was never recorded.
    private func sources(of cluster: ClusterRecord) -> [InstanceRecord] {
        keeper.state.members(of: cluster.id).filter {
            $0.status == .deleting || $0.activity != nil && $0.status != .stopped
        }
    }

    private func serve(_ instance: InstanceRecord, of cluster: ClusterRecord) async {
        var isTaken = true
        defer { receivers.end(instance.resourceID, isTaken: isTaken) }
        do { try await deliver(instance, of: cluster) } catch {
            // An instance that is being deleted may be stopping, or already gone.
            guard instance.status != .deleting else { return }
            isTaken = false
            logger.info(
                "cannot deliver database activity; will retry",
                metadata: ["instance": "\(instance.id)", "error": "\(error)"])
        }
    }

    private func deliver(_ instance: InstanceRecord, of cluster: ClusterRecord) async throws {
        guard let stream = cluster.activity else { return }
        var done: [String] = []
        while true {
            let batches = try await plane.activity(of: instance.planeID, without: done)
            guard !batches.isEmpty else { return }
            let key = SymmetricKey(size: .bits256).withUnsafeBytes { Data($0) }
            let sealed = try await seal(key, for: stream, of: cluster)
            let records = try batches.map { batch in
                let record = try ActivityRecord(batch.data, of: cluster.engine, under: key, sealed: sealed)
                return (key: instance.resourceID, data: try JSONEncoder().encode(record))
            }
            let store = store
            try await Blocking.run { try store.append(records, to: cluster.streamName) }
            done = batches.map(\.name)
        }
    }

    /// Seals a data key as consumers expect: with KMS, under an encryption context that names the cluster.
    private func seal(_ key: Data, for stream: ActivityStream, of cluster: ClusterRecord) async throws -> Data {
        do {
            let context = ActivityRecord.context(of: cluster.resourceID)
            let answer = try await plane.answer(.seal(key, under: stream.masterKey, context: context))
            guard let data = answer.data else { throw AWSError.internalFailure }
            try await note(nil, of: cluster)
            return data
        } catch let refusal as KeyRefusal {
            try await note("\(refusal)", of: cluster)
            throw refusal
        }
    }

    /// Records why delivery to a stream is blocked or, given nil, that it has resumed.
    private func note(_ obstacle: String?, of cluster: ClusterRecord) async throws {
        guard keeper.state.clusters[cluster.id]?.activity?.obstacle != obstacle else { return }
        try await keeper.update { state in
            // The delivery from another instance may have been faster.
            guard let stream = state.clusters[cluster.id]?.activity, stream.obstacle != obstacle else { return }
            state.clusters[cluster.id]?.activity?.obstacle = obstacle
            state.note(obstacle.map { .activityWaits($0) } ?? .activityStarted, cluster: cluster, account: account)
        }
    }
}
