// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import NetworkModel

/// Clusters that the data plane has, and that the API does not know or mistakes for others.
extension Reconciler {
    /// Ends the deletions of clusters whose name a newer one has taken, as when the state is an older copy.
    func forgetReplaced(_ observed: Observation) async throws {
        for cluster in keeper.state.clusters.values where cluster.status == .deleting {
            let current = observed[cluster.planeID]?.incarnation
            if let current, let meant = cluster.incarnation, current != meant { try await forget(cluster) }
        }
    }

    /// Creates records for clusters that were created outside the API, by `borealis up`.
    func adopt(_ observed: Observation) async throws {
        let known = Set(keeper.state.clusters.values.map(\.planeID))
        for found in observed.clusters where !known.contains(found.id) {
            guard let offer = offers.offer(found.engine, found.majorVersion) else { continue }
            let records = Self.records(of: found, offer, account)
            try await keeper.update { state in
                // Renamed resources may have these names in the API.
                guard state.clusters[records.0.id] == nil, records.1.allSatisfy({ state.instances[$0.id] == nil })
                else { return }
                var cluster = records.0
                cluster.securityGroups = [state.securityGroup(adopting: found)]
                state.clusters[cluster.id] = cluster
                for instance in records.1 { state.instances[instance.id] = instance }
            }
        }
    }

    private static func records(
        of found: ObservedCluster, _ offer: EngineOffer, _ account: Account
    ) -> (ClusterRecord, [InstanceRecord]) {
        var cluster = ClusterRecord(id: found.id, planeID: found.id, offer: offer, port: found.port)
        cluster.host = found.endpoint(.writer)?.host ?? found.host
        cluster.readerHost = found.endpoint(.reader)?.host
        cluster.writer = found.writerID
        cluster.failover = found.failover.map { .init(number: $0.number, isComplete: $0.isComplete) }
        cluster.masterUsername = found.masterUsername
        cluster.status = .available
        cluster.isDatabaseMade = true
        return (cluster, found.instanceIDs.map { InstanceRecord(adopting: $0, found, cluster, offer, account) })
    }
}

extension DesiredState {
    /// Returns a group that keeps a cluster's clients as they are, and creates it if needed. A cluster that was open to
    /// all gets the default group.
    fileprivate mutating func securityGroup(adopting found: ObservedCluster) -> String {
        typealias Group = SecurityGroupRecord
        guard let allowed = found.allowed else { return Group.defaultID }
        let prefix = "adopted-"
        let known = allSecurityGroups.filter { $0.id == Group.defaultID || $0.name == prefix + $0.id }
        if let same = known.first(where: { allowedClients(of: [$0.id], at: found.port) == allowed }) { return same.id }
        let inbound = allowed.map {
            Group.Traffic(
                isEgress: false, ipProtocol: "tcp", fromPort: found.port, toPort: found.port, peer: .addresses($0))
        }
        let id = EC2Resource.group.newID()
        securityGroups[id] = Group(
            id: id, vpc: VPCRecord.defaultID, name: prefix + id,
            description: "for clusters that the API has adopted",
            rules: (inbound + [.all(isEgress: true)]).map { .make($0) }, tags: [])
        return id
    }
}

extension InstanceRecord {
    /// An instance that was created outside the API. Its engine keeps its original settings.
    init(
        adopting id: String, _ found: ObservedCluster, _ cluster: ClusterRecord, _ offer: EngineOffer,
        _ account: Account
    ) {
        self.init(
            id: id, planeID: id, cluster: cluster.id, instanceClass: "db.t4g.medium", offer: offer, account: account)
        generation = 0
        if let running = found.instance(id) {
            if let name = running.instanceClass, InstanceClass.named(name) != nil { instanceClass = name }
            zone = account.zone(running.zone) ?? zone
            promotionTier = running.promotionTier
            host = running.host.isEmpty ? nil : running.host
            port = running.port
        }
        status = found.serves(id) ? .available : .creating
        applied = Applied(
            settings: [:], clusterGroup: cluster.parameterGroup, instanceGroup: parameterGroup, generation: 0)
    }
}
