// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// The resources that RDS calls are authorized against.
///
/// Every resource that a parameter names counts, including a cluster's new name.
extension RDSService {
    /// The parameters that name a resource, by ARN resource type.
    private static let parameters: [(type: RDSResourceType, names: [String])] = [
        (
            .cluster,
            [
                "DBClusterIdentifier", "DBClusterIdentifiers", "NewDBClusterIdentifier", "SourceDBClusterIdentifier",
                "ResourceArn", "DbClusterIdentifier", "TargetDbClusterIdentifier",
            ]
        ),
        (
            .instance,
            ["DBInstanceIdentifier", "DBInstanceIdentifiers", "NewDBInstanceIdentifier", "TargetDBInstanceIdentifier"]
        ),
        (
            .snapshot,
            [
                "DBClusterSnapshotIdentifier", "SnapshotIdentifier", "SourceDBClusterSnapshotIdentifier",
                "TargetDBClusterSnapshotIdentifier", "FinalDBSnapshotIdentifier",
            ]
        ),
        (
            .clusterParameters,
            [
                "DBClusterParameterGroupName", "SourceDBClusterParameterGroupIdentifier",
                "TargetDBClusterParameterGroupIdentifier",
            ]
        ),
        (
            .instanceParameters,
            [
                "DBParameterGroupName", "DBInstanceParameterGroupName", "SourceDBParameterGroupIdentifier",
                "TargetDBParameterGroupIdentifier",
            ]
        ),
        (.globalCluster, ["GlobalClusterIdentifier", "NewGlobalClusterIdentifier"]),
        (.subnetGroup, ["DBSubnetGroupName"]),
        (.endpoint, ["DBClusterEndpointIdentifier"]),
        (.proxy, ["DBProxyName"]),
        (.proxyEndpoint, ["DBProxyEndpointName"]),
        (.subscription, ["SubscriptionName"]),
    ]

    /// The resource type that each operation lists when called without a name.
    private static let lists: [String: RDSResourceType] = [
        "DescribeDBClusters": .cluster, "DescribeDBInstances": .instance, "DescribeDBClusterSnapshots": .snapshot,
        "DescribeDBClusterParameterGroups": .clusterParameters, "DescribeDBParameterGroups": .instanceParameters,
        "DescribeDBSubnetGroups": .subnetGroup, "DescribeDBClusterEndpoints": .endpoint,
        "DescribeDBProxies": .proxy, "DescribeDBProxyEndpoints": .proxyEndpoint,
        "DescribeEventSubscriptions": .subscription, "DescribeGlobalClusters": .globalCluster,
    ]

    func resources(of operation: String, _ input: Input) async throws -> [CallResource] {
        let state = state
        var found: [CallResource] = []
        for (type, names) in Self.parameters {
            for name in names {
                let texts = input.strings(name) ?? [input.string(name) ?? ""]
                found += texts.filter { !$0.isEmpty }.map { resource(type, $0, in: state) }
            }
        }
        // Match by resource ID only. Deleted clusters count too, since they may have backups, and a cluster's name may
        // equal the resource ID of one.
        for id in ["DbClusterResourceId", "SourceDbClusterResourceId"].compactMap({ input.string($0)?.lowercased() })
        where !id.isEmpty {
            let clusters = state.clusters.values + state.retainedBackups.values.map(\.cluster)
            let owner = clusters.first { $0.resourceID.lowercased() == id }
            found.append(CallResource(arn: account.arn(.cluster, owner?.id ?? id), tags: owner?.tags ?? []))
        }
        if operation == "DescribeDBClusterAutomatedBackups", let name = input.string("DBClusterIdentifier") {
            let former = state.retainedBackups.values.map(\.cluster).filter { $0.id == name.lowercased() }
            found += former.map { CallResource(arn: account.arn(.cluster, $0.id), tags: $0.tags) }
        }
        let isAboutTargets = Self.proxyTargetHandlers[operation] != nil
        if isAboutTargets, let proxy = try? proxy(input.required("DBProxyName"), in: state) {
            found.append(resource(.targetGroup, proxy.defaultID, in: state))
        }
        if let arn = input.string("ResourceName") { found.append(resource(tagged: arn, in: state)) }
        if found.isEmpty { found = [CallResource(arn: Self.lists[operation].map { account.arn($0, "*") } ?? "*")] }
        return try await found + proxyCredentials(of: operation, input, in: state) + keyResources(of: operation, input)
    }

    /// The credentials that a call hands to a proxy, or opens to more of its clients. A proxy presents them to servers
    /// that the caller may control, and no role limits which it can read.
    private func proxyCredentials(of operation: String, _ input: Input, in state: DesiredState) -> [CallResource] {
        var proxy = try? proxy(input.required("DBProxyName"), in: state)
        var logins = input.structures("Auth").map { entries in
            entries.isEmpty ? [ProxyRecord.Login()] : entries.map { ProxyRecord.Login(secret: $0.string("SecretArn")) }
        }
        let isRegistration = operation == "RegisterDBProxyTargets"
        if isRegistration { proxy?.target = try? target(input, in: state) }
        if isRegistration || logins == nil && input.string("DefaultAuthScheme") == "IAM_AUTH" {
            logins = proxy?.allowedLogins
        } else if let query = input.structure("ConnectionPoolConfig")?.nonEmpty("InitQuery"),
            query != proxy?.pool.initQuery
        {
            // The query runs as each user. As on AWS, those with a secret need no further permission.
            logins = proxy?.allowedLogins.filter { $0.secret?.isEmpty != false }
        }
        return (logins ?? []).compactMap { login in
            var resource: CallResource?
            if let secret = login.secret, !secret.isEmpty {
                resource = CallResource(secret: secret, in: state, of: account)
                resource?.action = "secretsmanager:GetSecretValue"
            } else if let cluster = proxy.flatMap(state.cluster(of:)) {
                // Logging in as the master user is as good as resetting its password.
                resource = CallResource(arn: account.arn(.cluster, cluster.id), tags: cluster.tags)
                resource?.action = "rds:ModifyDBCluster"
            }
            return resource
        }
    }

    /// Tag operations accept the ARN of any resource.
    private func resource(tagged arn: String, in state: DesiredState) -> CallResource {
        guard let (type, name) = account.resource(inARN: arn) else { return CallResource(arn: arn) }
        guard let found = try? tagged(arn, in: state) else { return resource(type, name, in: state) }
        return CallResource(arn: account.arn(type, found.name), tags: found.tags)
    }

    /// Resolves a resource as the operations do, so that no alternative name bypasses a policy.
    private func resource(_ type: RDSResourceType, _ text: String, in state: DesiredState) -> CallResource {
        if let (name, tags) = find(type, text, in: state) {
            return CallResource(arn: account.arn(type, name), tags: tags)
        }
        let name = text.lowercased()
        return CallResource(arn: name.hasPrefix("arn:") ? name : account.arn(type, name))
    }

    /// The resource's name as it appears in its ARN, and its tags.
    private func find(_ type: RDSResourceType, _ text: String, in state: DesiredState) -> (name: String, tags: [Tag])? {
        guard type != .proxyEndpoint else {
            return state.proxyEndpoints[text.lowercased()].map { ($0.resourceID, $0.tags) }
        }
        return (try? tagged(type, text, in: state)).map { ($0.name, $0.tags) }
    }
}
