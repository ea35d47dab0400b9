// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines
internal import Foundation

/// Restores, clones and automated backups. As at AWS, a restored cluster has its source's master user and starts with
/// no instances.
extension RDSService {
    static let restoreHandlers: [String: Handler] = [
        "RestoreDBClusterFromSnapshot": { try await $0.restoreFromSnapshot($1) },
        "RestoreDBClusterToPointInTime": { try await $0.restoreToPointInTime($1) },
        "DescribeDBClusterAutomatedBackups": { try $0.describeAutomatedBackups($1) },
        "DeleteDBClusterAutomatedBackup": { try await $0.deleteAutomatedBackup($1) },
    ]

    private static let clone = "copy-on-write"
    private static let restoreTypes = ["full-copy", clone]

    /// The cluster whose data a call restores or copies, as recorded at the time. Nil for other calls, or if the source
    /// is not found.
    func original(of operation: String, _ input: Input) -> ClusterRecord? {
        let ofSnapshot = { (member: String) in try? snapshot(input.required(member), in: state).cluster }
        switch operation {
        case "RestoreDBClusterFromSnapshot": return ofSnapshot("SnapshotIdentifier")
        case "CopyDBClusterSnapshot": return ofSnapshot("SourceDBClusterSnapshotIdentifier")
        case "RestoreDBClusterToPointInTime": return try? sourceOfAnyStatus(input, in: state).cluster
        default: return nil
        }
    }

    /// Throws if the snapshot, the backups or the cluster are gone or being deleted.
    func checkIsRestorable(_ origin: ClusterOrigin, in state: DesiredState) throws {
        switch origin {
        case .snapshot(let name):
            guard let snapshot = state.snapshots.values.first(where: { $0.planeID == name }) else {
                throw fault("DBClusterSnapshotNotFoundFault", "The DB cluster snapshot has been deleted.")
            }
            try checkAvailable(snapshot)
        case .backups(let name, _), .clone(let name):
            let source = sources(in: state).first { $0.name == name }
            guard let source, source.isRetained || source.cluster.status != .deleting else { throw noBackup(of: name) }
        }
    }

    // MARK: - From a snapshot

    private func restoreFromSnapshot(_ input: Input) async throws -> AWSValue {
        let snapshot = try snapshot(input.required("SnapshotIdentifier"), in: state)
        let offer = try offer(input.required("Engine"), version: nil)
        guard snapshot.cluster.engine == offer.kind else {
            throw AWSError.invalidCombination(
                "The engine \(offer.name) doesn't match the engine of the DB cluster snapshot, "
                    + "\(snapshot.cluster.engine.awsName).")
        }
        try checkAvailable(snapshot)
        let needed = try self.offer(for: snapshot.cluster, version: input.string("EngineVersion"))
        var cluster = try await newCluster(input, needed)
        if !input.has("Port") { cluster.port = snapshot.cluster.port }
        return try await add(cluster, like: snapshot.cluster, from: snapshot.content, input)
    }

    private func add(
        _ new: ClusterRecord, like source: ClusterRecord, from origin: ClusterOrigin, _ input: Input
    ) async throws -> AWSValue {
        var cluster = new
        cluster.origin = origin
        try await checkKey(of: source)
        cluster.masterKey = try await masterKey(input) ?? source.masterKey
        cluster.masterUsername = source.masterUsername
        // A password that was set while the source had no instance is not in its data yet. One that is still
        // being rotated in is unknown to users, and the copy gets no secret to publish it.
        let pending = source.isPasswordUnpublished == true ? nil : source.password
        cluster.password = try pending.map {
            try secrets.seal(secrets.open($0, context: source.resourceID), context: cluster.resourceID)
        }
        if !input.has("BackupRetentionPeriod") { cluster.backupRetentionDays = max(1, source.backupRetentionDays) }
        // The source's databases come with its data. A requested database is created if it is missing.
        let database = try Self.databaseName(input, source.engine)
        cluster.databaseName = database ?? source.databaseName
        cluster.isDatabaseMade = database == nil && source.isDatabaseMade
        return try await add(cluster)
    }

    // MARK: - To a point in time

    private func restoreToPointInTime(_ input: Input) async throws -> AWSValue {
        if let type = input.nonEmpty("RestoreType"), !Self.restoreTypes.contains(type) {
            throw AWSError.invalidValue("Invalid value \(type.prefix(100)) for RestoreType.")
        }
        let source = try source(input, in: state)
        let moment = try moment(input, source)
        var origin = ClusterOrigin.backups(of: source.name, at: moment)
        if input.string("RestoreType") == Self.clone {
            try await checkKey(of: source.cluster)
            try checkClonable(source)
            origin = .clone(of: source.name)
        }
        var cluster = try await newCluster(input, offer(for: source.cluster))
        // As at AWS, a full copy also inherits the clone group.
        cluster.cloneGroup = source.cluster.cloneGroup
        return try await add(cluster, like: source.cluster, from: origin, input)
    }

    /// A clone shares the source's volume, so the source must exist. As at AWS, it also needs an instance.
    private func checkClonable(_ source: Source) throws(AWSError) {
        let cluster = source.cluster
        guard !source.isRetained else {
            throw fault(
                "DBClusterNotFoundFault",
                "DBCluster \(cluster.id) not found. To restore a deleted DB cluster, use RestoreType full-copy.")
        }
        try checkAvailable(cluster)
        guard !state.members(of: cluster.id).isEmpty else {
            throw invalidCluster("The DB cluster \(cluster.id) has no DB instance, and cannot be cloned.")
        }
    }

    /// A cluster that may have backups.
    private struct Source {
        let cluster: ClusterRecord
        /// The data plane's name for the cluster, or for its retained backups.
        let name: String
        /// Nil before its first backup.
        let window: RestoreWindow?
        /// Whether the cluster has been deleted and only its backups remain.
        let isRetained: Bool
    }

    private func sources(in state: DesiredState) -> [Source] {
        let live = state.clusters.values.map {
            Source(cluster: $0, name: $0.planeID, window: $0.restoreWindow, isRetained: false)
        }
        let retained = state.retainedBackups.values.filter { $0.isDeleted != true }.compactMap { backup in
            backup.window.map { Source(cluster: backup.cluster, name: $0.volume, window: $0, isRetained: true) }
        }
        return live + retained
    }

    /// - Parameter id: the cluster's resource ID
    private func source(_ id: String, in state: DesiredState) throws(AWSError) -> Source {
        let found = sources(in: state).first { $0.cluster.resourceID.lowercased() == id.lowercased() }
        guard let found else { throw noBackup(of: id) }
        return found
    }

    private func noBackup(of name: String) -> AWSError {
        fault("DBClusterAutomatedBackupNotFoundFault", "No automated backup of \(name.prefix(200)) was found.")
    }

    private func sourceOfAnyStatus(_ input: Input, in state: DesiredState) throws -> Source {
        let id = input.string("SourceDbClusterResourceId") ?? ""
        let wanted = try id.isEmpty ? cluster(input.required("SourceDBClusterIdentifier"), in: state).resourceID : id
        return try source(wanted, in: state)
    }

    private func source(_ input: Input, in state: DesiredState) throws -> Source {
        let found = try sourceOfAnyStatus(input, in: state)
        let hasData =
            found.cluster.isUnfilled != true
            || found.cluster.hasFormerData == true && state.members(of: found.cluster.id).isEmpty
        guard found.isRetained || hasData && found.cluster.status != .deleting else {
            throw invalidCluster(
                "The DB cluster \(found.cluster.id) is being deleted or reseeded, or has no data until a DB instance starts."
            )
        }
        return found
    }

    /// The requested restore time, or nil for the latest state.
    private func moment(_ input: Input, _ source: Source) throws(AWSError) -> Date? {
        let isNewest = input.boolean("UseLatestRestorableTime") == true
        guard let moment = input.timestamp("RestoreToTime") else {
            guard isNewest else {
                throw .invalidCombination("RestoreToTime is required unless UseLatestRestorableTime is specified.")
            }
            return nil
        }
        guard !isNewest, input.string("RestoreType") != Self.clone else {
            throw .invalidCombination(
                "RestoreToTime cannot be specified with UseLatestRestorableTime or with RestoreType \(Self.clone).")
        }
        guard let window = source.window else {
            throw fault(
                "InvalidRestoreFault", "\(source.cluster.id) has no backup yet: specify UseLatestRestorableTime.")
        }
        // Writes since a live cluster's last backup are backed up on demand.
        let (earliest, latest) = (Timestamp(window.earliest), source.isRetained ? Timestamp(window.latest) : .now)
        guard earliest <= moment, moment <= latest else {
            throw fault(
                "InvalidRestoreFault",
                "\(source.cluster.id) can only be restored to a time from \(earliest.iso8601) to \(latest.iso8601).")
        }
        // Clients see the earliest time truncated to milliseconds, so clamp to the exact value.
        return max(moment.date, window.earliest)
    }

    // MARK: - Automated backups

    private func describeAutomatedBackups(_ input: Input) throws -> AWSValue {
        var backups = sources(in: state).filter { $0.window != nil }
        for member in ["DbClusterResourceId", "DBClusterIdentifier"] {
            guard let name = input.nonEmpty(member)?.lowercased() else { continue }
            // Each member means only what it means to the authorization.
            backups = backups.filter {
                name == (member == "DBClusterIdentifier" ? $0.cluster.id : $0.cluster.resourceID.lowercased())
            }
            guard !backups.isEmpty else { throw noBackup(of: name) }
        }
        let filters = try Filters<Source>(
            input,
            [
                "status": { [Self.status($0)] }, "db-cluster-id": { names(of: $0.cluster) },
                "db-cluster-resource-id": { [$0.cluster.resourceID] },
            ])
        return try Page(input).answer(
            backups.filter(filters.admits),
            as: "DBClusterAutomatedBackups", key: \.cluster.resourceID, describe)
    }

    /// Snapshots and the data that they need are kept.
    private func deleteAutomatedBackup(_ input: Input) async throws -> AWSValue {
        let id = try input.required("DbClusterResourceId")
        return try await update { state in
            let backup = try source(id, in: state)
            guard backup.isRetained else {
                throw fault(
                    "InvalidDBClusterAutomatedBackupStateFault",
                    "The automated backup of \(backup.cluster.id) is active: delete the DB cluster first.")
            }
            guard !state.isRestoringBackups(of: backup.name) else {
                throw fault(
                    "InvalidDBClusterAutomatedBackupStateFault",
                    "The automated backup of \(backup.cluster.id) is being restored.")
            }
            state.retainedBackups[backup.cluster.resourceID]?.isDeleted = true
            return ["DBClusterAutomatedBackup": describe(backup)]
        }
    }

    private static func status(_ backup: Source) -> String { backup.isRetained ? "retained" : "active" }

    private func describe(_ backup: Source) -> AWSValue {
        var fields = backedUpProperties(backup.cluster)
        fields["Status"] = .string(Self.status(backup))
        fields["Region"] = .string(account.region)
        fields["DBClusterArn"] = .string(account.arn(.cluster, backup.cluster.id))
        fields["TagList"] = AWSValue(tags: backup.cluster.tags)
        if let window = backup.window {
            fields["RestoreWindow"] = [
                "EarliestTime": .timestamp(Timestamp(window.earliest)),
                "LatestTime": .timestamp(Timestamp(window.latest)),
            ]
        }
        return .structure(fields)
    }
}
