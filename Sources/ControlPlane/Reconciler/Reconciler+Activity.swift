// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines

/// Engines begin and end to tell what their clients do with a restart, for which each has its maintenance window.
extension Reconciler {
    /// Whether an instance that runs is to be restarted for its cluster's activity stream now.
    func isActivityDue(of instance: InstanceRecord, in cluster: ClusterRecord) -> Bool {
        guard instance.activity != cluster.activity(of: instance) else { return false }
        // Without a stream there is nobody to ask: it has ended.
        return cluster.activity?.isUrgent ?? true || TimeWindow(instance.maintenanceWindow)?.contains(.now) == true
    }

    /// Notes that a cluster's stream has started or ended, once all instances are so.
    func followActivity(of cluster: ClusterRecord, _ members: [InstanceRecord]) async throws {
        guard let stream = cluster.activity else { return }
        let tells = members.map { $0.status == .available && $0.activity != nil }
        let isSilent = members.allSatisfy { $0.activity == nil || $0.status == .stopped }
        let account = account
        if stream.isWanted, !stream.isStarted, !members.isEmpty, tells.allSatisfy({ $0 }) {
            crash.pass("activity-started")
            try await keeper.update { state in
                // A request may have come in between: it decides.
                guard state.clusters[cluster.id]?.activity == stream else { return }
                state.clusters[cluster.id]?.activity?.isStarted = true
                state.note(.activityStarted, cluster: cluster, account: account, now: .now)
            }
        } else if !stream.isWanted, isSilent {
            crash.pass("activity-stopped")
            try await keeper.update { state in
                guard state.clusters[cluster.id]?.activity == stream else { return }
                state.clusters[cluster.id]?.activity = nil
                state.note(.activityStopped, cluster: cluster, account: account, now: .now)
            }
        }
    }
}
