// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Tags of everything that has an ARN.
extension RDSService {
    static let tagHandlers: [String: Handler] = [
        "AddTagsToResource": { try await $0.retag($1, TagChange(added: $1.tags())) },
        "RemoveTagsFromResource": { try await $0.retag($1, TagChange(removed: Set($1.strings("TagKeys") ?? []))) },
        "ListTagsForResource": { try $0.listTags($1) },
    ]

    struct Tagged {
        /// The last part of the resource's canonical ARN.
        var name: String
        var tags: [Tag]
        /// Nil for an automated snapshot, which is derived from its cluster and not stored, and for a global cluster,
        /// which its primary region changes.
        var set: (@Sendable (inout DesiredState, [Tag]) -> Void)?
    }

    func tagged(_ arn: String, in state: DesiredState) throws -> Tagged {
        guard let (type, name) = account.resource(inARN: arn) else {
            throw AWSError.invalidValue("Invalid resource name: \(arn.prefix(200))")
        }
        // A proxy's ARN holds its resource ID instead of its name.
        return try tagged(type, type == .proxy ? arn : name, in: state)
    }

    func tagged(_ type: RDSResourceType, _ name: String, in state: DesiredState) throws -> Tagged {
        switch type {
        case .cluster:
            let record = try cluster(name, in: state)
            return Tagged(name: record.id, tags: record.tags) { $0.clusters[record.id]?.tags = $1 }
        case .snapshot:
            let record = try snapshot(name, in: state)
            guard state.snapshots[record.id] != nil else { return Tagged(name: record.id, tags: record.tags) }
            return Tagged(name: record.id, tags: record.tags) { $0.snapshots[record.id]?.tags = $1 }
        case .instance:
            let record = try instance(name, in: state)
            return Tagged(name: record.id, tags: record.tags) { $0.instances[record.id]?.tags = $1 }
        case .clusterParameters, .instanceParameters:
            let record = try parameterGroup(type == .instanceParameters ? .instance : .cluster, name, in: state)
            return Tagged(name: record.name, tags: record.tags) {
                $0.parameterGroups[record.id, default: record].tags = $1
            }
        case .subnetGroup:
            let record = try subnetGroup(name, in: state)
            return Tagged(name: record.id, tags: record.tags) { $0.subnetGroups[record.id, default: record].tags = $1 }
        case .endpoint:
            let record = try endpoint(name, in: state)
            return Tagged(name: record.id, tags: record.tags) { $0.endpoints[record.id]?.tags = $1 }
        case .proxy:
            let record = try proxy(name, in: state)
            return Tagged(name: record.resourceID, tags: record.tags) { $0.proxies[record.id]?.tags = $1 }
        case .proxyEndpoint: return try taggedEndpoint(name, in: state)
        case .targetGroup:
            let record = try taggedProxy(name, in: state, fault: "DBProxyTargetGroupNotFoundFault")
            return Tagged(name: name.lowercased(), tags: record.groupTags ?? []) {
                $0.proxies[record.id]?.groupTags = $1
            }
        case .subscription:
            let record = try subscription(name, in: state)
            return Tagged(name: record.id, tags: record.tags) { $0.subscriptions[record.id]?.tags = $1 }
        case .globalCluster:
            let record = try globalCluster(name, in: state)
            return Tagged(name: record.name, tags: record.tags)
        }
    }

    /// Looks up a proxy's additional or default endpoint.
    private func taggedEndpoint(_ name: String, in state: DesiredState) throws(AWSError) -> Tagged {
        if let record = state.proxyEndpoints.values.first(where: { $0.resourceID == name.lowercased() }) {
            return Tagged(name: record.resourceID, tags: record.tags) { $0.proxyEndpoints[record.id]?.tags = $1 }
        }
        let record = try taggedProxy(name, in: state, fault: "DBProxyEndpointNotFoundFault")
        return Tagged(name: name.lowercased(), tags: record.endpointTags ?? []) {
            $0.proxies[record.id]?.endpointTags = $1
        }
    }

    /// The proxy that owns a default target group or endpoint.
    private func taggedProxy(
        _ name: String, in state: DesiredState, fault shape: String
    ) throws(AWSError) -> ProxyRecord {
        guard let found = state.proxies.values.first(where: { $0.defaultID == name.lowercased() }) else {
            throw fault(shape, "\(name.prefix(100)) not found.")
        }
        return found
    }

    private func listTags(_ input: Input) throws -> AWSValue {
        try input.refuseFilters()
        return ["TagList": AWSValue(tags: try tagged(input.required("ResourceName"), in: state).tags)]
    }

    private func retag(_ input: Input, _ change: TagChange) async throws -> AWSValue {
        let arn = try input.required("ResourceName")
        if let name = account.name(of: .globalCluster, inARN: arn) {
            _ = try await decide(.retag(change), about: globalCluster(name, in: state))
            return [:]
        }
        return try await update { state in
            let resource = try tagged(arn, in: state)
            let tags = try change.applied(to: resource.tags, or: AWSError.invalidValue)
            guard let set = resource.set else { throw AWSError.invalidValue("The tags of \(arn) cannot be changed.") }
            set(&state, tags)
            return [:]
        }
    }
}
