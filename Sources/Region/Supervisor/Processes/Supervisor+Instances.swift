// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Foundation
internal import Logging
internal import Synchronization
internal import Threads

/// Telling processes which instances to run, and with which settings.
extension Supervisor {
    /// Runs an instance in the process that the layout assigns, and gives the storage processes its volume's key.
    ///
    /// - Parameter keyKnown: the storage processes already have the key
    func adopt(_ record: InstanceRecord, keyKnown: Bool = false) throws {
        guard try setup.mayRun(record), !faultsInForce.instancesDown.contains(record.id),
            !memory.withLock({ $0.resuming.contains(record.id) })
        else { return }
        // A fenced writer takes new settings as permission to retake its volume, and a successor of this supervisor may
        // have chosen the writer that fenced it.
        guard isInCharge || heard(of: record.id)?.status.watch.isFenced != true else { return }
        let settings = try setup.instance(record)
        guard let key = try setup.volumeKey(settings.volume) else {
            throw RegionError("the volume \(settings.volume) has no key", remedy: "restore the metadata from a backup")
        }
        guard setup.layout == .zones else { return tellStorageProcesses(Adoption(key: key, instance: settings)) }
        if !keyKnown { tellStorageProcesses(Adoption(key: key, instance: nil)) }
        // A secondary takes no commits, and a deposed primary must become one at once.
        let isSecondary = settings.engine.replication?.isSecondary == true
        guard try isMetadataCopied || isSecondary || cluster(record.cluster).state == .available else {
            return adoptOnceCopied(record.id)
        }
        let role = RoleKind.instance.role(record.id)
        guard let keeper = keeper(ofRole: role) else {
            guard let configuration = try setup.roles().first(where: { $0.role == role }) else { return }
            return try startProcess(configuration)
        }
        // A hung storage process may have taken long enough for a failover to change the instance's part.
        tell(Adoption(key: key, instance: keyKnown ? settings : try setup.instance(record)), to: keeper)
    }

    private func adoptOnceCopied(_ id: String) {
        guard memory.withLock({ $0.resuming.insert(id).inserted }) else { return }
        startThread("resume") { [self] in finishResuming(id) }
    }

    /// Starts an instance that is in `resuming`, as soon as the other machines know of its volume.
    func finishResuming(_ id: String) {
        awaitMetadataCopy()
        memory.withLock { _ = $0.resuming.remove(id) }
        if !isEnding { adoptCurrent(id, keyKnown: true) }
    }

    /// Sends the storage processes a volume's key, and the instance if they are to run one.
    func tellStorageProcesses(_ adoption: Adoption) {
        for keeper in keepers where keeper.hostsNodes { tell(adoption, to: keeper) }
    }

    /// Skips a process that is not running, which will read its settings when it starts.
    private func tell(_ adoption: Adoption, to keeper: any RoleKeeper) {
        guard let pid = keeper.pid else {
            // Another machine reports a start up to half a second late.
            if keeper.machine != nil, adoption.instance != nil { tell(adoption, onceReady: keeper, as: nil) }
            return
        }
        // The request would fail or time out, and other commands would wait for that.
        let isHung = keeper.hasFailedDisk || adoption.instance == nil && isSilent(keeper)
        guard !isHung else { return tell(adoption, onceReady: keeper, as: pid) }
        var request = AdminRequest(.adopt)
        request.adoption = adoption
        // The writer may have been fenced since its last report.
        request.adoption?.isProvisional = isInCharge ? nil : true
        do { _ = try keeper.client.send(request, timeoutSeconds: 10) } catch {
            logger.info(
                "cannot send settings to a process", metadata: ["role": "\(keeper.role)", "error": "\(error)"])
            // The request may be lost although the process is well, and it may revoke a login.
            if !(error is RemoteError) || !keeper.client.isListening { tell(adoption, onceReady: keeper, as: pid) }
            if error is RemoteError, let instance = adoption.instance { outdated.insert(instance.cluster) }
        }
    }

    /// A process that has just started may have read stale settings and not accept commands yet. A single thread waits
    /// for it, however many commands it misses, because its machine may be down for days.
    ///
    /// - Parameter pid: nil for the next process that is reported
    private func tell(_ adoption: Adoption, onceReady keeper: any RoleKeeper, as pid: Int32?) {
        let process = "\(keeper.role) \(pid ?? 0)"
        let isAwaited = memory.withLock { memory in
            defer { memory.untold[process, default: [:]][adoption.subject] = adoption }
            return memory.untold[process] != nil
        }
        guard !isAwaited else { return }
        startThread("tell") { [self] in
            // Without a pause, a process that drops every connection would be called in a tight loop.
            usleep(100_000)
            waitUntil(every: .milliseconds(100)) {
                guard !isEnding, keeper.pid == pid else { return true }
                guard pid != nil else { return keeper.isEnding }
                return !keeper.hasFailedDisk && !isSilent(keeper) && keeper.client.isListening
            }
            let missed = memory.withLock { $0.untold.removeValue(forKey: process) } ?? [:]
            guard let running = keeper.pid, running == pid ?? running else { return }
            for adoption in missed.values where !isEnding { tellAgain(adoption, to: keeper) }
        }
    }

    private func tellAgain(_ adoption: Adoption, to keeper: any RoleKeeper) {
        guard let id = adoption.instance?.id else { return exclusively { tell(adoption, to: keeper) } }
        adoptCurrent(id)
    }

    /// Like `adopt`, after a wait in which the instance may have been changed, stopped or removed. Takes `commandLock`.
    func adoptCurrent(_ id: String, keyKnown: Bool = false) {
        do {
            try exclusively {
                if let record = try wanted(id) { try adopt(record, keyKnown: keyKnown) }
            }
        } catch {
            logger.error("cannot start or update an instance", metadata: ["instance": "\(id)", "error": "\(error)"])
        }
    }

    /// Like `adoptCurrent`, for failure handling, which must not wait for `commandLock`. A command that stops the
    /// instance meanwhile may reach its process first, so that stop is repeated.
    func adoptAtOnce(_ id: String) {
        do {
            guard let record = try wanted(id) else { return }
            try adopt(record, keyKnown: true)
            if try wanted(id) == nil { startThread("release") { [self] in releaseUnlessWanted(id) } }
        } catch {
            logger.error("cannot start or update an instance", metadata: ["instance": "\(id)", "error": "\(error)"])
        }
    }

    func releaseUnlessWanted(_ id: String) {
        do {
            try exclusively {
                guard try wanted(id) == nil else { return }
                try release(id)
            }
        } catch { logger.error("cannot stop an instance", metadata: ["instance": "\(id)", "error": "\(error)"]) }
    }

    /// An instance's current record, if the instance should be running.
    private func wanted(_ id: String) throws -> InstanceRecord? {
        try setup.metadata.instances().first { try $0.id == id && $0.isRunning && setup.mayRun($0) }
    }

    func release(_ id: String) throws {
        switch setup.layout {
        case .compact:
            for keeper in keepers where keeper.hostsNodes && keeper.pid != nil {
                _ = try keeper.client.send(AdminRequest(.release, instance: id), timeoutSeconds: 10)
            }
        case .zones: endProcess(RoleKind.instance.role(id))
        }
    }

    func hasEnded(_ instance: String) -> Bool { heard(of: instance) == nil && keeper(ofInstance: instance) == nil }

    /// Whether a zone's machine is unreachable or has a failed disk, or `borealis fault` has killed the zone.
    func isDown(zone: String) -> Bool {
        if let host = hosts[zone], host.contact == nil || host.report?.disk != nil { return true }
        return faultsInForce.hasKilled(zone: zone)
    }
}
