// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines

/// Major version upgrades. The data plane call waits for the engines to stop, so it runs concurrently with the passes.
extension Reconciler {
    /// Advances an upgrading cluster by one step.
    func upgrade(_ cluster: ClusterRecord, _ found: ObservedCluster?) async throws {
        guard let upgrade = cluster.upgrade else { return try await settle(cluster, .available) }
        guard let found, found.upgradeID == upgrade.id else { return upgradeAside(cluster, upgrade) }
        guard found.isInService else { return }
        try await end(upgrade, of: cluster, failure: found.upgradeFailure)
    }

    private func upgradeAside(_ cluster: ClusterRecord, _ upgrade: ClusterRecord.Upgrade) {
        // An earlier task may just have ended the upgrade as refused.
        guard keeper.state.clusters[cluster.id]?.upgrade == upgrade, exchanging.insert(upgrade.id).inserted else {
            return
        }
        Task {
            await attempt("upgrade of cluster", cluster.id) {
                do {
                    try await self.plane.upgrade(cluster.planeID, to: upgrade.majorVersion, id: upgrade.id)
                    self.crash.pass("upgrade-asked")
                } catch let refusal as PlaneRefusal {
                    try await self.end(upgrade, of: cluster, failure: refusal.description)
                }
            }
            exchanging.remove(upgrade.id)
        }
    }

    private func end(_ upgrade: ClusterRecord.Upgrade, of cluster: ClusterRecord, failure: String?) async throws {
        try await keeper.update { state in
            guard var record = state.clusters[cluster.id], record.upgrade == upgrade else { return }
            record.upgrade = nil
            if record.status == .upgrading { record.status = .available }
            if failure == nil { state.complete(upgrade, of: &record) }
            state.clusters[record.id] = record
            let event = failure.map(EventKind.upgradeFailed) ?? .upgraded
            state.note(event, cluster: record, account: account)
        }
    }
}

extension DesiredState {
    /// The engines have started with their former settings, so they restart if the new groups have others.
    fileprivate mutating func complete(_ upgrade: ClusterRecord.Upgrade, of cluster: inout ClusterRecord) {
        setEngineVersion(upgrade.engineVersion, of: &cluster)
        let isClusterGroupNew = cluster.parameterGroup != upgrade.clusterGroup
        cluster.parameterGroup = upgrade.clusterGroup
        for var member in members(of: cluster.id) {
            if member.status == .available, isClusterGroupNew || member.parameterGroup != upgrade.instanceGroup {
                member.status = .rebooting
                member.generation += 1
            }
            member.parameterGroup = upgrade.instanceGroup
            instances[member.id] = member
        }
    }

    /// Records a new major version. Default parameter groups are replaced by that version's, and custom ones stay.
    mutating func setEngineVersion(_ version: String, of cluster: inout ClusterRecord) {
        cluster.engineVersion = version
        // Only a global cluster's sole member can change its version. Later members must match it.
        if var global = globalCluster(of: cluster) {
            global.engineVersion = version
            global.revision += 1
            globalClusters[global.id] = global
        }
        let standard = cluster.offer.defaultGroup
        func follow(_ group: inout String) { if EngineOffer.isDefaultGroup(group) { group = standard } }
        follow(&cluster.parameterGroup)
        for var member in members(of: cluster.id) {
            follow(&member.parameterGroup)
            if var applied = member.applied {
                follow(&applied.clusterGroup)
                follow(&applied.instanceGroup)
                member.applied = applied
            }
            instances[member.id] = member
        }
    }
}
