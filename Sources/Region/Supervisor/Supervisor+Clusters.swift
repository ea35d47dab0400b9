// SPDX-License-Identifier: Apache-2.0

internal import Backup
internal import Endpoints
internal import Engines
internal import Foundation
internal import Glibc
internal import Keyring
internal import Logging
internal import Synchronization
internal import Threads
internal import VolumeModel

extension Supervisor {
    /// Applies a control plane command: first to the metadata, which governs the next start, then to the processes.
    ///
    /// Does not wait for engines; the status shows their progress. Returns the address for the reply.
    ///
    /// - Parameter content: the result of `prepare`
    func perform(_ command: ClusterCommand, _ content: ClusterContent?) throws -> String? {
        switch command.action {
        case .ensureCluster: return try ensureCluster(command, content)
        case .removeCluster: try removeCluster(try named(command.cluster), keepsBackups: command.keepsBackups ?? false)
        case .setBackupDays:
            try setup.metadata.setBackupDays(command.backupDays ?? 1, cluster: try named(command.cluster))
            try setup.saveCopies()
        case .setAPIName:
            if let instance = command.instance {
                try setup.metadata.setAPIName(command.apiName, instance: instance)
            } else {
                try setup.metadata.setAPIName(command.apiName, cluster: try named(command.cluster))
            }
            try setup.saveCopies()
        case .setAllowed:
            let id = try named(command.cluster)
            try setup.metadata.setAllowed(command.allowed, cluster: id)
            guard !setup.hosts.isEmpty else {
                try setup.saveCopies()
                break
            }
            try saveAndTellInstances(of: id)
        case .setLogins:
            let id = try named(command.cluster)
            try setup.setLogins(command.logins, of: id)
            try saveAndTellInstances(of: id)
        case .setPause:
            try setup.metadata.setPause(after: command.pauseSeconds ?? 0, cluster: try named(command.cluster))
            try setup.saveCopies()
        case .setBacktrack:
            try setup.metadata.setBacktrack(seconds: command.backtrackSeconds ?? 0, cluster: try named(command.cluster))
            try setup.saveCopies()
        case .retainBackups:
            let cluster = try clusterWithoutInstances(try named(command.cluster))
            if let cluster { try backups.checkLastBackup(of: cluster) }
        case .removeBackups: try removeBackups(of: try named(command.volume))
        case .ensureSnapshot, .copySnapshot, .removeSnapshot, .failover, .backtrack, .upgrade, .describeSource,
            .removeInstance:
            break
        case .setGlobalPart: try setGlobalPart(command)
        case .setPassword: try setPassword(command)
        case .ensureInstance: try ensureInstance(command)
        case .retireInstance:
            let id = try named(command.instance)
            retired.withLock { _ = $0.insert(id) }
        case .configureInstance: try configure(command)
        case .ensureEndpoint:
            guard let endpoint = command.endpoint else { throw Self.unclear }
            return try ensureEndpoint(endpoint)
        case .removeEndpoint: try removeEndpoint(try named(command.endpoint?.name))
        case .proxyHost:
            return try setup.chooseEndpointHost("proxy:\(try named(command.proxy?.name))", port: command.port ?? 0)
        case .networkHost:
            let owner = NetworkAddressRecord.owner(proxy: try named(command.proxy?.name))
            return try setup.networkHost(of: owner, port: command.port ?? 0)
        case .releaseNetworkHost:
            try setup.metadata.removeNetworkAddress(
                of: NetworkAddressRecord.owner(proxy: try named(command.proxy?.name)))
        case .ensureProxy:
            guard let proxy = command.proxy else { throw Self.unclear }
            return try ensureProxy(proxy) ? "listening" : nil
        case .removeProxy: removeProxy(try named(command.proxy?.name))
        }
        return nil
    }

    func named(_ text: String?) throws -> String {
        guard let text, !text.isEmpty else { throw Self.unclear }
        return text
    }

    // MARK: - Clusters

    func cluster(_ id: String) throws -> ClusterRecord {
        guard let found = try setup.metadata.cluster(id) else {
            throw RegionError("there is no cluster \(id)", remedy: "see `borealis status`")
        }
        return found
    }

    /// - Throws: what the operator must do before the cluster's writer can start
    func checkHasWriter(_ cluster: ClusterRecord) throws {
        guard try setup.metadata.instance(cluster.writer)?.isRunning == true else { throw try noWriter(in: cluster.id) }
        if let obstacle = setup.keyObstacle(to: cluster) { throw obstacle }
    }

    /// The error for a cluster whose writer is missing or stopped.
    func noWriter(in cluster: String) throws -> RegionError {
        if try setup.metadata.instances(of: cluster).isEmpty { return .noInstance(in: cluster) }
        return RegionError("\(cluster) is stopped", remedy: "run `aws rds start-db-cluster` first")
    }

    private func ensureCluster(_ command: ClusterCommand, _ content: ClusterContent?) throws -> String {
        let id = try named(command.cluster)
        let known = try setup.metadata.cluster(id)
        guard known == nil || command.mustBeNew != true else {
            throw RegionError("cluster \(id) already exists", remedy: "choose another name")
        }
        let cluster = try known ?? makeCluster(id, command, content)
        // Also for an existing cluster: the supervisor may have crashed right after inserting it.
        try setup.completeManagedCluster(cluster)
        CrashPoint.pass("cluster-recorded")
        try setup.saveRoles()
        CrashPoint.pass("cluster-prepared")
        return try shownHost(EndpointRecord.id(.writer, of: id), orElse: cluster.host)
    }

    private func makeCluster(_ id: String, _ command: ClusterCommand, _ content: ClusterContent?) throws
        -> ClusterRecord
    {
        let note = content?.note
        let known = try note.map { note in
            try setup.keyring.unwrapText(note.password, context: WrapContext.password(of: note.cluster))
        }
        guard let engine = note.flatMap({ EngineKind(rawValue: $0.engine) }) ?? command.engine,
            let port = command.port ?? note?.port, let superuser = note?.superuser ?? command.superuser,
            let password = known ?? command.password
        else {
            throw RegionError(
                "the request for \(id) is incomplete", remedy: "use the same borealis version on both sides")
        }
        let installed = try setup.installed(engine, note.map(\.majorVersion) ?? command.majorVersion)
        let assigned = try Self.settings(command.assignments ?? [], for: engine, installed)
        let masterKey = note?.dataKey.masterKey
        try checkKeys([command.masterKey, masterKey])
        // A node replacement covers only the clusters that exist at the time.
        if let clone = content?.clone, try clone.nodes != setup.metadata.nodes().placement {
            throw RegionError("a storage node is being replaced", remedy: "clone the cluster again after that")
        }
        let source = try setup.metadata.cluster(note?.cluster)
        // The command line knows no security groups, and the control plane may not be there to apply the default one.
        let allowed = command.mustBeNew == true ? source?.allowed : command.allowed
        let cluster = try setup.createManagedCluster(
            id, engine, majorVersion: installed.majorVersion, port: port, superuser: superuser, password: password,
            backupDays: command.backupDays ?? max(RegionDefaults.backupDays, source?.backupDays ?? 0),
            allowed: allowed, masterKey: command.masterKey ?? masterKey, origin: content?.backup,
            clone: content?.clone?.volume,
            settings: (note?.settings ?? [:]).merging(assigned) { $1 })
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
    private func clusterWithoutInstances(_ id: String) throws -> ClusterRecord? {
        guard try !setup.metadata.instances().contains(where: { $0.cluster == id }) else {
            throw RegionError("the cluster \(id) still has instances", remedy: "remove them first")
        }
        return try setup.metadata.cluster(id)
    }

    private func removeCluster(_ id: String, keepsBackups: Bool) throws {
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

    private func setPassword(_ command: ClusterCommand) throws {
        let id = try named(command.cluster)
        guard let password = command.password else {
            throw RegionError("the request has no password", remedy: "specify one")
        }
        try setup.setPassword(password, of: id)
        try setup.saveRoles()
        try tellInstances(of: id)
    }

    /// Sends a cluster's current settings to its instances. If this fails, `retell` tries again.
    ///
    /// - Parameter changed: an instance that the caller handles. The others learn from this whether the cluster has
    ///   readers, and the minimum limits that readers need.
    func tellInstances(of cluster: String, except changed: String? = nil) throws {
        try retellingOnError(cluster) {
            for instance in try setup.metadata.instances()
            where instance.cluster == cluster && instance.id != changed && instance.isRunning {
                try adopt(instance, keyKnown: true)
            }
        }
    }

    /// Like `tellInstances`, after saving the settings files. A repeated command may find nothing left to change in the
    /// metadata, so it is `retell` that makes up for a failure.
    func saveAndTellInstances(of cluster: String) throws {
        try retellingOnError(cluster) { try setup.saveRoles() }
        try tellInstances(of: cluster)
    }

    private func retellingOnError(_ cluster: String, _ body: () throws -> Void) throws {
        do { try body() } catch {
            outdated.insert(cluster)
            throw error
        }
    }

    // MARK: - Instances

    private func ensureInstance(_ command: ClusterCommand) throws {
        let id = try named(command.instance)
        let cluster = try named(command.cluster)
        let known = try setup.metadata.instance(id)
        guard known != nil || command.mustExist != true else { return }
        var record = known ?? InstanceRecord(id: id, cluster: cluster)
        guard record.cluster == cluster, known == nil || command.mustBeNew != true else {
            throw RegionError("\(id) is an instance of \(record.cluster)", remedy: "choose another name")
        }
        record.isRunning = command.isRunning ?? true
        if record.isRunning { record.isLeaving = false }
        record.generation = max(record.generation, command.generation ?? 0)
        record.settings = command.settings ?? record.settings
        record.tier = command.tier ?? record.tier
        record.memoryBytes = command.memoryBytes ?? record.memoryBytes
        record.instanceClass = command.instanceClass ?? record.instanceClass
        if record != known {
            if known == nil {
                // A reader added outside the API would run without a writer, or never start.
                if !command.ensuresInstanceForAPI, try !setup.metadata.instances(of: cluster).isEmpty {
                    try checkHasWriter(self.cluster(cluster))
                }
                let zones = command.zone.map { [$0] + (command.fallbackZones ?? []) } ?? []
                let down = RegionDefaults.zones.filter(isDown(zone:))
                try setup.completeNewInstance(&record, zones: zones, down: down)
                try hosts[record.zone]?.checkIsUnused(instance: id)
                if let cluster = try setup.metadata.cluster(cluster) {
                    backups.reopen(cluster.volume)
                    // The API numbers its starts, and gives all settings itself.
                    if record.generation == 0 {
                        record.settings = try inheritedSettings(in: cluster).merging(record.settings) { $1 }
                    }
                }
            }
            // Otherwise a writer that is started again would count as lost from the save until its first report.
            if known?.isRunning == false { memory.withLock { $0.excuseAbsence(of: id) } }
            try setup.metadata.save(record)
            CrashPoint.pass("instance-recorded")
        }
        // A retry of this command would find nothing changed.
        try retellingOnError(cluster) { try announce(record, after: known) }
    }

    /// What a reader added outside the API starts from. The API keeps a cluster's parameters in the settings of each
    /// instance, and the reader must not serve without them: they may demand TLS.
    private func inheritedSettings(in cluster: ClusterRecord) throws -> [String: String] {
        let members = try setup.metadata.instances(of: cluster.id)
        guard members.contains(where: { $0.generation > 0 }),
            let writer = members.first(where: { $0.id == cluster.writer })
        else { return [:] }
        // The activity setting names the writer.
        return writer.settings.filter { $0.key != ActivityIdentity.setting }
    }

    /// - Parameter before: nil if the instance is new
    private func announce(_ record: InstanceRecord, after before: InstanceRecord?) throws {
        if record != before {
            try setup.saveRoles()
            CrashPoint.pass("instance-prepared")
        }
        // A request to run an instance resumes a paused cluster, which starts all its instances from their records.
        // A volume exchange does the same when it ends, and waiting for that here would block all other commands.
        if record.isRunning, try isStoppedForExchange(record.cluster) || resume(record.cluster) { return }
        if before == nil { try settleWriter(for: record) }
        if let before, record.settings != before.settings { try tellReaders(of: record) }
        if record.isRunning { try adopt(record) } else { try release(record.id) }
        if record.isRunning { CrashPoint.pass("instance-told") }
        if before == nil { try tellInstances(of: record.cluster, except: record.id) }
    }

    /// A new reader recovers from the writer's latest checkpoint, which after a bulk load may mean gigabytes of log.
    private func settleWriter(for record: InstanceRecord) throws {
        guard let writer = try setup.metadata.cluster(record.cluster)?.writer,
            writer != record.id, heard(of: writer)?.status.phase == .available
        else { return }
        settle(writer)
    }

    /// Brings the settings files and a cluster's processes up to date with the metadata. If this fails, `retell` tries
    /// again. The caller holds `commandLock`.
    func tellMembers(of cluster: String) throws {
        _ = outdated.remove(cluster)
        try retellingOnError(cluster) {
            try setup.saveRoles()
            let writer = try self.cluster(cluster).writer
            let members = try setup.metadata.instances(of: cluster).filter(\.isRunning)
            // The writer comes last: see `tellReaders`.
            for member in members.filter({ $0.id != writer }) + members.filter({ $0.id == writer }) {
                if try setup.mayRun(member) { try adopt(member) } else { try release(member.id) }
            }
        }
    }

    /// Passes on a recorded change that an error kept from a cluster's processes. That error was already reported.
    /// - Parameter retries: each attempt copies the metadata, and other work waits until those copies are complete
    func retell(_ cluster: ClusterRecord, _ retries: inout RetrySchedule) {
        guard outdated.contains(cluster.id), !cluster.isPaused, (try? setup.writeRoles()) != nil,
            cluster.failover?.isComplete != false, retries.takeTurn(cluster.id)
        else { return }
        try? commandLock.withLock { _ in
            // Pauses and failovers tell the instances in their own order.
            let cluster = try self.cluster(cluster.id)
            if !cluster.isPaused, cluster.failover?.isComplete != false { try tellMembers(of: cluster.id) }
        }
    }

    /// A reader needs its writer's limits when it is next mounted.
    private func tellReaders(of record: InstanceRecord) throws {
        let isWriter = try setup.metadata.clusters().contains { $0.writer == record.id }
        if isWriter { try tellInstances(of: record.cluster, except: record.id) }
    }

    /// The cluster that must fail over before an instance is removed: the one it writes, if that has a running reader.
    /// No reader runs before the volume is filled.
    private func clusterToFailOver(from id: String) throws -> String? {
        guard let cluster = try setup.metadata.clusters().first(where: { $0.writer == id }), cluster.state == .available
        else { return nil }
        let running = try setup.metadata.instances(of: cluster.id).filter(\.isRunning).map(\.id)
        return running.contains(id) && running.count > 1 ? cluster.id : nil
    }

    /// The caller repeats this until the instance is gone. Takes `commandLock`, but not while it waits for engines or
    /// storage nodes.
    ///
    /// - Parameter awaitsActivity: keep the stopped instance while its spool has batches, unless its zone is down
    func removeInstance(_ id: String, awaitsActivity: Bool, emit: (AdminReply) -> Bool) throws {
        if let cluster = try clusterToFailOver(from: id) {
            try checkWriteQuorum(of: cluster, emit: emit)
            try awaken(cluster)
        }
        let stopped: InstanceRecord? = try commandLock.withLock { _ in
            try stopForRemoval(id, awaitsActivity: awaitsActivity)
        }
        guard let record = stopped, isGone(id) else { return }
        if awaitsActivity, !isDown(zone: record.zone) {
            retired.withLock { _ = $0.insert(id) }
            guard try machine(ofZone: record.zone).activity(of: id, without: []).isEmpty else { return }
        }
        try fenceIfUnreachable(record)
        try forgetIfGone(record)
    }

    /// A writer on an unreachable machine cannot be told to stop. Unless fenced, it could commit to a cluster that
    /// counts as stopped, or after a final backup.
    func fenceIfUnreachable(_ record: InstanceRecord) throws {
        guard !record.isRunning, let host = hosts[record.zone], host.contact == nil,
            let cluster = try setup.metadata.cluster(record.cluster), cluster.writer == record.id,
            cluster.state == .available
        else { return }
        logger.notice("fencing a stopped writer whose machine is unreachable", metadata: ["instance": "\(record.id)"])
        _ = try? backups.recover(cluster.volume)
    }

    /// Finishes the removals that nobody repeats, because the command or the last supervisor was interrupted.
    ///
    /// A zone that is down is left alone: a writer there would have to be fenced, and a failed disk would hold up other
    /// commands on every attempt.
    func watchRemovals() {
        while !isEnding {
            let records = (try? setup.metadata.instances()) ?? []
            for record in records where record.isLeaving && !isDown(zone: record.zone) {
                // A process on a host outlives the supervisor that began its removal.
                let role = RoleKind.instance.role(record.id)
                if hosts[record.zone]?.report?.processes.contains(where: { $0.role == role }) == true { continue }
                do { try forgetIfGone(record) } catch {
                    logger.error(
                        "cannot remove an instance", metadata: ["instance": "\(record.id)", "error": "\(error)"])
                }
            }
            sleep(5)
        }
    }

    private func forgetIfGone(_ record: InstanceRecord) throws {
        try commandLock.withLock { _ in
            // Another command may have started or removed it meanwhile.
            if try setup.metadata.instance(record.id) == record, isGone(record.id) { try forget(instance: record) }
        }
    }

    private func isGone(_ id: String) -> Bool { !instances().contains(where: { $0.id == id }) && hasEnded(id) }

    /// - Returns: the instance's new record; nil if there is no such instance
    private func stopForRemoval(_ id: String, awaitsActivity: Bool) throws -> InstanceRecord? {
        guard let record = try setup.metadata.instance(id) else { return nil }
        if let cluster = try clusterToFailOver(from: id) {
            var command = ClusterCommand(.failover, cluster: cluster)
            command.reason = "\(id) is being removed"
            _ = try failOver(command)
        }
        var stopped = record
        stopped.isRunning = false
        if record.isRunning { stopped.isLeaving = !awaitsActivity }
        // The command may be repeated for minutes, and each save sends the metadata to every machine.
        if record.isRunning || outdated.contains(record.cluster) {
            try setup.metadata.save(stopped)
            CrashPoint.pass("instance-stopping")
            try retellingOnError(record.cluster) { try setup.saveRoles() }
        }
        try release(id)
        CrashPoint.pass("instance-released")
        return stopped
    }

    private func forget(instance record: InstanceRecord) throws {
        let id = record.id
        // The directory may hold the only record that the volume is filled. Without that record, the next instance
        // would get a fresh volume. On a clone it would simply continue.
        let machine = machine(ofZone: record.zone)
        if let cluster = try setup.metadata.cluster(record.cluster), cluster.writer == id, cluster.state != .available,
            cluster.state != .cloned || !isDown(zone: record.zone), try machine.hasFilled(cluster.volume, instance: id)
        {
            try setup.metadata.setState(.available, cluster: record.cluster)
        }
        try machine.removeInstance(id, (try? setup.instance(record))?.engine)
        CrashPoint.pass("instance-emptied")
        try setup.metadata.removeInstance(id)
        CrashPoint.pass("instance-forgotten")
        // The name may be used again.
        retired.withLock { _ = $0.remove(id) }
        faults.withLock { $0.instancesDown.removeAll { $0 == id } }
        memory.withLock { memory in
            memory.givenUp[id] = nil
            memory.excuseAbsence(of: id)
        }
        try setup.saveRoles()
        try tellInstances(of: record.cluster, except: record.id)
    }

    private func configure(_ command: ClusterCommand) throws {
        let id = try named(command.instance)
        guard var record = try setup.metadata.instance(id) else {
            throw RegionError("there is no instance \(id)", remedy: "see `borealis status`")
        }
        if let settings = command.settings {
            let kept = record.settings.filter { command.replaced?.contains($0.key) == false }
            record.settings = kept.merging(settings) { $1 }
        }
        record.tier = command.tier ?? record.tier
        try setup.metadata.save(record)
        try setup.saveRoles()
        try tellReaders(of: record)
        if record.isRunning { try adopt(record) }
    }
}
