// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Cluster snapshots. A manual snapshot is kept until it is deleted, even after its cluster is gone.
extension RDSService {
    static let snapshotHandlers: [String: Handler] = [
        "CreateDBClusterSnapshot": { try await $0.createSnapshot($1) },
        "CopyDBClusterSnapshot": { try await $0.copySnapshot($1) },
        "DescribeDBClusterSnapshots": { try $0.describeSnapshots($1) },
        "DeleteDBClusterSnapshot": { try await $0.deleteSnapshot($1) },
        "DescribeDBClusterSnapshotAttributes": { try $0.describeSnapshotAttributes($1) },
        "ModifyDBClusterSnapshotAttribute": { _, _ in
            throw AWSError.notImplemented("A snapshot cannot be shared: this region has only one account.")
        },
    ]

    private static let snapshotTypes = ["automated", "manual", "shared", "public", "awsbackup"]

    private func createSnapshot(_ input: Input) async throws -> AWSValue {
        let id = try input.identifier("DBClusterSnapshotIdentifier")
        let clusterName = try input.required("DBClusterIdentifier")
        let tags = try input.tags()
        return try await update { state in
            let cluster = try cluster(clusterName, in: state)
            try checkAvailable(cluster)
            try checkFilled(cluster)
            let record = try makeSnapshot(id, of: cluster, tags: tags, in: &state)
            return ["DBClusterSnapshot": describe(record)]
        }
    }

    func checkFilled(_ cluster: ClusterRecord) throws(AWSError) {
        guard cluster.isUnfilled != true else {
            if state.isSecondary(cluster, in: account.region), !state.members(of: cluster.id).isEmpty {
                throw invalidCluster("The DB cluster \(cluster.id) is still copying its primary cluster.")
            }
            throw invalidCluster(
                "The DB cluster \(cluster.id) cannot be saved until a DB instance has started: "
                    + "create one, or do without the snapshot.")
        }
    }

    /// Requests a snapshot of a cluster's current data or, for a cluster being deleted, of its final data, if any.
    @discardableResult
    func makeSnapshot(
        _ id: String, of cluster: ClusterRecord, tags: [Tag], in state: inout DesiredState
    ) throws(AWSError) -> SnapshotRecord {
        // As at AWS, a snapshot with tags of its own gets none of the cluster's.
        let snapshot = SnapshotRecord(
            id: id, of: cluster, created: .now,
            tags: cluster.copiesTagsToSnapshots && tags.isEmpty ? cluster.tags : tags)
        try add(snapshot, to: &state)
        return snapshot
    }

    /// The copy shares the source's data, which is kept until both snapshots are deleted.
    private func copySnapshot(_ input: Input) async throws -> AWSValue {
        let id = try input.identifier("TargetDBClusterSnapshotIdentifier")
        let name = try input.required("SourceDBClusterSnapshotIdentifier")
        let tags = try input.tags()
        try input.refuse(["PreSignedUrl"])
        try await checkKey(of: snapshot(name, in: state).cluster)
        let masterKey = try await masterKey(input)
        return try await update { state in
            let source = try snapshot(name, in: state)
            try checkAvailable(source)
            var copy = SnapshotRecord(
                id: id, of: source.cluster, created: source.created,
                tags: input.boolean("CopyTags") == true ? source.tags.merging(tags) : tags)
            copy.cluster.masterKey = masterKey ?? source.cluster.masterKey
            copy.origin = source.content
            copy.source = source.id
            try add(copy, to: &state)
            return ["DBClusterSnapshot": describe(copy)]
        }
    }

    func checkAvailable(_ snapshot: SnapshotRecord) throws(AWSError) {
        guard snapshot.status == .available else {
            throw fault(
                "InvalidDBClusterSnapshotStateFault",
                "The snapshot \(snapshot.id) is not in available state: it is \(snapshot.status.rawValue).")
        }
        try checkIsOurs(snapshot)
    }

    private func checkIsOurs(_ snapshot: SnapshotRecord) throws(AWSError) {
        guard snapshot.isForeign != true else {
            throw fault(
                "InvalidDBClusterSnapshotStateFault",
                "This region's key ring cannot open the snapshot \(snapshot.id). "
                    + "Use or delete it in the region that created it.")
        }
    }

    private func add(_ snapshot: SnapshotRecord, to state: inout DesiredState) throws(AWSError) {
        let id = snapshot.id
        if let known = state.snapshots[id] {
            // Terraform recreates a snapshot without waiting for its deletion, and retries on this fault and message.
            throw known.status == .deleting
                ? invalidCluster("The snapshot \(id) is not currently in the available state: it is being deleted.")
                : fault("DBClusterSnapshotAlreadyExistsFault", "DB Cluster Snapshot \(id) already exists.")
        }
        guard state.snapshots.count < Quota.snapshots else {
            throw fault("SnapshotQuotaExceededFault", "The quota of \(Quota.snapshots) manual snapshots is reached.")
        }
        state.snapshots[id] = snapshot
        state.note(.snapshotCreating, snapshot: snapshot, account: account)
    }

    private func deleteSnapshot(_ input: Input) async throws -> AWSValue {
        let name = try input.required("DBClusterSnapshotIdentifier")
        return try await update { state in
            var record = try snapshot(name, in: state)
            guard !record.isAutomated else {
                throw fault("InvalidDBClusterSnapshotStateFault", "Only manual snapshots may be deleted.")
            }
            try checkIsOurs(record)
            guard record.status != .deleting, !state.isInUse(record) else {
                throw fault(
                    "InvalidDBClusterSnapshotStateFault",
                    "The snapshot \(record.id) is already being deleted, or is in use by a restore or a copy.")
            }
            record.wasAvailable = record.status == .available
            record.status = .deleting
            state.snapshots[record.id] = record
            return ["DBClusterSnapshot": describe(record)]
        }
    }

    // MARK: - Describe

    private func describeSnapshots(_ input: Input) throws -> AWSValue {
        let state = state
        var snapshots = state.snapshots.values + state.automatedSnapshots
        if let name = input.nonEmpty("DBClusterSnapshotIdentifier") {
            snapshots = [try snapshot(name, in: state)]
        }
        // Do not require the cluster to exist: this is how clients find a deleted cluster's final snapshot.
        if let name = input.nonEmpty("DBClusterIdentifier")?.lowercased() {
            snapshots = snapshots.filter { names(of: $0.cluster).contains(name) }
        }
        if let id = input.nonEmpty("DbClusterResourceId")?.lowercased() {
            snapshots = snapshots.filter { $0.cluster.resourceID.lowercased() == id }
        }
        if let type = input.nonEmpty("SnapshotType") {
            guard Self.snapshotTypes.contains(type) else {
                throw AWSError.invalidValue("Invalid snapshot type: \(type.prefix(100))")
            }
            snapshots = snapshots.filter { $0.type == type }
        }
        let filters = try Filters<SnapshotRecord>(
            input,
            [
                "db-cluster-id": { names(of: $0.cluster) },
                "db-cluster-snapshot-id": { [$0.id, account.arn(.snapshot, $0.id)] },
                "snapshot-type": { [$0.type] },
                "engine": { [$0.cluster.engine.awsName] },
            ])
        return try Page(input).answer(
            snapshots.filter(filters.admits), as: "DBClusterSnapshots", key: \.id, describe)
    }

    private func describe(_ snapshot: SnapshotRecord) -> AWSValue {
        var more: [String: AWSValue] = [
            "DBClusterSnapshotIdentifier": .string(snapshot.id), "Status": .string(snapshot.status.rawValue),
            "SnapshotCreateTime": .timestamp(snapshot.created), "SnapshotType": .string(snapshot.type),
            "PercentProgress": snapshot.status == .creating ? 0 : 100,
            "DBClusterSnapshotArn": .string(account.arn(.snapshot, snapshot.id)),
            "TagList": AWSValue(tags: snapshot.tags),
        ]
        if let source = snapshot.source {
            more["SourceDBClusterSnapshotArn"] = .string(account.arn(.snapshot, source))
        }
        return .structure(backedUpProperties(snapshot.cluster).merging(more) { $1 })
    }

    /// The source cluster's fields in the description of a snapshot or backup.
    func backedUpProperties(_ cluster: ClusterRecord) -> [String: AWSValue] {
        let properties: [String: AWSValue] = [
            "AvailabilityZones": AWSValue(account.zones), "DBClusterIdentifier": .string(cluster.id),
            "DbClusterResourceId": .string(cluster.resourceID), "ClusterCreateTime": .timestamp(cluster.created),
            "Engine": .string(cluster.engine.awsName), "EngineVersion": .string(cluster.engineVersion),
            "EngineMode": "provisioned", "LicenseModel": .string(cluster.engine.licenseModel),
            "MasterUsername": .string(cluster.masterUsername), "Port": .integer(Int64(cluster.port)),
            "VpcId": .string(cluster.vpcID), "AllocatedStorage": 1, "StorageType": .string(cluster.storageType),
            "IAMDatabaseAuthenticationEnabled": .boolean(cluster.hasTokenLogins == true),
            "BackupRetentionPeriod": .integer(Int64(cluster.backupRetentionDays)),
            "PreferredBackupWindow": .string(cluster.backupWindow),
        ]
        return properties.merging(encryption(of: cluster)) { $1 }
    }

    /// The names by which a filter can refer to a cluster.
    func names(of cluster: ClusterRecord) -> [String] { [cluster.id, account.arn(.cluster, cluster.id)] }

    private func describeSnapshotAttributes(_ input: Input) throws -> AWSValue {
        let record = try snapshot(input.required("DBClusterSnapshotIdentifier"), in: state)
        return [
            "DBClusterSnapshotAttributesResult": [
                "DBClusterSnapshotIdentifier": .string(record.id),
                "DBClusterSnapshotAttributes": [["AttributeName": "restore", "AttributeValues": []]],
            ]
        ]
    }
}
