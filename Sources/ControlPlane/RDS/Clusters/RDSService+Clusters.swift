// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines
internal import Foundation

/// Creating, describing and modifying a cluster.
extension RDSService {
    static let clusterHandlers: [String: Handler] = [
        "CreateDBCluster": { try await $0.createCluster($1) },
        "DescribeDBClusters": { try $0.describeClusters($1) },
        "ModifyDBCluster": { try await $0.modifyCluster($1) },
    ]

    /// Cluster creation options and properties that are unsupported here.
    private static let unsupported = [
        "ReplicationSourceIdentifier",
        "EnableGlobalWriteForwarding", "EnableLocalWriteForwarding",
        "ScalingConfiguration", "Domain", "DomainIAMRoleName",
        "DBClusterInstanceClass", "Iops", "AllocatedStorage", "EnableLimitlessDatabase", "WithExpressConfiguration",
        "CharacterSetName", "CACertificateIdentifier", "DBSystemId",
        "RdsCustomClusterConfiguration", "PreSignedUrl", "PubliclyAccessible", "AwsBackupRecoveryPointArn",
        "AllowEngineModeChange", "EnableInternetAccessGateway",
    ]
    /// Properties with only one supported value.
    private static let fixed: [(name: String, value: String, others: [String])] = [
        ("DatabaseInsightsMode", "standard", ["advanced"]), ("ClusterScalabilityType", "standard", ["limitless"]),
        ("MasterUserAuthenticationType", "password", ["iam-db-auth"]),
    ]
    private static let ioOptimized = "aurora-iopt1"
    /// The minimum interval between switches to I/O-Optimized. Switching back is always allowed.
    private static let ioOptimizedPauseSeconds: Int64 = 30 * 86400
    private static let lifecycles = [
        "open-source-rds-extended-support", "open-source-rds-extended-support-disabled",
    ]

    // MARK: - Create

    private func createCluster(_ input: Input) async throws -> AWSValue {
        let offer = try offer(input.required("Engine"), version: version(forNewCluster: input))
        var cluster = try await newCluster(input, offer)
        cluster.masterKey = try await masterKey(input)
        let global = try globalCluster(for: cluster, input)
        if let global, global.primary != nil, global.primary != account.region {
            // A secondary cluster gets its users and data from the primary.
            (cluster.databaseName, cluster.isDatabaseMade) = (global.databaseName, true)
            return try await add(cluster, joining: global)
        }
        cluster.masterUsername = try Self.masterUsername(input, offer.kind)
        let password = try chosenPassword(input)
        cluster.password = try password.map { try secrets.seal($0, context: cluster.resourceID) }
        cluster.databaseName = try Self.databaseName(input, offer.kind) ?? global?.databaseName
        return try await add(cluster, joining: global, managesPassword: password == nil)
    }

    /// Builds a record from the parameters common to all new clusters, whatever the source of their data.
    func newCluster(_ input: Input, _ offer: EngineOffer) async throws -> ClusterRecord {
        let id = try input.identifier("DBClusterIdentifier")
        // SDKs derive the URL from SourceRegion. Peered regions need none.
        let isMember = input.nonEmpty("GlobalClusterIdentifier") != nil
        try input.refuse(Self.unsupported.filter { !isMember || $0 != "PreSignedUrl" })
        for zone in input.strings("AvailabilityZones") ?? [] { try checkZone(zone) }
        if let mode = input.string("EngineMode"), mode != "provisioned" {
            throw AWSError.invalidValue("The engine mode \(mode) is not supported; use provisioned.")
        }
        var cluster = ClusterRecord(id: id, planeID: id, offer: offer, port: offer.kind.defaultAPIPort)
        cluster.isUnfilled = true
        cluster.tags = try input.tags()
        if let name = input.string("DBSubnetGroupName") {
            let group = try subnetGroup(name, in: state)
            cluster.subnetGroup = group.id
            cluster.vpc = state.vpcID(of: group)
            cluster.securityGroups = [SecurityGroupRecord.defaultID(of: cluster.vpcID)]
        }
        try change(&cluster, await checkingInsights(input, of: offer.kind))
        return cluster
    }

    private var clusterExists: AWSError { fault("DBClusterAlreadyExistsFault", "DB Cluster already exists") }

    /// Throws if a new cluster's name already stands for another, if only as its resource ID, or the quota is reached.
    func checkRoom(for record: ClusterRecord, in state: DesiredState) throws(AWSError) {
        guard (try? cluster(record.id, in: state)) == nil else { throw clusterExists }
        guard state.clusters.count < Quota.clusters else {
            throw fault("DBClusterQuotaExceededFault", "The quota of \(Quota.clusters) DB clusters is reached.")
        }
    }

    /// Adds a new cluster to the desired state.
    ///
    /// - Parameters:
    ///   - global: the cluster becomes a member, and the primary if there is none. If another region decides that, a
    ///     failure here leaves a member without a cluster, until the call is repeated or the member is removed
    ///   - managesPassword: whether the region generates the master password and keeps it in a secret
    func add(
        _ cluster: ClusterRecord, joining global: GlobalClusterRecord? = nil, managesPassword: Bool = false
    ) async throws -> AWSValue {
        guard try await !unadoptedNames().clusters.contains(cluster.id) else { throw clusterExists }
        let asPrimary = [nil, account.region].contains(global?.primary)
        let joining = GlobalRequest.join(region: account.region, cluster: cluster.id, asPrimary: asPrimary)
        if let global, global.decider != account.region { _ = try await decide(joining, about: global) }
        return try await update { state in
            var record = cluster
            try checkRoom(for: record, in: state)
            try checkReferences(of: record, in: state)
            if let global, global.decider == account.region { _ = try decide(joining, about: global, in: &state) }
            record.globalCluster = global?.id
            record.planeID = state.planeID(for: record.id, taken: state.clusters.values.map(\.planeID))
            if case .clone(let source)? = record.origin { record.cloneGroup = state.cloneGroup(of: source) }
            if managesPassword { try state.renewPassword(of: &record, secrets, account) }
            state.clusters[record.id] = record
            return ["DBCluster": describe(record, state)]
        }
    }

    /// Throws if something that a new cluster needs has been deleted since the request was validated.
    private func checkReferences(of record: ClusterRecord, in state: DesiredState) throws {
        if let origin = record.origin { try checkIsRestorable(origin, in: state) }
        _ = try clusterParameterGroup(record.parameterGroup, for: record, in: state)
        _ = try subnetGroup(record.subnetGroup, in: state)
        try checkSecurityGroups(record.securityGroups, of: record.vpcID, in: state)
    }

    private func clusterParameterGroup(
        _ name: String, for cluster: ClusterRecord, in state: DesiredState
    ) throws(AWSError) -> ParameterGroupRecord {
        guard let found = state.parameterGroup(.cluster, name, offers) else {
            // Cluster operations use their own error code for a missing group.
            throw fault("DBClusterParameterGroupNotFoundFault", "DBClusterParameterGroup not found: \(name)")
        }
        try Self.checkFamily(of: found, is: cluster.family, for: "cluster")
        return found
    }

    private static func isSQLName(_ name: String, lengthMax: Int) -> Bool {
        name.utf8.count <= lengthMax && name.first?.isLetter == true
            && name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "_") }
    }

    private static func masterUsername(_ input: Input, _ engine: EngineKind) throws(AWSError) -> String {
        let name = try input.required("MasterUsername")
        let lengthMax = engine == .postgres ? 63 : 16
        guard isSQLName(name, lengthMax: lengthMax) else {
            throw .invalidValue(
                "MasterUsername \(name.prefix(100)) is not valid: it must begin with a letter and consist of "
                    + "at most \(lengthMax) letters, digits and underscores.")
        }
        // Readers log in as `rdsrepladmin`, which each writer recreates at startup.
        let names = ["rdsadmin", "rdsrepladmin", "mysql", "mariadb.sys", "borealis"]
        let reserved = names + (engine == .postgres ? ["admin", "public", "none"] : [])
        let isSystem = engine == .postgres && name.lowercased().hasPrefix("pg_")
        guard !reserved.contains(name.lowercased()), !isSystem else {
            throw .invalidValue("MasterUsername \(name) cannot be used as it is a reserved word used by the engine")
        }
        return name
    }

    static func databaseName(_ input: Input, _ engine: EngineKind) throws(AWSError) -> String? {
        guard let name = input.nonEmpty("DatabaseName") else { return nil }
        // PostgreSQL truncates longer names.
        let lengthMax = engine == .postgres ? 63 : 64
        guard isSQLName(name, lengthMax: lengthMax) else {
            throw .invalidValue(
                "DatabaseName must begin with a letter and contain only alphanumeric characters, at most \(lengthMax).")
        }
        // The engine's system schemas and templates. `postgres` is allowed: as at AWS, it exists and is left unchanged.
        let reserved =
            switch engine {
            case .postgres: ["template0", "template1", "rdsadmin"]
            case .mariadb: ["information_schema", "mysql", "performance_schema", "sys", "rdsadmin"]
            }
        guard !reserved.contains(name.lowercased()) else {
            throw .invalidValue("DatabaseName \(name) cannot be used. It is a reserved word for this engine")
        }
        return name
    }

    private func checkFixed(_ input: Input) throws(AWSError) {
        for (name, value, others) in Self.fixed {
            guard let wanted = input.string(name), wanted != value else { continue }
            guard others.contains(wanted) else { throw .invalidValue("Invalid value \(wanted) for \(name).") }
            throw .invalidCombination("\(name) \(wanted) is not supported by this region; use \(value).")
        }
        switch input.string("NetworkType") {
        case nil, "IPV4": break
        case "DUAL": throw fault("NetworkTypeNotSupported", "The network type DUAL is not supported; use IPV4.")
        case .some(let other): throw .invalidValue("Invalid value \(other) for NetworkType.")
        }
        try checkOptionGroup(input)
    }

    static func lifecycle(_ input: Input) throws(AWSError) -> String? {
        guard let lifecycle = input.string("EngineLifecycleSupport") else { return nil }
        guard lifecycles.contains(lifecycle) else {
            throw .invalidValue("Invalid value \(lifecycle) for EngineLifecycleSupport.")
        }
        return lifecycle
    }

    /// What creation and modification have in common.
    private func change(_ cluster: inout ClusterRecord, _ input: Input) throws {
        try checkFixed(input)
        if let lifecycle = try Self.lifecycle(input) { cluster.engineLifecycleSupport = lifecycle }
        if let port = try input.integer("Port", in: 1150...65535) { cluster.port = port }
        if let days = try input.integer("BackupRetentionPeriod", in: 1...35) { cluster.backupRetentionDays = days }
        try changeBacktrack(of: &cluster, input)
        try changeWindows(of: &cluster, input)
        if let type = input.string("StorageType") { try changeStorage(of: &cluster, to: type) }
        try Self.checkEncrypted(input)
        // The group that accompanies an upgrade applies when that is complete.
        if let group = input.string("DBClusterParameterGroupName"), cluster.upgrade == nil {
            cluster.parameterGroup = try clusterParameterGroup(group, for: cluster, in: state).name
        }
        if input.has("VpcSecurityGroupIds") {
            cluster.securityGroups = try securityGroups(input, "VpcSecurityGroupIds", of: cluster.vpcID, in: state)
        }
        if let flag = input.boolean("DeletionProtection") { cluster.isDeletionProtected = flag }
        if let flag = input.boolean("CopyTagsToSnapshot") { cluster.copiesTagsToSnapshots = flag }
        if let flag = input.boolean("AutoMinorVersionUpgrade") { cluster.upgradesMinorVersions = flag }
        if let flag = input.boolean("EnableHttpEndpoint") { cluster.hasHTTPEndpoint = flag }
        if let flag = input.boolean("EnableIAMDatabaseAuthentication"), flag != (cluster.hasTokenLogins ?? false) {
            cluster.hasTokenLogins = flag
        }
        if let scaling = input.structure("ServerlessV2ScalingConfiguration") {
            cluster.scaling = try ServerlessScaling(scaling, changing: cluster.scaling)
        }
        cluster.monitoring = try Monitoring.changing(cluster.monitoring, by: input)
        if let types = input.strings("EnableCloudwatchLogsExports") { cluster.logExports = try checked(types, cluster) }
        if let change = input.structure("CloudwatchLogsExportConfiguration") {
            let enabled = try checked(change.strings("EnableLogTypes") ?? [], cluster)
            let disabled = Set(try checked(change.strings("DisableLogTypes") ?? [], cluster))
            cluster.logExports = Set(cluster.logExports).subtracting(disabled).union(enabled).sorted()
        }
    }

    /// If only one window is given for a new cluster, the other moves from its default as needed to avoid an overlap.
    private func changeWindows(of cluster: inout ClusterRecord, _ input: Input) throws {
        let backup = try input.window("PreferredBackupWindow", isWeekly: false)
        let maintenance = try input.window("PreferredMaintenanceWindow", isWeekly: true)
        guard backup != nil || maintenance != nil else { return }
        if let backup { cluster.backupWindow = backup.text }
        if let maintenance { cluster.maintenanceWindow = maintenance.text }
        if cluster.status == .creating, Self.windowsOverlap(cluster) {
            if backup == nil, let maintenance { cluster.backupWindow = maintenance.successor.text }
            if maintenance == nil, let backup { cluster.maintenanceWindow = backup.successor.text }
        }
        guard !Self.windowsOverlap(cluster) else {
            throw AWSError.invalidValue("The backup window and maintenance window must not overlap.")
        }
    }

    private static func windowsOverlap(_ cluster: ClusterRecord) -> Bool {
        guard let backup = TimeWindow(cluster.backupWindow), let maintenance = TimeWindow(cluster.maintenanceWindow)
        else { return false }
        return backup.overlaps(maintenance)
    }

    private func changeStorage(of cluster: inout ClusterRecord, to type: String) throws {
        guard ["aurora", Self.ioOptimized].contains(type) else {
            throw fault(
                "StorageTypeNotSupportedFault",
                "The storage type \(type) is not supported; use aurora or \(Self.ioOptimized).")
        }
        if type == Self.ioOptimized, type != cluster.storageType, cluster.status != .creating {
            if let next = cluster.ioOptimizedNext, next > .now {
                throw AWSError.invalidCombination(
                    "The storage type of \(cluster.id) was changed to \(type) less than 30 days ago. "
                        + "Try again after \(next.iso8601).")
            }
            cluster.ioOptimizedNext = Timestamp(seconds: Timestamp.now.seconds + Self.ioOptimizedPauseSeconds)
        }
        cluster.storageType = type
    }

    private func checked(_ types: [String], _ cluster: ClusterRecord) throws -> [String] {
        for type in types where !cluster.engine.logTypes.contains(type) {
            throw AWSError.invalidCombination(
                "You cannot use the log type '\(type)' with engine \(cluster.engine.awsName).")
        }
        return types
    }

    // MARK: - Describe

    private func describeClusters(_ input: Input) throws -> AWSValue {
        let state = state
        var clusters = Array(state.clusters.values)
        if let name = input.nonEmpty("DBClusterIdentifier") {
            clusters = [try cluster(name, in: state)]
        }
        let filters = try Filters<ClusterRecord>(
            input,
            [
                "db-cluster-id": { names(of: $0) },
                "db-cluster-resource-id": { [$0.resourceID] },
                "engine": { [$0.engine.awsName] },
                "clone-group-id": { $0.cloneGroup.map { [$0] } ?? [] },
                "domain": { _ in [] },
            ])
        return try Page(input).answer(clusters.filter(filters.admits), as: "DBClusters", key: \.id) {
            describe($0, state)
        }
    }

    func describe(_ cluster: ClusterRecord, _ state: DesiredState) -> AWSValue {
        let members = state.members(of: cluster.id)
        var fields: [String: AWSValue] = [
            "AllocatedStorage": 1, "AvailabilityZones": AWSValue(account.zones),
            "BackupRetentionPeriod": .integer(Int64(cluster.backupRetentionDays)),
            "DBClusterIdentifier": .string(cluster.id), "DBClusterParameterGroup": .string(cluster.parameterGroup),
            "DBSubnetGroup": .string(cluster.subnetGroup), "Status": .string(cluster.shown(cluster.status)),
            "MultiAZ": .boolean(Set(members.map(\.zone)).count > 1), "Engine": .string(cluster.engine.awsName),
            "EngineVersion": .string(cluster.engineVersion), "Port": .integer(Int64(cluster.port)),
            "MasterUsername": .string(cluster.masterUsername), "PreferredBackupWindow": .string(cluster.backupWindow),
            "PreferredMaintenanceWindow": .string(cluster.maintenanceWindow), "ReadReplicaIdentifiers": [],
            "DBClusterMembers": .list(members.map { member($0, cluster, state) }),
            "VpcSecurityGroups": securityGroups(cluster), "DbClusterResourceId": .string(cluster.resourceID),
            "DBClusterArn": .string(account.arn(.cluster, cluster.id)), "AssociatedRoles": [],
            "IAMDatabaseAuthenticationEnabled": .boolean(cluster.hasTokenLogins == true),
            "ClusterCreateTime": .timestamp(cluster.created),
            "EnabledCloudwatchLogsExports": AWSValue(cluster.logExports), "EngineMode": "provisioned",
            "StorageType": .string(cluster.storageType), "DeletionProtection": .boolean(cluster.isDeletionProtected),
            "HttpEndpointEnabled": .boolean(cluster.hasHTTPEndpoint == true),
            "CopyTagsToSnapshot": .boolean(cluster.copiesTagsToSnapshots), "CrossAccountClone": false,
            "DomainMemberships": [], "TagList": AWSValue(tags: cluster.tags), "NetworkType": "IPV4",
            "ClusterScalabilityType": "standard",
            "AutoMinorVersionUpgrade": .boolean(cluster.upgradesMinorVersions),
        ]
        fields.merge(encryption(of: cluster)) { $1 }
        fields.merge(activity(of: cluster)) { $1 }
        fields.merge(describe(cluster.monitoring)) { $1 }
        if !cluster.host.isEmpty {
            fields["Endpoint"] = .string(cluster.host)
            fields["ReaderEndpoint"] = .string(cluster.readerHost ?? cluster.host)
        }
        let custom = state.endpoints.values.filter { $0.cluster == cluster.id }.sorted { $0.id < $1.id }
        if !custom.isEmpty { fields["CustomEndpoints"] = AWSValue(custom.compactMap(\.host)) }
        if let name = cluster.databaseName { fields["DatabaseName"] = .string(name) }
        if let global = state.globalCluster(listing: cluster, in: account.region) {
            fields["GlobalClusterIdentifier"] = .string(global.name)
        }
        if let group = cluster.cloneGroup { fields["CloneGroupId"] = .string(group) }
        if let lifecycle = cluster.engineLifecycleSupport { fields["EngineLifecycleSupport"] = .string(lifecycle) }
        if let window = cluster.restoreWindow {
            fields["EarliestRestorableTime"] = .timestamp(Timestamp(window.earliest))
            fields["LatestRestorableTime"] = .timestamp(Timestamp(window.latest))
        }
        if let window = cluster.backtrackWindow { fields["BacktrackWindow"] = .integer(Int64(window)) }
        if let moment = cluster.earliestBacktrack() {
            fields["EarliestBacktrackTime"] = .timestamp(Timestamp(moment))
        }
        if let moment = cluster.automaticRestart { fields["AutomaticRestartTime"] = .timestamp(moment) }
        if let moment = cluster.ioOptimizedNext {
            fields["IOOptimizedNextAllowedModificationTime"] = .timestamp(moment)
        }
        fields["ServerlessV2ScalingConfiguration"] = cluster.scaling?.described
        fields["MasterUserSecret"] = masterSecret(of: cluster, in: state)
        if cluster.isPasswordAsked { fields["PendingModifiedValues"] = ["MasterUserPassword": "****"] }
        if let upgrade = cluster.upgrade {
            fields["PendingModifiedValues"] = ["EngineVersion": .string(upgrade.engineVersion)]
        }
        return .structure(fields)
    }

    private func member(_ instance: InstanceRecord, _ cluster: ClusterRecord, _ state: DesiredState) -> AWSValue {
        [
            "DBInstanceIdentifier": .string(instance.id),
            "IsClusterWriter": .boolean(state.isWriter(instance, of: cluster)),
            "DBClusterParameterGroupStatus": .string(InstanceSettings(instance, cluster, state).clusterStatus),
            "PromotionTier": .integer(Int64(instance.promotionTier)),
        ]
    }

    func securityGroups(_ cluster: ClusterRecord) -> AWSValue {
        .list(cluster.securityGroups.map { ["VpcSecurityGroupId": .string($0), "Status": "active"] })
    }

    // MARK: - Modify

    private func modifyCluster(_ input: Input) async throws -> AWSValue {
        let name = try input.required("DBClusterIdentifier")
        try input.refuse(Self.unsupported)
        if let new = input.string("NewDBClusterIdentifier"),
            try await unadoptedNames().clusters.contains(new.lowercased())
        {
            throw clusterExists
        }
        let input = try await checkingInsights(input, of: cluster(name, in: state).engine)
        return try await update { state in
            var record = try cluster(name, in: state)
            let old = record
            // A protected cluster whose restore keeps failing could otherwise never be deleted.
            let onlyUnprotects =
                input.boolean("DeletionProtection") == false
                && input.hasOnly(["DBClusterIdentifier", "DeletionProtection", "ApplyImmediately"])
            if record.status != .creating || !onlyUnprotects { try checkAvailable(record) }
            if let port = input.integer("Port"), port != record.port {
                throw AWSError.invalidCombination("The port of an existing cluster cannot be changed in this region.")
            }
            record.upgrade = try upgrade(of: record, input, in: state)
            if let extra = ["MasterUserPassword", "ManageMasterUserPassword", "RotateMasterUserPassword"].first(
                where: input.has), let global = state.globalCluster(listing: record, in: account.region)
            {
                guard global.primary == account.region else {
                    throw AWSError.invalidCombination("\(extra) can only be changed on the primary cluster.")
                }
                guard !global.isHandingOver else {
                    throw invalidCluster("\(extra) cannot be changed during a switchover of \(global.name).")
                }
            }
            try change(&record, input)
            for member in state.members(of: record.id) {
                state.instances[member.id]?.monitoring = Monitoring.following(
                    member.monitoring, from: old.monitoring, to: record.monitoring, by: input)
            }
            try changePassword(of: &record, input, in: &state)
            if input.has("NewDBClusterIdentifier") {
                try checkAlone(record, in: state)
                try rename(&record, to: input.identifier("NewDBClusterIdentifier"), in: &state)
                if record.id != old.id && record.status == .available { record.status = .renaming }
            }
            // A new password is set once the cluster is available again.
            if record.upgrade != nil { record.status = .upgrading }
            if record != old && record.status == .available { record.status = .modifying }
            state.clusters[record.id] = record
            return ["DBCluster": describe(record, state)]
        }
    }

    private func rename(_ record: inout ClusterRecord, to id: String, in state: inout DesiredState) throws {
        guard id != record.id else { return }
        guard (try? cluster(id, in: state)) == nil else {
            throw clusterExists
        }
        let old = record.id
        for member in state.members(of: old) { state.instances[member.id]?.cluster = id }
        for endpoint in state.endpoints.values where endpoint.cluster == old {
            state.endpoints[endpoint.id]?.cluster = id
        }
        // Or they would be listed for the next cluster that takes the old name.
        for snapshot in state.snapshots.values where snapshot.cluster.resourceID == record.resourceID {
            state.snapshots[snapshot.id]?.cluster.id = id
        }
        state.clusters[old] = nil
        record.id = id
        if let secret = record.masterSecret {
            state.secrets[secret]?.tags = SecretRecord.tags(masterOf: record, account)
        }
        state.renameScalableTarget(old, to: id, account)
        state.renameSource("db-cluster", from: old, to: id)
        state.note(.clusterRenamed(from: old, to: id), cluster: record, account: account)
    }
}
