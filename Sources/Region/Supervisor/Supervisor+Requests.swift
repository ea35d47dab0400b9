// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Glibc
internal import Keyring
internal import Synchronization

/// Answering the admin socket, for the command line, the control plane and the endpoint process.
extension Supervisor {
    func answer(_ request: AdminRequest, emit: (AdminReply) -> Bool) throws -> AdminReply {
        var reply = AdminReply(ok: true)
        switch request.command {
        case .status: reply.region = try status(isBrief: request.isBrief == true)
        case .stop:
            isDownRequested.store(true, ordering: .releasing)
            reply.incompleteSnapshots = backups.state.withLock { $0.requests.keys.sorted() }
            reply.silentZones = hosts.filter { $0.value.contact == nil }.keys.sorted()
            SignalWaiter.requestStop()
        case .leave:
            try checkDeparture()
            SignalWaiter.requestStop()
        case .fault:
            guard let fault = request.fault else { throw Self.unclear }
            reply.note = try inject(fault)
        case .volume:
            guard let command = request.volume else { throw Self.unclear }
            return try forward(command, emit: emit)
        case .rotateKeys:
            try checkRotation(emit: emit)
            let version = try setup.keyring.rotate()
            try rewrapKeys()
            try awaitKeyringCopy()
            reply.note = """
                the region's master key is now at version \(version); all secrets were re-encrypted with it, so \
                older copies of the key ring cannot decrypt them: back up \(directory.keyring) again
                """
        case .keys:
            guard let command = request.keys else { throw Self.unclear }
            do {
                reply.keys = try answer(command, emit: emit)
            } catch let refusal as KeyRefusal { reply.refusal = refusal }
        case .cluster:
            guard let command = request.cluster else { throw Self.unclear }
            return try perform(command, emit: emit)
        case .backups:
            reply.backups =
                try request.isFresh == true
                ? waitingForObjectStore { try backups.report(isFresh: true) } : backups.report(isFresh: false)
        case .activity: reply.activity = try fetchActivity(request)
        case .inspect:
            reply.facts = try client(ofInstance: try named(request.instance)).send(request, timeoutSeconds: 5).facts
        case .query:
            let seconds = PostgresEngine.querySeconds + 2
            reply.rows = try client(ofInstance: try named(request.instance)).send(request, timeoutSeconds: seconds).rows
        case .endpoints:
            if let report = request.endpoints { take(report) }
            reply.topology = try handOutTopology()
        case .mount:
            guard var command = request.volume else { throw Self.unclear }
            command.cluster = try clusterID(typed: command.cluster)
            reply.path = try makeMount(command)
        case .export:
            guard let command = request.volume else { throw Self.unclear }
            reply.export = try place(of: command)
        case .replaceNode:
            guard let command = request.node else { throw Self.unclear }
            let (note, node) = try replace(command, emit: emit)
            (reply.note, reply.node) = (note, node)
        case .instances, .adopt, .release, .watch, .mark, .settle, .users, .removeVolume, .removeNode, .refillNode,
            .resetPassword, .host:
            throw Self.unclear
        }
        return reply
    }

    /// Has a cluster's writer carry out a command, during which the cluster does not pause.
    private func forward(_ command: VolumeCommand, emit: (AdminReply) -> Bool) throws -> AdminReply {
        var command = command
        let cluster = try clusterID(typed: command.cluster)
        command.cluster = cluster
        memory.withLock { $0.volumeCommands[cluster, default: 0] += 1 }
        defer { memory.withLock { $0.volumeCommands[cluster]? -= 1 } }
        if command.action == .detachCache { try checkWriteQuorum(of: cluster, emit: emit) }
        return try client(forWriterOf: cluster).send(AdminRequest(.volume, volume: command), timeoutSeconds: 3600) {
            guard emit($0) else { throw RegionError.disconnected }
        }
    }

    private func fetchActivity(_ request: AdminRequest) throws -> [ActivityBatch]? {
        let id = try named(request.instance)
        // Only for an instance that never starts again: a runner must be alone with its spool.
        if draining.withLock({ $0.contains(id) }), let record = try setup.metadata.instance(id), !record.isRunning,
            hasEnded(id)
        {
            return try machine(ofZone: record.zone).activity(of: id, without: request.done ?? [])
        }
        return try client(ofInstance: id).send(request, timeoutSeconds: ActivitySpool.fetchSeconds).activity
    }

    /// Returns the path of the settings file with which the client runs the mount.
    private func makeMount(_ command: VolumeCommand) throws -> String {
        var command = command
        let id = try clusterID(command.cluster)
        let cluster = try cluster(id)
        // `setup.mount` has the better remedy for a cluster without an instance.
        if cluster.writer != nil { try cluster.checkIsFilled() }
        if command.at == nil, cluster.state == .available { command.at = try newestPoint(of: cluster) }
        return try mounts.withLock { [command] number in
            directory.removeKilledMounts()
            number += 1
            let role = RoleKind.mount.role("\(number)-\(getpid())")
            let path = directory.configuration(role)
            try ConfigurationFile.save(try setup.mount(command, role: role), to: path)
            return path
        }
    }

    static let unclear = RegionError(
        "the request is incomplete or unsupported", remedy: "use the same borealis version on both sides")

    func named(_ text: String?) throws -> String {
        guard let text, !text.isEmpty else { throw Self.unclear }
        return text
    }

    /// The cluster a request is about.
    func clusterID(_ named: String?) throws -> String {
        try ClusterChoice.find(named, among: setup.runnableClusters(), \.id).id
    }

    /// The cluster that an operator means, who may go by its name in the API.
    func clusterID(typed name: String?) throws -> String {
        let known = try setup.metadata.clusters()
        let cluster = try ClusterChoice.find(
            name, among: known.filter(setup.isWanted), leftDown: setup.leftDown(of: known), \.id, apiName: \.apiName)
        if let obstacle = setup.engineObstacle(to: cluster) { throw obstacle }
        return cluster.id
    }
}
