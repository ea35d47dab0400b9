// SPDX-License-Identifier: Apache-2.0

internal import Backup
internal import Endpoints
internal import Engines
internal import Keyring
internal import Threads

/// Creating and removing clusters.
extension Supervisor {
    func cluster(_ id: String) throws -> ClusterRecord {
        guard let found = try setup.metadata.cluster(id) else { throw RegionError.noCluster(id) }
        return found
    }

    /// - Throws: what the operator must do before the cluster's writer can start
    func checkHasWriter(_ cluster: ClusterRecord) throws {
        guard try setup.metadata.instance(cluster.writer)?.isRunning == true else { throw try noWriter(in: cluster.id) }
        if let obstacle = setup.engineObstacle(to: cluster) { throw obstacle }
        if let obstacle = setup.keyObstacle(to: cluster) { throw obstacle }
    }

    /// The error for a cluster whose writer is missing or stopped.
    func noWriter(in cluster: String) throws -> RegionError {
        if try setup.metadata.instances(of: cluster).isEmpty { return .noInstance(in: cluster) }
        return RegionError("\(cluster) is stopped", remedy: "run `aws rds start-db-cluster` first")
    }

    /// - Returns: the address of the writer endpoint
    func ensureCluster(_ request: ClusterRequest, emit: (AdminReply) -> Bool) throws -> String {
        let content = try content(for: request, emit: emit)
        defer { if let clone = content?.clone { giveUp(clone.volume) } }
        // Preparation may have taken an hour. A cluster created after its removal command would never be removed.
        guard content == nil || emit(.dataIsReady) else {
            throw RegionError("the client has disconnected", remedy: "request the cluster again")
        }
        return try exclusively { try ensureCluster(request, content) }
    }

    /// The initial content of a new cluster; nil for a new database, or if the cluster exists. This can be slow.
    private func content(for request: ClusterRequest, emit: (AdminReply) -> Bool) throws -> ClusterContent? {
        guard let restore = request.restore else { return nil }
        if let known = try setup.metadata.cluster(request.cluster) {
            if setup.isWanted(known) { return nil }
            // The status omits such a cluster, so the caller took its name to be free.
            throw RegionError(
                "cluster \(known.id) already exists, but is not running because of --no-demo or --engine",
                remedy: "choose another name")
        }
        guard restore.isClone != true else {
            return .shared(try clone(named(restore.source), under: request.masterKey, emit: emit))
        }
        return .copy(try waitingForObjectStore { try backups.origin(of: restore, durableEnd) })
    }

    private func ensureCluster(_ request: ClusterRequest, _ content: ClusterContent?) throws -> String {
        let id = request.cluster
        let known = try setup.metadata.cluster(id)
        let isTaken = try known != nil || setup.metadata.clusters().contains { $0.apiName == id }
        guard !isTaken || request.isFromCommandLine != true else {
            throw RegionError("cluster \(id) already exists", remedy: "choose another name")
        }
        let cluster = try known ?? makeCluster(request, content)
        // Also for an existing cluster: the supervisor may have crashed right after inserting it.
        try setup.completeManagedCluster(cluster)
        CrashPoint.pass("cluster-recorded")
        try setup.saveRoles()
        CrashPoint.pass("cluster-prepared")
        return try shownHost(EndpointRecord.id(.writer, of: id), orElse: cluster.host)
    }

    private func makeCluster(_ request: ClusterRequest, _ content: ClusterContent?) throws -> ClusterRecord {
        let (id, note) = (request.cluster, content?.note)
        let known = try note.map { note in
            try setup.keyring.unwrapText(note.password, context: WrapContext.password(of: note.cluster))
        }
        guard let engine = note.flatMap({ EngineKind(rawValue: $0.engine) }) ?? request.engine,
            let port = request.port ?? note?.port, let superuser = note?.superuser ?? request.superuser,
            let password = known ?? request.password
        else {
            throw RegionError(
                "the request for \(id) is incomplete", remedy: "use the same borealis version on both sides")
        }
        let installed = try setup.installed(engine, note.map(\.majorVersion) ?? request.majorVersion)
        let assigned = try Self.settings(request.assignments ?? [], for: engine, installed)
        var inherited = note?.settings ?? [:]
        for name in Set((request.omitted ?? []).map(engine.settingName)) {
            guard inherited.removeValue(forKey: name) != nil else {
                throw RegionError("the source of \(id) has no saved setting \(name)", remedy: "omit --unset \(name)")
            }
        }
        let masterKey = note?.dataKey.masterKey
        try checkKeys([request.masterKey, masterKey])
        // A node replacement covers only the clusters that exist at the time.
        if let clone = content?.clone, try clone.nodes != setup.metadata.nodes().placement {
            throw RegionError("a storage node is being replaced", remedy: "clone the cluster again after that")
        }
        let source = try setup.metadata.cluster(note?.cluster)
        let allowed = request.isFromCommandLine == true ? source?.allowed : request.allowed
        let cluster = try setup.createManagedCluster(
            id, engine, majorVersion: installed.majorVersion, port: port, superuser: superuser, password: password,
            backupDays: request.backupDays ?? max(RegionDefaults.backupDays, source?.backupDays ?? 0),
            allowed: allowed, masterKey: request.masterKey ?? masterKey, origin: content?.backup,
            clone: content?.clone?.volume,
            settings: inherited.merging(assigned) { $1 })
        CrashPoint.pass("cluster-inserted")
        return cluster
    }

    /// A cluster with a misspelt setting would never start. Those with a dot belong to extensions, or are ours.
    private static func settings(_ assignments: [String], for engine: EngineKind, _ installed: InstalledEngine) throws
        -> [(String, String)]
    {
        try assignments.map(engine.parseSetting).map { name, value in
            if engine == .postgres, !name.contains("."), PostgresEngine.lacks(setting: name, in: installed) {
                throw RegionError("PostgreSQL has no setting \(name)", remedy: "correct --set \(name)")
            }
            return (name, value)
        }
    }

    /// The cluster to delete, or nil if it is already deleted.
    func clusterWithoutInstances(_ id: String) throws -> ClusterRecord? {
        guard try setup.metadata.instances(of: id).isEmpty else {
            throw RegionError("the cluster \(id) still has instances", remedy: "remove them first")
        }
        return try setup.metadata.cluster(id)
    }

    func removeCluster(_ id: String, keepsBackups: Bool) throws {
        guard let cluster = try clusterWithoutInstances(id) else { return }
        if keepsBackups { try backups.checkLastBackup(of: cluster) }
        if !cluster.isManaged { try setup.metadata.set(RegionSetup.removedSetting, to: id) }
        try setup.metadata.removeCluster(id, keepingBackups: keepsBackups ? cluster.backupDays : 0)
        CrashPoint.pass("cluster-forgotten")
        if cluster.host == RegionDefaults.host { Ports.release(cluster.port) }
        try setup.saveRoles()
        backups.leftovers.signal()
        // A cluster with the same port inherits the machine addresses, which affects its tokens and certificates.
        for heir in try setup.metadata.clusters() where setup.servesAtMachines && heir.port == cluster.port {
            try tellInstances(of: heir.id)
        }
    }

}
