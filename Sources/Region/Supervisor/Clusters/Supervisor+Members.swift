// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Synchronization

/// Adding instances to a cluster, and starting, stopping and changing them.
extension Supervisor {
    /// The caller holds `commandLock`.
    func ensureInstance(_ request: InstanceRequest) throws {
        let (id, cluster) = (request.instance, request.cluster)
        let known = try setup.metadata.instance(id)
        guard known != nil || request.mustExist != true else { return }
        var record = known ?? InstanceRecord(id: id, cluster: cluster)
        guard record.cluster == cluster, known == nil || request.mustBeNew != true else {
            throw RegionError("\(id) is an instance of \(record.cluster)", remedy: "choose another name")
        }
        record.isRunning = request.isRunning ?? true
        if record.isRunning { record.isLeaving = false }
        record.generation = max(record.generation, request.generation ?? 0)
        record.settings = request.settings ?? record.settings
        record.tier = request.tier ?? record.tier
        record.memoryBytes = request.memoryBytes ?? record.memoryBytes
        record.instanceClass = request.instanceClass ?? record.instanceClass
        if record != known {
            if known == nil {
                // A reader added outside the API would run without a writer, or never start.
                if !request.isFromAPI, try !setup.metadata.instances(of: cluster).isEmpty {
                    try checkHasWriter(self.cluster(cluster))
                }
                let zones = request.zone.map { [$0] + (request.fallbackZones ?? []) } ?? []
                try place(&record, in: zones)
                try hosts[record.zone]?.checkIsUnused(instance: id)
                if let cluster = try setup.metadata.cluster(cluster) {
                    backups.reopen(cluster.volume)
                    // The API numbers its starts, and gives all settings itself.
                    if record.generation == 0 {
                        record.settings = try setup.inheritedSettings(in: cluster).merging(record.settings) { $1 }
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

    /// - Parameter zones: the acceptable zones, best first; empty for any
    private func place(_ record: inout InstanceRecord, in zones: [String]) throws {
        let cluster = try cluster(record.cluster)
        let lacking = hosts.filter { $0.value.report?.lacks(cluster.engine, cluster.majorVersion) == true }.keys
        try setup.completeNewInstance(&record, zones: zones, down: RegionDefaults.zones.filter(isDown(zone:)) + lacking)
        guard lacking.contains(record.zone) else { return }
        throw RegionError.notInstalled(cluster.engine, cluster.majorVersion, inZone: record.zone)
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

    /// A reader needs its writer's limits when it is next mounted.
    private func tellReaders(of record: InstanceRecord) throws {
        let isWriter = try setup.metadata.clusters().contains { $0.writer == record.id }
        if isWriter { try tellInstances(of: record.cluster, except: record.id) }
    }

    /// Changes an instance's record, and tells the instance. Takes `commandLock`.
    func configure(_ id: String, _ change: (inout InstanceRecord) -> Void) throws {
        try exclusively {
            guard var record = try setup.metadata.instance(id) else {
                throw RegionError("there is no instance \(id)", remedy: "see `borealis status`")
            }
            change(&record)
            try setup.metadata.save(record)
            try setup.saveRoles()
            try tellReaders(of: record)
            if record.isRunning { try adopt(record) }
        }
    }
}
