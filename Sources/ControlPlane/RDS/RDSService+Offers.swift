// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines

/// What the region has to offer: engines, classes, quotas.
extension RDSService {
    static let offerHandlers: [String: Handler] = [
        "DescribeDBEngineVersions": { try $0.describeVersions($1) },
        "DescribeOrderableDBInstanceOptions": { try $0.describeOrderable($1) },
        "DescribeAccountAttributes": { service, _ in service.accountAttributes() },
    ]

    private func describeVersions(_ input: Input) throws -> AWSValue {
        var found = offers
        if let engine = input.nonEmpty("Engine") { found = found.filter { $0.name == engine } }
        if let version = input.string("EngineVersion") { found = found.filter { $0.satisfies(version) } }
        if let family = input.string("DBParameterGroupFamily") { found = found.filter { $0.family == family } }
        if input.boolean("DefaultOnly") == true, input.string("EngineVersion") == nil {
            found = EngineKind.allCases.compactMap { found.offer($0, nil) }
        }
        let filters = try Filters<EngineOffer>(
            input,
            [
                "engine": { [$0.name] }, "engine-version": { [$0.version] },
                "db-parameter-group-family": { [$0.family] }, "engine-mode": { _ in ["provisioned"] },
                "status": { _ in ["available"] },
            ])
        return try Page(input).answer(
            found.filter(filters.admits), as: "DBEngineVersions", key: \.family
        ) { offer in
            [
                "Engine": .string(offer.name), "EngineVersion": .string(offer.version),
                "MajorEngineVersion": .string(offer.majorVersion), "DBParameterGroupFamily": .string(offer.family),
                "DBEngineDescription": .string("\(offer.kind.title) on a Borealis volume"),
                "DBEngineVersionDescription": .string("\(offer.kind.title) \(offer.version)"),
                "ValidUpgradeTarget": upgradeTargets(of: offer), "ExportableLogTypes": AWSValue(offer.kind.logTypes),
                "SupportsLogExportsToCloudwatchLogs": true, "SupportsReadReplica": false,
                "SupportedEngineModes": ["provisioned"], "SupportedFeatureNames": [], "Status": "available",
                "SupportsParallelQuery": false, "SupportsGlobalDatabases": .boolean(!offer.isMySQL),
                "SupportsBabelfish": false,
                "SupportsLimitlessDatabase": false, "SupportsLocalWriteForwarding": false, "TagList": [],
                "SupportedCACertificateIdentifiers": AWSValue(Self.authorities),
                "ServerlessV2FeaturesSupport": ServerlessScaling.support,
            ]
        }
    }

    private func upgradeTargets(of offer: EngineOffer) -> AWSValue {
        let newer = offers.filter { $0.kind == offer.kind && $0.majorNumber ?? 0 > offer.majorNumber ?? 0 }
        return .list(
            newer.sorted { $0.family < $1.family }.map { target in
                [
                    "Engine": .string(target.name), "EngineVersion": .string(target.version),
                    "Description": .string("\(target.kind.title) \(target.version)"), "AutoUpgrade": false,
                    "IsMajorVersionUpgrade": true, "SupportedEngineModes": ["provisioned"],
                ]
            })
    }

    private func describeOrderable(_ input: Input) throws -> AWSValue {
        let name = try offer(input.required("Engine"), version: nil).name
        guard let offer = try? offer(name, version: input.string("EngineVersion")) else {
            return ["OrderableDBInstanceOptions": []]
        }
        var classes = InstanceClass.all.map(\.name) + [InstanceClass.serverless]
        if let name = input.string("DBInstanceClass") { classes = classes.filter { $0 == name } }
        try input.refuseFilters()
        let isComplete = !offer.isMySQL
        let zones = AWSValue.list(account.zones.map { ["Name": .string($0)] })
        return try Page(input, Page.Style(sizes: 20...1000)).answer(
            classes, as: "OrderableDBInstanceOptions", key: \.self
        ) { name in
            [
                "Engine": .string(offer.name), "EngineVersion": .string(offer.version),
                "DBInstanceClass": .string(name),
                "LicenseModel": .string(offer.kind.licenseModel),
                "AvailabilityZones": zones, "MultiAZCapable": false, "ReadReplicaCapable": false, "Vpc": true,
                "SupportsStorageEncryption": true, "StorageType": "aurora", "SupportsIops": false,
                "SupportsEnhancedMonitoring": true, "SupportsIAMDatabaseAuthentication": .boolean(isComplete),
                "SupportsPerformanceInsights": .boolean(isComplete), "AvailableProcessorFeatures": [],
                "SupportedEngineModes": ["provisioned"], "SupportsStorageAutoscaling": false,
                "SupportsKerberosAuthentication": false, "OutpostCapable": false,
                "SupportsGlobalDatabases": .boolean(!offer.isMySQL),
                "SupportsClusters": true, "SupportedNetworkTypes": ["IPV4"], "SupportsHttpEndpoint": true,
            ]
        }
    }

    private func accountAttributes() -> AWSValue {
        let state = state
        let groups = state.parameterGroups.values
        let endpoints = Dictionary(grouping: state.endpoints.values, by: \.cluster).values.map(\.count).max() ?? 0
        let quotas: [(String, Int, Int)] = [
            ("DBClusters", state.clusters.count, Quota.clusters),
            ("DBInstances", state.instances.count, Quota.instances),
            ("ManualClusterSnapshots", state.snapshots.count, Quota.snapshots),
            ("DBClusterParameterGroups", groups.count { $0.level == .cluster }, Quota.parameterGroups),
            ("DBParameterGroups", groups.count { $0.level == .instance }, Quota.parameterGroups),
            ("DBSubnetGroups", state.subnetGroups.count, Quota.subnetGroups),
            (
                "SubnetsPerDBSubnetGroup", state.subnetGroups.values.map(\.subnets.count).max() ?? 0,
                Quota.subnetsPerGroup
            ),
            ("EventSubscriptions", state.subscriptions.count, Quota.subscriptions),
            ("CustomEndpointsPerDBCluster", endpoints, Quota.endpointsPerCluster),
            ("ReadReplicasPerMaster", 0, Quota.readersPerCluster),
        ]
        return [
            "AccountQuotas": .list(
                quotas.map {
                    ["AccountQuotaName": .string($0.0), "Used": .integer(Int64($0.1)), "Max": .integer(Int64($0.2))]
                })
        ]
    }
}
