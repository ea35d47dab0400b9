// SPDX-License-Identifier: Apache-2.0

internal import Endpoints
internal import Engines
internal import Foundation
internal import Keyring
internal import Logging
internal import StorageNode
internal import Synchronization
internal import VolumeDriver
internal import VolumeModel

extension Supervisor {
    /// A process that has been silent for this long is not queried.
    private static let frozenAfter: Duration = .seconds(2)
    /// How long a command waits for storage nodes that may only be restarting.
    private static let quorumPatience: Duration = .seconds(10)

    /// Combines each process's own status with the supervisor's view of those that do not answer.
    /// - Parameter isBrief: without storage nodes and processes
    /// - Throws: if the metadata cannot be read, because the control plane takes what is missing for deleted
    package func status(isBrief: Bool = false) throws -> StatusReport {
        let answers = processes(isBrief ? .instances : .status)
        let known = try setup.metadata.clusters()
        let nodeRecords = isBrief ? [] : try setup.metadata.nodes()
        var report = StatusReport(
            clusters: try clusters(known.filter(setup.isWanted), answers),
            nodes: nodes(nodeRecords, answers, clusters: known),
            processes: isBrief ? [] : ownProcess() + keepers.map { StatusReport.Process($0) },
            layout: setup.layout.rawValue, directory: directory.path, uptimeSeconds: uptime / .seconds(1),
            faults: faultsInForce.entries.map(\.command.text), network: network(), failedDisks: failedDisks,
            staleCopies: setup.copies.troubles.withLock { $0.isEmpty ? nil : $0 })
        if let peers = setup.machineHosts, let address = setup.address {
            (report.supervisor, report.servesAtMachines) = (address.description, setup.servesAtMachines)
            if !isBrief { report.misrouting = MachineNetwork.misrouting(from: address.host, to: peers) }
        }
        report.backupCleanupTrouble = backups.cleanupTrouble
        report.formerBackupDamage = backups.damage(besides: known.map(\.volume))
        report.authorityExpiry = setup.authority.nearExpiry?.formatted(.iso8601)
        let downZones = RegionDefaults.zones.filter(isDown(zone:))
        if !downZones.isEmpty { report.downZones = downZones }
        let leftDown = setup.leftDown(of: known)
        if !leftDown.isEmpty {
            report.leftDown = leftDown
            report.instancesLeftDown = try leftDown.flatMap(setup.metadata.instances(of:)).map(\.id)
        }
        if !isBrief { report.nodesNeeded = nodesNeeded(nodeRecords, answers, for: known.filter(setup.isWanted)) }
        return report
    }

    /// See ``StatusReport/nodesNeeded``.
    ///
    /// - Parameter clusters: a node that has lost its copies of all these does not count
    private func nodesNeeded(
        _ records: [NodeRecord], _ answers: [String: ProcessStatus], for clusters: [ClusterRecord],
        groups: [GroupRecord] = []
    ) -> [String]? {
        let nodes = answers.values.flatMap(\.nodes)
        let empties = clusters.filter { $0.state == .available }.map { emptied(nodes, of: [$0]) }
        let lacking = records.filter { record in
            guard let answer = answers[record.role] else {
                // One slow disk can delay the answer of a process whose other nodes work.
                return keeper(ofRole: record.role).map { $0.pid == nil || isSilent($0) } ?? true
            }
            let isEmpty = record.state == .member && !empties.isEmpty && empties.allSatisfy { $0.contains(record.id) }
            return isEmpty || !answer.nodes.contains { $0.node == record.id && $0.isWorking }
        }.map(\.id)
        return records.mayHaveWriteQuorum(without: lacking, in: groups) ? nil : lacking.map(\.description)
    }

    /// For commands that restart an engine or copy a volume, and would wait for a write quorum halfway through.
    ///
    /// This counts nodes rather than asking the writer, which may be idle, or the only one that is cut off.
    func checkWriteQuorum(of cluster: String, emit: (AdminReply) -> Bool) throws {
        func look() throws -> RegionError? {
            let own = try setup.metadata.clusters().filter { $0.id == cluster }
            let groups = try own.flatMap { try setup.metadata.groups(of: $0.volume) }
            return nodesNeeded(try setup.metadata.nodes(), processes(), for: own, groups: groups)
                .map(RegionError.noWriteQuorum)
        }
        guard let first = try look() else { return }
        _ = emit(.progress("waiting, because \(first.problem)"))
        var obstacle: RegionError? = first
        try waitUntil(timeout: Self.quorumPatience, every: .milliseconds(250)) {
            obstacle = try look()
            return obstacle == nil
        }
        if let obstacle { throw obstacle }
    }

    /// The region's network range, and what other machines cannot reach in it.
    private func network() -> StatusReport.Network? {
        guard let range = setup.network.map({ "\($0)" }) else { return nil }
        if let obstacle = setup.networkObstacle() {
            return StatusReport.Network(range: range, troubles: ["\(obstacle)"])
        }
        let lacking = ((try? setup.metadata.networkAddresses()) ?? []).filter { $0.host == nil }.map { address in
            """
            \(address.owner) is reachable from this machine only: \(range) has no address left for port \
            \(address.port) (give a larger range with `borealis up --network`)
            """
        }
        let silent = endpointReports.compactMap { endpoint in
            endpoint.networkReason.map { "\(endpoint.id) is reachable from this machine only: \($0)" }
        }
        return StatusReport.Network(range: range, troubles: lacking + silent)
    }

    /// The answers of the processes that run and answer, by role.
    func processes(_ question: AdminRequest.Command = .status) -> [String: ProcessStatus] {
        let answers = Mutex<[String: ProcessStatus]>([:])
        // A frozen process would delay every status request.
        let live = volumeKeepers.filter { $0.pid != nil && !isSilent($0) }
        @Sendable func ask(_ keeper: any RoleKeeper) {
            let answer = try? keeper.client.send(AdminRequest(question), timeoutSeconds: 2).process
            answers.withLock { $0[keeper.role] = answer }
        }
        for keeper in live where keeper.machine == nil { ask(keeper) }
        // All processes of a faulty machine may time out.
        live.filter { $0.machine != nil }.forEachAtOnce(ask)
        return answers.withLock { $0 }
    }

    /// Whether a process runs but has stopped reporting, or never began to.
    func isSilent(_ keeper: any RoleKeeper) -> Bool {
        let since = memory.withLock { $0.heard[keeper.role]?.awakeAt ?? $0.asked[keeper.role] }
        return keeper.pid != nil && since.map { awake.now - $0 } ?? .zero > Self.frozenAfter
    }

    func askInstances() -> [InstanceStatus] { processes(.instances).values.flatMap(\.instances) }

    private func clusters(
        _ records: [ClusterRecord], _ answers: [String: ProcessStatus]
    ) throws -> [StatusReport.Cluster] {
        let instances = answers.values.flatMap(\.instances)
        let known = try setup.metadata.instances()
        let (volumes, fallbacks) = (try setup.metadata.volumes(), try setup.metadata.fallbacks())
        let machines = try setup.machineEndpoints()
        return try records.map { record in
            let own = known.filter { $0.cluster == record.id }
            let writer = instances.first { $0.cluster == record.id && $0.id == record.writer }
            let missing = setup.engineObstacle(to: record)?.description
            let obstacle = missing ?? setup.keyObstacle(to: record)?.description
            let standing = standing(of: record, own, writer, obstacle, missing: missing)
            let hasFormerData: Bool? = try setup.metadata.beforeExchange(record).map { _ in true }
            var apiNames: [String: String] = [:]
            for instance in own { apiNames[instance.id] = instance.apiName }
            return StatusReport.Cluster(
                id: record.id, engine: record.engine.rawValue, status: standing.status, vdl: writer?.driver?.vdl,
                writer: standing.writer,
                readers: own.filter { $0.id != record.writer }.map { reader in
                    var shown = report(
                        reader, instances.first { $0.id == reader.id }, obstacle, isPaused: standing.isPaused)
                    if isCutOff(reader.id, from: record.writer) { shown.reason = "it is cut off from the writer" }
                    return shown
                }, volume: "\(record.volume)", epoch: writer?.driver?.epoch, reason: standing.reason,
                driver: writer?.driver,
                host: record.host,
                port: record.port, superuser: record.superuser, instances: own.map(\.id),
                failover: record.failover, endpoints: endpoints(of: record),
                backupDays: record.backupDays,
                pauseSeconds: record.pauseSeconds > 0 ? record.pauseSeconds : nil,
                isFilled: record.state == .available, hasFormerData: hasFormerData,
                globalCluster: (try? setup.globalPart(of: record))?.globalCluster,
                hasFallback: fallbacks.contains { $0.id == record.id } ? true : nil,
                backupTrouble: record.backupDays > 0 ? backups.trouble(of: record.volume) : nil,
                backupDamage: backups.damage(of: record.volume),
                masterKey: volumes.first { $0.id == record.volume }?.dataKey.customerKey,
                activityStream: own.compactMap { $0.settings[ActivityIdentity.setting] }.first
                    .flatMap { ActivityIdentity($0)?.cluster },
                allowed: record.allowed, machineURLs: urls(of: record, at: machines[record.id] ?? []),
                machineTroubles: troubles(at: machines[record.id] ?? []), majorVersion: record.majorVersion,
                upgrade: record.upgrade, created: record.created, apiName: record.apiName,
                instanceAPINames: apiNames.isEmpty ? nil : apiNames, hasTokenLogins: record.logins == nil ? nil : true)
        }
    }

    /// A cluster's condition, which is mostly that of its writer.
    private struct Standing {
        var status: StatusReport.Condition
        var reason: String?
        var writer: StatusReport.Instance?
        var isPaused = false
    }

    /// - Parameters:
    ///   - own: the cluster's instances
    ///   - obstacle: why none of them can be started
    ///   - missing: the obstacle, if it is the lack of an engine rather than of a key
    private func standing(
        of record: ClusterRecord, _ own: [InstanceRecord], _ writer: InstanceStatus?, _ obstacle: String?,
        missing: String?
    ) -> Standing {
        let writerRecord = own.first { $0.id == record.writer }
        let isWanted = missing == nil && writerRecord?.isRunning == true
        // A writer whose process is merely silent has not stopped, and already has its data key.
        let isGone = writer == nil && record.writer.flatMap { heard(of: $0) } == nil
        if isGone, isWanted, obstacle != nil { return Standing(status: .locked, reason: obstacle) }
        let exchange = record.isPaused ? memory.withLock { $0.exchanging[record.id]?.condition } : nil
        if isGone, !isWanted {
            return Standing(status: exchange ?? .stopped, reason: writerRecord?.isRunning == false ? nil : missing)
        }

        let isPaused = isWanted && record.isPaused && exchange == nil
        let conditions = writer.map {
            StatusReport.Condition.ofWriter($0.phase, runningAs: $0.part, commitsWait: $0.driver?.waiting != nil)
        }
        // Proxies keep their clients while a writer is paused, silent or restarting, so they need its address.
        var shown = report(writerRecord, writer, obstacle, isPaused: isPaused)
        if let conditions { shown.state = conditions.own }
        if isPaused { return Standing(status: .paused, writer: shown, isPaused: true) }
        let running = exchange ?? conditions?.cluster ?? (isWanted ? .starting : .stopping)
        return Standing(
            status: record.pendingUpgrade != nil ? .upgrading : running, reason: reason(writer, record), writer: shown)
    }

    /// Describes an instance from its record and its process's status, at least one of which is present.
    ///
    /// - Parameters:
    ///   - obstacle: why the instance cannot be started
    ///   - isPaused: whether its cluster is paused
    private func report(
        _ record: InstanceRecord?, _ status: InstanceStatus?, _ obstacle: String?, isPaused: Bool
    ) -> StatusReport.Instance {
        let settings = record.flatMap { try? setup.basicSettings(of: $0) }
        let end: StatusReport.Condition = record.flatMap { heard(of: $0.id) } == nil ? .stopped : .stopping
        let absence = record?.isRunning == false ? end : isPaused ? .paused : .starting
        return StatusReport.Instance(
            id: record?.id ?? status?.id ?? "", pid: status?.enginePid, url: status?.url ?? settings?.adapter.url ?? "",
            lagMs: status?.lagMilliseconds, replayed: status?.replayed, restarts: status?.restarts,
            lastRecoveryMs: status?.lastRecoveryMilliseconds, generation: status?.generation,
            state: status.map { StatusReport.Condition($0.phase) } ?? absence,
            reason: status == nil ? obstacle : status?.reason ?? status?.progress, az: record?.zone, tier: record?.tier,
            host: record?.host, port: settings?.port,
            machine: record.flatMap { setup.host(ofZone: $0.zone)?.address?.host },
            class: record.flatMap { $0.instanceClass.isEmpty ? nil : $0.instanceClass },
            endedByItself: status?.endedByItself == true ? true : nil, isCacheEncrypted: status?.isCacheEncrypted,
            hasOwnAccount: status?.hasOwnAccount, demandsTLS: settings?.adapter.demandsTLS,
            maxConnections: settings?.overrides["max_connections"].flatMap { Int($0) },
            incarnation: record?.incarnation)
    }

    private func reason(_ writer: InstanceStatus?, _ record: ClusterRecord) -> String? {
        guard let writer else {
            guard let id = record.writer else { return nil }
            if setup.awaited.contains(record.id) {
                return "checking with other regions whether it is still the primary cluster"
            }
            if heard(of: id) != nil { return "the process of \(id) does not answer" }
            // Only the writer's process: others may have exited long ago and be running again.
            return keeper(ofRole: process(of: id))?.reason
        }
        // A driver that is waiting for nodes also explains why the engine does not start.
        let waiting = writer.phase == .failed ? nil : writer.driver?.waiting
        return waiting ?? writer.reason ?? (writer.phase == .available ? nil : writer.progress)
    }

    /// The nodes that are up but have lost their copies of these clusters' volumes, as on a new disk.
    func emptied(_ nodes: [NodeStatus], of clusters: [ClusterRecord]) -> Set<NodeID> {
        // A node does not list a volume whose key it cannot use.
        let volumes = Set(
            clusters.filter { $0.state == .available && setup.keyObstacle(to: $0) == nil }.map { "\($0.volume)" })
        // Such a node still gets the volumes that are created later.
        return nodes.lacking(volumes)
            .union(nodes.filter { !volumes.isEmpty && $0.state == .up && $0.segments.isEmpty }.map(\.node))
    }

    private func nodes(
        _ records: [NodeRecord], _ answers: [String: ProcessStatus], clusters: [ClusterRecord]
    ) -> [StatusReport.Node] {
        let rollback = Self.rollbackRemedy(answers.values.flatMap(\.nodes)).map {
            "two zones were restored from older copies (\($0))"
        }
        func status(of record: NodeRecord) -> NodeStatus? { answers[record.role]?.nodes.first { $0.node == record.id } }
        let empty = emptied(records.compactMap(status), of: clusters)
            .intersection(records.filter { $0.state == .member }.map(\.id))
        return records.map { record in
            let (keeper, detail) = (keeper(ofRole: record.role), status(of: record))
            let remedy =
                if empty.count > Membership.copies - Membership.readQuorum {
                    "too few are left to copy from: put the storage directories back, or recover from backups"
                } else if records.replaced.contains(record.id),
                    let new = records.first(where: { $0.state == .joining })?.id
                {
                    "\(new) is replacing it; if the new node's disk is lost too, run `borealis volume replace \(new)`"
                } else {
                    "run `borealis volume replace \(record.id)`"
                }
            let behind = detail?.groupsBehind ?? 0
            let advice: String? =
                if empty.contains(record.id) {
                    "it has lost its copies (\(remedy))"
                } else if behind > 0 {
                    "catching up on \(behind) of its protection groups"
                } else {
                    nil
                }
            let reason: String? = (detail?.isRolledBack == true ? rollback : nil) ?? detail?.reason
            let silence = keeper.flatMap { isSilent($0) ? "its process does not answer" : $0.reason }
            return StatusReport.Node(
                id: "\(record.id)", az: record.id.zoneName, pid: keeper?.pid, state: detail?.state ?? .down,
                scl: detail?.scl, reason: detail == nil ? silence : reason ?? advice, detail: detail)
        }
    }

    private func ownProcess() -> [StatusReport.Process] {
        let pid = ProcessInfo.processInfo.processIdentifier
        return [
            StatusReport.Process(
                role: "supervisor", pid: pid, state: .running, restarts: 0,
                residentBytes: ChildKeeper.residentBytes(of: pid))
        ]
    }
}

extension StatusReport.Process {
    init(_ keeper: any RoleKeeper) {
        let pid = keeper.pid
        self.init(
            role: keeper.role, pid: pid, state: pid != nil ? .running : keeper.heldBy != nil ? .held : .restarting,
            restarts: keeper.restarts, reason: pid == nil ? keeper.reason : nil, residentBytes: keeper.residentBytes,
            machine: keeper.machine)
    }
}
