// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines
internal import Foundation

extension RDSService {
    static let instanceHandlers: [String: Handler] = [
        "CreateDBInstance": { try await $0.createInstance($1) },
        "DescribeDBInstances": { try $0.describeInstances($1) },
        "ModifyDBInstance": { try await $0.modifyInstance($1) },
        "DeleteDBInstance": { try await $0.deleteInstance($1) },
        "RebootDBInstance": { try await $0.rebootInstance($1) },
        "StartDBInstance": { try $0.refuseInstance($1, for: "StartDBCluster") },
        "StopDBInstance": { try $0.refuseInstance($1, for: "StopDBCluster") },
    ]

    private static let unsupported = [
        "EnableIAMDatabaseAuthentication", "Domain", "DomainFqdn", "DomainIAMRoleName", "TdeCredentialArn",
        "TdeCredentialPassword", "MultiTenant", "CustomIamInstanceProfile", "Iops", "StorageThroughput", "MultiAZ",
        "MaxAllocatedStorage", "ProcessorFeatures", "DedicatedLogVolume",
        "EnableCustomerOwnedIp", "AdditionalStorageVolumes", "DBCapacityReservationIdentifier", "DBSystemId",
        "NcharCharacterSetName", "CharacterSetName", "Timezone", "AwsBackupRecoveryPointArn", "DBSecurityGroups",
    ]
    /// Properties that an Aurora instance inherits from its cluster.
    private static let ofCluster = [
        "MasterUsername", "MasterUserPassword", "BackupRetentionPeriod", "PreferredBackupWindow", "DBName",
        "VpcSecurityGroupIds", "KmsKeyId", "Port", "DBPortNumber", "DeletionProtection", "AllocatedStorage",
        "MasterUserAuthenticationType", "ManageMasterUserPassword", "RotateMasterUserPassword",
        "MasterUserSecretKmsKeyId",
    ]

    // MARK: - Create

    private func createInstance(_ input: Input) async throws -> AWSValue {
        let id = try input.identifier("DBInstanceIdentifier")
        let engine = try offer(input.required("Engine"), version: nil)
        let version = input.string("EngineVersion")
        guard let clusterName = input.nonEmpty("DBClusterIdentifier") else {
            throw AWSError.invalidCombination("The engine \(engine.name) requires DBClusterIdentifier.")
        }
        try input.refuse(Self.unsupported)
        try refuseClusterProperties(input)
        try await checkKey(of: cluster(clusterName, in: state))
        let input = try await checkingInsights(input, of: engine.kind)
        let unadopted = try await unadoptedNames().instances
        return try await update { state in
            let cluster = try cluster(clusterName, in: state)
            guard cluster.engine == engine.kind else {
                throw AWSError.invalidCombination(
                    "The engine name requested for your DB instance (\(engine.name)) doesn't match the engine name of your DB "
                        + "cluster (\(cluster.engine.awsName)).")
            }
            let offer = try self.offer(for: cluster, version: version)
            guard (try? instance(id, in: state)) == nil, !unadopted.contains(id) else {
                throw fault("DBInstanceAlreadyExistsFault", "DB instance already exists")
            }
            let members = state.members(of: cluster.id)
            // Only a new instance can end a start for which all others wait for their zone.
            guard
                [.creating, .available, .modifying, .renaming, .resettingMasterCredentials].contains(cluster.status)
                    || cluster.status == .starting && members.allSatisfy({ $0.isZoneDown == true })
            else {
                throw invalidCluster("The DB cluster \(cluster.id) is not available: it is \(cluster.status.rawValue).")
            }
            try checkRoom(for: cluster, members, binaries: offer.binaries, in: state)
            let planeID = state.planeID(
                for: id, taken: state.instances.values.map(\.planeID), bytesMax: logs.nameBytesMax)
            var record = InstanceRecord(
                id: id, planeID: planeID, cluster: cluster.id, instanceClass: "", offer: offer, account: account)
            record.status = .creating
            record.tags = try input.tags()
            record.monitoring = cluster.monitoring
            try change(&record, cluster, input, in: state)
            record.instanceClass = try checkedClass(input.required("DBInstanceClass"), of: cluster)
            let zones = try zones(input, cluster, members, in: state)
            (record.zone, record.fallbackZones) = (zones.first ?? account.zones[0], Array(zones.dropFirst()))
            state.instances[id] = record
            state.tellEndpoints(of: id)
            return ["DBInstance": describe(record, cluster, state)]
        }
    }

    private func checkRoom(
        for cluster: ClusterRecord, _ members: [InstanceRecord], binaries: String, in state: DesiredState
    ) throws {
        guard state.instances.count < Quota.instances else {
            throw fault("InstanceQuotaExceededFault", "The quota of \(Quota.instances) DB instances is reached.")
        }
        guard !members.isEmpty else { return }
        guard cluster.engine.hasReaders(binaries: binaries) else {
            throw AWSError.notImplemented(
                "The cluster \(cluster.id) already has a writer, and \(cluster.engine.awsName) does not support "
                    + "readers in this region yet.")
        }
        guard members.count < ObservedCluster.instancesMax else {
            throw fault(
                "InstanceQuotaExceededFault",
                "The cluster \(cluster.id) already has the maximum of \(members.count) instances.")
        }
    }

    /// The requested zone, or else the subnet group's zones, those with the fewest of the cluster's instances first.
    private func zones(
        _ input: Input, _ cluster: ClusterRecord, _ members: [InstanceRecord], in state: DesiredState
    ) throws -> [String] {
        let subnets = state.subnetGroup(cluster.subnetGroup, account)?.subnets.map(\.zone) ?? account.zones
        let zones = account.zones.filter(subnets.contains)
        guard !zones.isEmpty else {
            throw fault("InvalidVPCNetworkStateFault", "The subnets of \(cluster.subnetGroup) have been deleted.")
        }
        guard let wanted = input.string("AvailabilityZone") else {
            let used = Dictionary(grouping: members, by: \.zone).mapValues(\.count)
            return zones.sorted { used[$0] ?? 0 < used[$1] ?? 0 }
        }
        try checkZone(wanted)
        guard zones.contains(wanted) else {
            throw fault(
                "InvalidVPCNetworkStateFault",
                "The subnet group \(cluster.subnetGroup) has no subnet in \(wanted): it covers "
                    + "\(zones.joined(separator: ", ")).")
        }
        return [wanted]
    }

    private func checkedClass(_ name: String, of cluster: ClusterRecord) throws(AWSError) -> String {
        guard name != InstanceClass.serverless || cluster.scaling != nil else {
            throw invalidCluster(
                "Set the Serverless v2 scaling configuration on the parent DB cluster before creating a Serverless v2 "
                    + "DB instance.")
        }
        guard name == InstanceClass.serverless || InstanceClass.named(name) != nil else {
            throw .invalidValue("Invalid DB Instance class: \(name). See describe-orderable-db-instance-options.")
        }
        return name
    }

    private func refuseClusterProperties(_ input: Input) throws {
        for name in Self.ofCluster where input.has(name) && input.boolean(name) != false {
            throw AWSError.invalidCombination(
                "The requested DB Instance will be a member of a DB Cluster. Set \(name) for the DB Cluster.")
        }
    }

    /// What creation and modification have in common.
    private func change(
        _ record: inout InstanceRecord, _ cluster: ClusterRecord, _ input: Input, in state: DesiredState
    ) throws {
        if let group = input.string("DBParameterGroupName") {
            let found = try parameterGroup(.instance, group, in: state)
            // An upgrade outside the API leaves the members their groups, which auto scaling gives to new readers.
            if !state.members(of: cluster.id).contains(where: { $0.parameterGroup == found.name }) {
                try Self.checkFamily(of: found, is: cluster.family, for: "instance")
            }
            record.parameterGroup = found.name
        }
        try input.refuse("DatabaseInsightsMode", otherThan: "standard")
        record.monitoring = try Monitoring.changing(record.monitoring, by: input)
        if let tier = try input.integer("PromotionTier", in: 0...15) { record.promotionTier = tier }
        if let window = try input.window("PreferredMaintenanceWindow", isWeekly: true) {
            record.maintenanceWindow = window.text
        }
        if let type = input.string("StorageType"), type != cluster.storageType {
            throw fault(
                "StorageTypeNotSupportedFault",
                "An instance must use its cluster's storage type, \(cluster.storageType), not \(type).")
        }
        if let type = input.string("NetworkType"), type != "IPV4" {
            throw fault("NetworkTypeNotSupported", "The network type \(type) is not supported; use IPV4.")
        }
        if let group = input.string("DBSubnetGroupName"), group.lowercased() != cluster.subnetGroup {
            throw AWSError.invalidCombination(
                "An instance must use its cluster's DB subnet group, \(cluster.subnetGroup), not \(group).")
        }
        try checkOptionGroup(input)
        if let authority = input.string("CACertificateIdentifier") {
            guard Self.authorities.contains(authority) else {
                throw fault("CertificateNotFoundFault", "Certificate \(authority) not found.")
            }
            record.certificateAuthority = authority
        }
        if let flag = input.boolean("AutoMinorVersionUpgrade") { record.upgradesMinorVersions = flag }
        if let flag = input.boolean("PubliclyAccessible") { record.isPubliclyAccessible = flag }
        if let flag = input.boolean("CopyTagsToSnapshot") { record.copiesTagsToSnapshots = flag }
    }

    // MARK: - Describe

    private func describeInstances(_ input: Input) throws -> AWSValue {
        let state = state
        var instances = Array(state.instances.values)
        if let name = input.nonEmpty("DBInstanceIdentifier") {
            instances = [try instance(name, in: state)]
        }
        let filters = try Filters<InstanceRecord>(
            input,
            [
                "db-cluster-id": { [$0.cluster, account.arn(.cluster, $0.cluster)] },
                "db-instance-id": { [$0.id, account.arn(.instance, $0.id)] },
                "dbi-resource-id": { [$0.resourceID] },
                "engine": { state.clusters[$0.cluster].map { [$0.engine.awsName] } ?? [] },
                "domain": { _ in [] },
            ])
        return try Page(input).answer(instances.filter(filters.admits), as: "DBInstances", key: \.id) { instance in
            guard let cluster = state.clusters[instance.cluster] else { throw AWSError.internalFailure }
            return describe(instance, cluster, state)
        }
    }

    private func describe(_ instance: InstanceRecord, _ cluster: ClusterRecord, _ state: DesiredState) -> AWSValue {
        let settings = InstanceSettings(instance, cluster, state)
        var fields: [String: AWSValue] = [
            "DBInstanceIdentifier": .string(instance.id), "DBInstanceClass": .string(instance.instanceClass),
            "Engine": .string(cluster.engine.awsName), "EngineVersion": .string(cluster.engineVersion),
            "DBInstanceStatus": .string(cluster.shown(instance.status)),
            "MasterUsername": .string(cluster.masterUsername),
            "AllocatedStorage": 1, "InstanceCreateTime": .timestamp(instance.created),
            "PreferredBackupWindow": .string(cluster.backupWindow),
            "BackupRetentionPeriod": .integer(Int64(cluster.backupRetentionDays)), "DBSecurityGroups": [],
            "VpcSecurityGroups": securityGroups(cluster),
            "DBParameterGroups": [
                [
                    "DBParameterGroupName": .string(instance.parameterGroup),
                    "ParameterApplyStatus": .string(settings.instanceStatus),
                ]
            ],
            "AvailabilityZone": .string(instance.zone),
            "PreferredMaintenanceWindow": .string(instance.maintenanceWindow),
            "PendingModifiedValues": .structure(
                instance.pendingClass.map { ["DBInstanceClass": .string($0)] } ?? [:]),
            "MultiAZ": false, "AutoMinorVersionUpgrade": .boolean(instance.upgradesMinorVersions),
            "ReadReplicaDBInstanceIdentifiers": [],
            "LicenseModel": .string(cluster.engine.licenseModel),
            "OptionGroupMemberships": [], "PubliclyAccessible": .boolean(instance.isPubliclyAccessible),
            "StorageType": .string(cluster.storageType), "DbInstancePort": 0,
            "DBClusterIdentifier": .string(cluster.id), "DbiResourceId": .string(instance.resourceID),
            "CACertificateIdentifier": .string(instance.certificateAuthority), "DomainMemberships": [],
            "CopyTagsToSnapshot": .boolean(instance.copiesTagsToSnapshots),
            "PromotionTier": .integer(Int64(instance.promotionTier)),
            "DBInstanceArn": .string(account.arn(.instance, instance.id)),
            "IAMDatabaseAuthenticationEnabled": .boolean(cluster.hasTokenLogins == true),
            "DeletionProtection": .boolean(cluster.isDeletionProtected),
            "AssociatedRoles": [], "TagList": AWSValue(tags: instance.tags), "NetworkType": "IPV4",
            // The supervisor renews the engine's certificate, so its expiry is not known here.
            "CertificateDetails": ["CAIdentifier": .string(instance.certificateAuthority)],
        ]
        fields.merge(encryption(of: cluster)) { $1 }
        fields.merge(describe(instance.monitoring)) { $1 }
        fields["EnabledCloudwatchLogsExports"] = AWSValue(cluster.logExports)
        fields["EnhancedMonitoringResourceArn"] = instance.monitoring?.enhanced.map { _ in
            .string("\(account.logGroupARN(LogGroupRecord.osMetrics)):log-stream:\(instance.resourceID)")
        }
        if let group = state.subnetGroup(cluster.subnetGroup, account) {
            fields["DBSubnetGroup"] = describe(group)
        }
        // As at AWS, an instance reports an address only once it has been created.
        if instance.applied != nil, let host = instance.host {
            fields["Endpoint"] = ["Address": .string(host), "Port": .integer(Int64(instance.port ?? cluster.port))]
        }
        if let name = cluster.databaseName { fields["DBName"] = .string(name) }
        if let lifecycle = cluster.engineLifecycleSupport { fields["EngineLifecycleSupport"] = .string(lifecycle) }
        if let moment = cluster.automaticRestart { fields["AutomaticRestartTime"] = .timestamp(moment) }
        return .structure(fields)
    }

    // MARK: - Modify, reboot, delete

    private func modifyInstance(_ input: Input) async throws -> AWSValue {
        let name = try input.required("DBInstanceIdentifier")
        try input.refuse(Self.unsupported)
        try refuseClusterProperties(input)
        let current = try instance(name, in: state)
        let engine = try cluster(current.cluster, in: state).engine
        // Policies see it as `rds:DatabaseEngine`.
        try input.refuse("Engine", otherThan: engine.awsName)
        let unadopted = input.has("NewDBInstanceIdentifier") ? try await unadoptedNames().instances : []
        let input = try await checkingInsights(input, of: engine)
        // A change of class restarts the engine, which needs its key to start again.
        if input.boolean("ApplyImmediately") == true,
            let wanted = input.string("DBInstanceClass") ?? current.pendingClass, wanted != current.instanceClass
        {
            try await checkKey(of: cluster(current.cluster, in: state))
        }
        return try await update { state in
            var record = try instance(name, in: state)
            guard let cluster = state.clusters[record.cluster] else { throw AWSError.internalFailure }
            guard [.available, .incompatibleParameters].contains(record.status) else {
                throw invalidInstance(
                    "Database instance is not in available state: \(record.id) is \(record.status.rawValue).")
            }
            // The upgrade has already chosen the group that it will give the instance.
            if cluster.upgrade != nil, let group = input.string("DBParameterGroupName"),
                group.lowercased() != record.parameterGroup
            {
                throw invalidCluster("The parameter group cannot be changed while \(cluster.id) is being upgraded.")
            }
            try change(&record, cluster, input, in: state)
            let newClass = try input.string("DBInstanceClass").map { try checkedClass($0, of: cluster) }
            // `ApplyImmediately` also applies a pending class change. Requesting the current class cancels it.
            let isImmediate = input.boolean("ApplyImmediately") == true
            if newClass == record.instanceClass {
                record.pendingClass = nil
            } else if let newClass = newClass ?? (isImmediate ? record.pendingClass : nil) {
                if isImmediate {
                    record.instanceClass = newClass
                    record.pendingClass = nil
                    record.generation += 1
                    record.status = .modifying
                    state.note(.classChanging, instance: record, account: account)
                } else {
                    record.pendingClass = newClass
                }
            }
            if input.has("NewDBInstanceIdentifier") {
                let id = try input.identifier("NewDBInstanceIdentifier")
                guard id == record.id || (try? instance(id, in: state)) == nil && !unadopted.contains(id) else {
                    throw fault("DBInstanceAlreadyExistsFault", "DB instance already exists")
                }
                state.instances[record.id] = nil
                state.renameMember(record.id, of: record.cluster, to: id)
                if id != record.id && record.status == .available { record.status = .renaming }
                record.id = id
            }
            state.instances[record.id] = record
            return ["DBInstance": describe(record, cluster, state)]
        }
    }

    private func rebootInstance(_ input: Input) async throws -> AWSValue {
        let name = try input.required("DBInstanceIdentifier")
        if let cluster = try state.clusters[instance(name, in: state).cluster] { try await checkCanStart(cluster) }
        return try await update { state in
            var record = try instance(name, in: state)
            guard let cluster = state.clusters[record.cluster] else { throw AWSError.internalFailure }
            // Parameters may keep a running engine from ever becoming available, and only a reboot replaces them.
            // A failover restarts an engine with those that it had.
            let started = record.applied?.generation == record.generation ? record.applied : record.given
            let isRepair =
                record.status.isComingUp
                && started.map { $0.settings != InstanceSettings(record, cluster, state).wanted } == true
            guard isRepair || [.available, .incompatibleParameters].contains(record.status) else {
                throw invalidInstance("Instance \(record.id) cannot be rebooted while it is \(record.status.rawValue).")
            }
            if input.boolean("ForceFailover") == true {
                throw AWSError.invalidCombination(
                    "ForceFailover cannot be specified for an instance of a DB cluster: use FailoverDBCluster.")
            }
            if let next = record.pendingClass { record.instanceClass = next }
            record.pendingClass = nil
            record.generation += 1
            if ![.creating, .starting].contains(record.status) { record.status = .rebooting }
            state.note(.instanceShutDown, instance: record, account: account)
            state.instances[record.id] = record
            return ["DBInstance": describe(record, cluster, state)]
        }
    }

    /// As at AWS, an Aurora instance starts and stops only with its cluster.
    private func refuseInstance(_ input: Input, for operation: String) throws -> AWSValue {
        let record = try instance(input.required("DBInstanceIdentifier"), in: state)
        throw AWSError.invalidCombination(
            "Aurora DB instances are not eligible for stopping and starting: use \(operation) on \(record.cluster).")
    }

    private func deleteInstance(_ input: Input) async throws -> AWSValue {
        let name = try input.required("DBInstanceIdentifier")
        return try await update { state in
            var record = try instance(name, in: state)
            guard let cluster = state.clusters[record.cluster] else { throw AWSError.internalFailure }
            guard record.status != .deleting else {
                throw invalidInstance("Instance \(record.id) is already being deleted.")
            }
            // An Aurora instance's data is in the cluster's volume, which is kept.
            if input.string("FinalDBSnapshotIdentifier") != nil {
                throw AWSError.invalidCombination(
                    "FinalDBSnapshotIdentifier can not be specified when deleting a cluster instance.")
            }
            let heirs = state.members(of: cluster.id).filter { $0.id != record.id && $0.status != .deleting }
            // After a backtrack or upgrade, the new volume has no data until an instance has run on it.
            guard !heirs.isEmpty || ![.backtracking, .upgrading].contains(cluster.status) else {
                throw invalidCluster(
                    "The last instance of \(cluster.id) cannot be deleted while the cluster is \(cluster.status.rawValue)."
                )
            }
            if heirs.isEmpty, let global = state.globalCluster(listing: cluster, in: account.region),
                global.isHandingOver, global.transition?.to == account.region
            {
                throw invalidCluster("The last instance of \(cluster.id) cannot be deleted during a switchover to it.")
            }
            // A writer must fail over first, which is impossible while the cluster is stopping, stopped or starting.
            guard
                heirs.isEmpty || !state.isWriter(record, of: cluster)
                    || ![.stopping, .stopped, .starting].contains(cluster.status)
            else {
                throw invalidCluster(
                    "The writer \(record.id) cannot be deleted before its readers while the cluster \(cluster.id) is "
                        + "\(cluster.status.rawValue).")
            }
            record.status = .deleting
            record.deleted = .now
            state.instances[record.id] = record
            return ["DBInstance": describe(record, cluster, state)]
        }
    }
}
