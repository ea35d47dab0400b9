// SPDX-License-Identifier: Apache-2.0

internal import Endpoints
internal import Engines
internal import NetworkModel
internal import Synchronization

extension Supervisor {
    /// How long after a resume the reader endpoint waits for a reader. The writer is always back first.
    private static let readerPatience: Duration = .seconds(10)

    /// The topology for this machine's endpoint process. The endpoints that it omits stop counting as listening at
    /// once: the next report comes a poll later, and a stopped cluster can be running again by then.
    func handOutTopology() throws -> EndpointTopology {
        let others = Set(setup.hosts.compactMap(\.address?.host))
        let own = try topology().limited { !others.contains($0.host) }
        let open = Set(own.openEndpoints.map(\.id))
        endpointReport.withLock { report in
            for index in report.endpoints.indices where !open.contains(report.endpoints[index].id) {
                report.endpoints[index].isListening = false
            }
        }
        return own
    }

    /// The topology for all machines' endpoint processes. Omits clusters that have no instance to connect to.
    func topology() throws -> EndpointTopology {
        let machines = try setup.machineEndpoints()
        let endpoints = Dictionary(grouping: try setup.metadata.endpoints(), by: \.cluster)
        let networkHosts = try setup.metadata.networkHosts()
        let members = Dictionary(grouping: try setup.metadata.instances().filter(\.isRunning), by: \.cluster)
        // The region's own processes are always admitted.
        let own = [AddressRange(LocalSocket.regionHost)].compactMap { $0 }
        let (held, resumed) = memory.withLock { ($0.held, $0.resumed) }
        return EndpointTopology(
            clusters: try setup.runnableClusters().compactMap { cluster in
                guard let members = members[cluster.id] else { return nil }
                let isOpen = !cluster.isPaused && !held.contains(cluster.id)
                let remotes = try setup.globalPart(of: cluster).map(setup.remotes) ?? []
                let allowed = cluster.allowed.map { $0 + own + remotes.compactMap { AddressRange($0) } }
                let shared = (endpoints[cluster.id] ?? []).map { endpoint in
                    EndpointTopology.Endpoint(
                        id: endpoint.id, kind: endpoint.kind, host: endpoint.host, port: cluster.port,
                        networkHost: networkHosts[endpoint.id], members: endpoint.members,
                        excluded: endpoint.excluded, allowed: allowed)
                }
                let atMachines = (machines[cluster.id] ?? []).map { machine in
                    var endpoint = EndpointTopology.Endpoint(
                        id: machine.id, kind: .writer, host: machine.host, port: cluster.port, allowed: allowed)
                    endpoint.hasAlternatives = true
                    return endpoint
                }
                let isResuming = resumed[cluster.id].map { $0.elapsed < Self.readerPatience } ?? false
                return EndpointTopology.Cluster(
                    id: cluster.id, endpoints: shared + atMachines + ownEndpoints(of: members, in: cluster),
                    instances: members.map { member in
                        let isHere = setup.host(ofZone: member.zone) == nil
                        return EndpointTopology.Instance(
                            id: member.id, host: member.host, port: member.port ?? cluster.port,
                            mailbox: isHere ? EngineSettings.mailbox(in: directory.engine(member.id)) : nil,
                            isWriter: member.id == cluster.writer,
                            isAvailable: isOpen && takesClients(member, among: members, of: cluster))
                    }, awaitsReader: isResuming && members.count > 1 ? true : nil,
                    clientsSpeakFirst: cluster.engine == .postgres)
            })
    }

    private func takesClients(_ member: InstanceRecord, among members: [InstanceRecord], of cluster: ClusterRecord)
        -> Bool
    {
        guard member.id == cluster.writer else {
            let silent = heard(of: member.id)?.status.watch.silentMilliseconds ?? 0
            return serves(member.id, as: .reader) && silent <= FailoverPolicy.silenceLimitMilliseconds
                && !isCutOff(member.id, from: cluster.writer)
                && !draining.withLock { $0.contains(member.id) }
        }
        // No failover will come if all instances are on the unreachable machine, which others may still reach.
        if let host = hosts[member.zone], host.contact == nil, members.allSatisfy({ $0.zone == member.zone }) {
            return true
        }
        return serves(member.id, as: .writer)
    }

    /// Whether a reader receives nothing from a writer that is serving, so that its data grows ever older.
    func isCutOff(_ reader: String, from writer: String?) -> Bool {
        guard let writer, let deaf = heard(of: reader)?.status.watch.deafMilliseconds else { return false }
        return deaf > FailoverPolicy.silenceLimitMilliseconds && serves(writer, as: .writer)
    }

    /// The instances' own addresses. Once all engines of a paused cluster have exited, clients wait there too. Any
    /// earlier, a remaining reader that reconnects to its writer would be mistaken for a client.
    private func ownEndpoints(of members: [InstanceRecord], in cluster: ClusterRecord) -> [EndpointTopology.Endpoint] {
        let isOver = cluster.isPaused && members.allSatisfy { heard(of: $0.id) == nil }
        return members.map { member in
            var endpoint = EndpointTopology.Endpoint(
                id: EndpointRecord.id(instance: member.id), kind: .customAny, host: member.host,
                port: member.port ?? cluster.port,
                members: [member.id], allowed: setup.guests(of: cluster))
            endpoint.isShut = !isOver
            return endpoint
        }
    }

    /// Whether an instance accepts connections in its intended role. Just after a failover decision, the new writer is
    /// still a reader. An instance that has stopped reporting gets no new clients.
    func serves(_ id: String, as part: RoleConfiguration.Part) -> Bool {
        guard let (status, ago) = heard(of: id) else { return false }
        return status.phase == .available && status.part == part
            && ago < .milliseconds(FailoverPolicy.silenceLimitMilliseconds)
    }

    /// The address to advertise to clients: the endpoint's network address, if it has one.
    func shownHost(_ endpoint: String, orElse host: String) throws -> String {
        try setup.metadata.networkHosts()[endpoint] ?? host
    }

    /// Creates or updates an endpoint, and returns its advertised address.
    func ensureEndpoint(_ command: EndpointCommand) throws -> String {
        let id = EndpointRecord.id(custom: command.name)
        let cluster = try cluster(command.cluster)
        let known = try setup.metadata.endpoints().first { $0.id == id }
        let record = EndpointRecord(
            id: id, cluster: cluster.id, kind: command.kind,
            host: try known?.host ?? setup.chooseEndpointHost(id, port: cluster.port), members: command.members,
            excluded: command.excluded)
        if record != known { try setup.metadata.save(record) }
        // A retry of this command would find nothing changed.
        try retellingOnError(cluster.id) {
            try setup.assignNetworkHosts()
            if record != known { try setup.saveCopies() }
        }
        // Instances need their cluster's addresses for their certificates, and to check IAM tokens.
        if known == nil { try saveAndTellInstances(of: cluster.id) }
        return try shownHost(id, orElse: record.host)
    }

    func removeEndpoint(_ name: String) throws {
        let id = EndpointRecord.id(custom: name)
        let known = try setup.metadata.endpoints().first { $0.id == id }
        try setup.metadata.removeEndpoint(id)
        guard let cluster = try setup.metadata.cluster(known?.cluster) else { return try setup.saveCopies() }
        try saveAndTellInstances(of: cluster.id)
    }

    /// The latest reports of all machines' endpoint processes.
    var endpointReports: [EndpointReport.Endpoint] {
        let own = endpointReport.withLock { $0 }.aged(by: awake.now - endpointHeard.withLock { $0 })
        return own.endpoints + hosts.values.flatMap { $0.report?.endpoints?.endpoints ?? [] }
    }

    /// Where a cluster's writer is reached through any machine of the region, for the status.
    func urls(of cluster: ClusterRecord, at machines: [MachineEndpoint]) -> [String]? {
        let hosts = machines.map(\.host)
        guard !hosts.isEmpty, let writer = try? setup.metadata.instance(cluster.writer),
            var settings = try? setup.basicSettings(of: writer)
        else { return nil }
        // postgresql.org/docs/15/libpq-connect.html#LIBPQ-MULTIPLE-HOSTS
        let all = cluster.engine == .postgres ? [hosts.joined(separator: ":\(cluster.port),")] : hosts
        settings.port = cluster.port
        return all.map { host in
            settings.host = host
            return settings.adapter.url
        }
    }

    /// Why some of these endpoints do not work; nil if nothing is known against them.
    func troubles(at machines: [MachineEndpoint]) -> [String]? {
        let reports = endpointReports
        let troubles = machines.compactMap { machine in
            reports.first { $0.id == machine.id }?.reason.map { "\(machine.host): \($0)" }
        }
        return troubles.isEmpty ? nil : troubles
    }

    /// The endpoints of a cluster, for the status.
    func endpoints(of cluster: ClusterRecord) -> [StatusReport.Endpoint] {
        let records = ((try? setup.metadata.endpoints()) ?? []).filter { $0.cluster == cluster.id }
        let writer = try? setup.metadata.instance(cluster.writer)
        let settings = writer.flatMap { try? setup.basicSettings(of: $0) }
        let reports = endpointReports
        let networkHosts = (try? setup.metadata.networkHosts()) ?? [:]
        func url(_ host: String) -> String? {
            settings.map { settings in
                var settings = settings
                (settings.host, settings.port) = (host, cluster.port)
                return settings.adapter.url
            }
        }
        return records.map { record in
            let found = reports.first { $0.id == record.id }
            let networkHost = networkHosts[record.id]
            return StatusReport.Endpoint(
                id: record.id, kind: record.kind.rawValue, host: record.host, port: cluster.port,
                url: url(record.host), networkHost: networkHost, networkURL: networkHost.flatMap(url),
                isListening: found?.isListening ?? false, connections: found?.connections ?? 0,
                waiting: found?.waiting ?? 0, refused: found?.refused, reason: found?.reason)
        }
    }
}
