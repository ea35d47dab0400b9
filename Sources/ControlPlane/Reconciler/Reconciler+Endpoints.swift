// SPDX-License-Identifier: Apache-2.0

extension Reconciler {
    /// Advances a custom endpoint by one step.
    func step(endpoint id: String, _ observed: Observation) async throws {
        let state = keeper.state
        guard let endpoint = state.endpoints[id] else { return }
        guard let cluster = state.clusters[endpoint.cluster] else {
            return try await keeper.update { $0.endpoints[id] = nil }
        }
        switch endpoint.status {
        case .creating, .modifying:
            let spec = EndpointSpec(
                id: endpoint.resourceID, cluster: cluster.planeID, kind: endpoint.type,
                members: endpoint.members.isEmpty ? nil : planeIDs(endpoint.members),
                excluded: planeIDs(endpoint.excluded))
            let host = try await plane.ensureEndpoint(spec)
            crash.pass("endpoint-known")
            let found = observed[cluster.planeID]?.endpoint(.custom(endpoint.resourceID))
            // The endpoint does not listen while the cluster has no running instances.
            let isIdle = keeper.state.members(of: cluster.id).allSatisfy { $0.status == .stopped }
            guard found?.isListening == true || endpoint.status == .modifying || isIdle else { return }
            // A listed instance may have been created or deleted in the meantime.
            guard planeIDs(endpoint.members + endpoint.excluded) == (spec.members ?? []) + spec.excluded else { return }
            try await settle(endpoint, .available) { $0.host = host }
        case .deleting:
            try await plane.removeEndpoint(endpoint.resourceID)
            crash.pass("endpoint-removed")
            try await keeper.update { $0.endpoints[endpoint.id] = nil }
        default: break
        }
    }

    private func planeIDs(_ names: [String]) -> [String] { names.compactMap { keeper.state.instances[$0]?.planeID } }

    private func settle(
        _ endpoint: ClusterEndpointRecord, _ status: ResourceStatus,
        _ change: @escaping @Sendable (inout ClusterEndpointRecord) -> Void
    ) async throws {
        try await keeper.update { state in
            // A concurrent API request takes precedence.
            guard var record = state.endpoints[endpoint.id], record == endpoint else { return }
            record.status = status
            change(&record)
            state.endpoints[endpoint.id] = record
        }
    }
}
