// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation

/// Backtracks. The data plane call can be slow, so it runs concurrently with the reconciler's passes.
extension Reconciler {
    /// Advances a backtracking cluster by one step.
    func goBack(_ cluster: ClusterRecord, _ found: ObservedCluster?) async throws {
        guard let backtrack = keeper.state.backtrack(of: cluster) else {
            return try await settle(cluster, .available)
        }
        guard backtrack.from != nil else { return goBackAside(cluster, backtrack) }
        guard found?.isInService == true else { return }
        // Look again, because the pass may have observed the cluster before it was rewound.
        guard try await plane.observe()[cluster.planeID]?.isInService == true else { return }
        try await end(backtrack, of: cluster, refusal: nil)
    }

    private func goBackAside(_ cluster: ClusterRecord, _ backtrack: BacktrackRecord) {
        guard exchanging.insert(backtrack.id).inserted else { return }
        Task {
            await attempt("backtrack of cluster", cluster.id) {
                do {
                    try await self.plane.backtrack(cluster.planeID, to: backtrack.moment, id: backtrack.id)
                    self.crash.pass("backtracked")
                    try await self.keeper.update { $0.backtracks[backtrack.id]?.from = .now }
                } catch let refusal as PlaneRefusal {
                    try await self.end(backtrack, of: cluster, refusal: refusal)
                    throw refusal
                }
            }
            exchanging.remove(backtrack.id)
        }
    }

    private func end(
        _ backtrack: BacktrackRecord, of cluster: ClusterRecord, refusal: PlaneRefusal?
    ) async throws {
        try await keeper.update { state in
            state.backtracks[backtrack.id]?.status = refusal == nil ? .completed : .failed
            if let refusal { state.note(.backtrackFailed("\(refusal)"), cluster: cluster, account: account) }
            if state.clusters[cluster.id]?.status == .backtracking { state.clusters[cluster.id]?.status = .available }
        }
    }
}

extension DesiredState {
    /// Records the earliest backtrack time. Emits an event when the window falls short of its target or recovers.
    mutating func noteBacktrackWindow(of id: String, from earliest: Date?, _ account: Account) {
        guard var record = clusters[id], record.backtrackWindow != nil, let earliest else { return }
        record.backtrackFrom = earliest
        let isShort = record.isBacktrackShort()
        if isShort != (record.isBacktrackShortened == true),
            let writer = members(of: id).first(where: { isWriter($0, of: record) })
        {
            record.isBacktrackShortened = isShort ? true : nil
            note(isShort ? .backtrackShort : .backtrackRestored, instance: writer, account: account)
        }
        clusters[id] = record
    }
}
