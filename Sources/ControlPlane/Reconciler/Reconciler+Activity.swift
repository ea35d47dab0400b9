// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines

/// Starting or stopping an activity stream restarts each engine, by default in its maintenance window.
extension Reconciler {
    /// The longest that a deletion waits for the delivery of the instance's activity, as when the key is unusable.
    private static let deliverySecondsMax: Int64 = 600

    /// Whether an instance that is being deleted must first hand over its records. A stream that ends needs none.
    func awaitsActivity(of instance: InstanceRecord, in cluster: ClusterRecord) -> Bool {
        guard cluster.activity?.isWanted == true, cluster.status != .deleting, let asked = instance.deleted else {
            return false
        }
        return Timestamp.now.seconds - asked.seconds < Self.deliverySecondsMax
    }

    /// Whether a running instance must restart to match its cluster's activity stream, even outside its window.
    func isActivityUrgent(for instance: InstanceRecord, in cluster: ClusterRecord) -> Bool {
        guard instance.activity != cluster.activity(of: instance) else { return false }
        // If the stream has already ended, restart immediately.
        guard let stream = cluster.activity else { return true }
        // An instance from `borealis instance add` would be missing from a stream that counts as started.
        return stream.isUrgent || stream.isWanted && stream.isStarted
    }

    /// Marks a cluster's stream as started or stopped once all instances have switched.
    func followActivity(of cluster: ClusterRecord, _ members: [InstanceRecord]) async throws {
        guard let stream = cluster.activity else { return }
        let tells = members.map { $0.status == .available && $0.activity != nil }
        let isSilent = members.allSatisfy { $0.activity == nil || $0.status == .stopped }
        if stream.isWanted, !stream.isStarted, !members.isEmpty, tells.allSatisfy({ $0 }) {
            crash.pass("activity-started")
            try await keeper.update { state in
                // A concurrent API request takes precedence.
                guard state.clusters[cluster.id]?.activity == stream else { return }
                state.clusters[cluster.id]?.activity?.isStarted = true
                state.note(.activityStarted, cluster: cluster, account: account)
            }
        } else if !stream.isWanted, isSilent {
            crash.pass("activity-stopped")
            try await keeper.update { state in
                guard state.clusters[cluster.id]?.activity == stream else { return }
                state.clusters[cluster.id]?.activity = nil
                state.note(.activityStopped, cluster: cluster, account: account)
            }
        }
    }
}
