// SPDX-License-Identifier: Apache-2.0

internal import Synchronization
internal import Threads

extension Supervisor {
    /// Applies a command: first to the metadata, which governs the next start, then to the processes. Does not wait for
    /// engines; the status shows their progress.
    ///
    /// - Parameter emit: receives progress messages
    func perform(_ command: ClusterCommand, emit: (AdminReply) -> Bool) throws -> AdminReply {
        var reply = AdminReply(ok: true)
        switch command {
        case .ensureCluster(let request): reply.host = try ensureCluster(request, emit: emit)
        case .removeCluster(let id, let keepsBackups):
            try exclusively { try removeCluster(id, keepsBackups: keepsBackups == true) }
        case .setAPIName(let id, let name): try record { try $0.setAPIName(name, cluster: id) }
        case .setAllowed(let id, let allowed):
            try exclusively {
                try setup.metadata.setAllowed(allowed, cluster: id)
                if setup.hosts.isEmpty { try setup.saveCopies() } else { try saveAndTellInstances(of: id) }
            }
        case .setLogins(let id, let logins):
            try exclusively {
                try setup.setLogins(logins, of: id)
                try saveAndTellInstances(of: id)
            }
        case .resetPassword(let id, let password):
            var request = AdminRequest(.resetPassword, instance: id)
            request.password = password
            _ = try client(ofInstance: id).send(request, timeoutSeconds: 5)
        case .setPassword(let id, let password):
            try exclusively {
                try setup.setPassword(password, of: id)
                try saveAndTellInstances(of: id)
            }
        case .setPause(let id, let seconds): try record { try $0.setPause(after: seconds, cluster: id) }
        case .failover(let request):
            let id = try clusterID(request.cluster)
            try checkWriteQuorum(of: id, emit: emit)
            try awaken(id)
            if request.isFromCommandLine == true { try awaitRecount(in: id, of: request.instance) }
            reply.instance = try failOver(request)
        case .upgrade(let cluster, let version, let id):
            try upgrade(clusterID(cluster), to: version, request: id, emit: emit)
        case .setGlobalPart(let id, let part): try exclusively { try setGlobalPart(part, of: id) }
        case .describeSource(let id): reply.source = try globalSource(of: id)

        case .ensureInstance(let request):
            try exclusively { try ensureInstance(request) }
            if request.isRunning == false, let record = try setup.metadata.instance(request.instance) {
                try fenceIfUnreachable(record)
            }
        case .configureInstance(let id, let settings, let replaced):
            try configure(id) { record in
                let kept = record.settings.filter { replaced?.contains($0.key) == false }
                record.settings = kept.merging(settings) { $1 }
            }
        case .setTier(let id, let tier): try configure(id) { $0.tier = tier }
        case .setInstanceAPIName(let id, let name): try record { try $0.setAPIName(name, instance: id) }
        case .retireInstance(let id):
            // Nothing would take the name of a removed instance out again.
            try exclusively { if try setup.metadata.instance(id) != nil { draining.withLock { _ = $0.insert(id) } } }
        case .removeInstance(let id, let awaitsActivity):
            try removeInstance(id, awaitsActivity: awaitsActivity == true, emit: emit)

        case .setBackupDays(let id, let days): try record { try $0.setBackupDays(days, cluster: id) }
        case .retainBackups(let id):
            try exclusively { try clusterWithoutInstances(id).map(backups.checkLastBackup) }
        case .removeBackups(let volume): try exclusively { try removeBackups(of: volume) }
        case .ensureSnapshot(let name, let id):
            let source = try setup.metadata.onLastWrittenVolume(cluster(id))
            try backups.ensureSnapshot(name, of: source, atLeast: durableEnd(of: source))
        case .copySnapshot(let name, let source, let masterKey):
            try waitingForObjectStore {
                try backups.copy(source, to: name, under: masterKey, durableEnd) { emit(.dataIsReady) }
            }
        case .removeSnapshot(let name):
            try waitingForObjectStore { try backups.removeSnapshot(name) }
            backups.leftovers.signal()
        case .setBacktrack(let id, let seconds): try record { try $0.setBacktrack(seconds: seconds, cluster: id) }
        case .backtrack(let id, let request): reply.backtrack = try goBack(clusterID(id), request, emit: emit)

        case .ensureEndpoint(let endpoint): reply.host = try exclusively { try ensureEndpoint(endpoint) }
        case .removeEndpoint(let name): try exclusively { try removeEndpoint(name) }
        case .proxyHost(let name, let port):
            reply.host = try exclusively { try setup.chooseEndpointHost("proxy:\(name)", port: port) }
        case .networkHost(let name, let port):
            let owner = NetworkAddressRecord.owner(proxy: name)
            try exclusively {
                let known = try setup.metadata.networkHosts()[owner]
                reply.host = try setup.networkHost(of: owner, port: port)
                if reply.host != known { try setup.saveCopies() }
            }
        case .releaseNetworkHost(let name):
            try record { try $0.removeNetworkAddress(of: NetworkAddressRecord.owner(proxy: name)) }
        case .ensureProxy(let proxy): reply.isListening = try exclusively { try ensureProxy(proxy) }
        case .removeProxy(let name): exclusively { removeProxy(name) }
        }
        return reply
    }

    /// Runs `body` under `commandLock`. Work that waits for the object store or the storage nodes stays outside.
    func exclusively<Result: Sendable>(_ body: () throws -> Result) rethrows -> Result {
        try commandLock.withLock { _ in try body() }
    }

    /// Makes a change to the metadata that no process needs to be told of.
    private func record(_ change: (MetadataStore) throws -> Void) throws {
        try exclusively {
            try change(setup.metadata)
            try setup.saveCopies()
        }
    }
}

extension AdminReply {
    /// Sent after slow preparations. Sending fails if the client has given up meanwhile.
    static let dataIsReady = progress("the data is ready")
}
