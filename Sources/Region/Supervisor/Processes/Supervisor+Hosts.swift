// SPDX-License-Identifier: Apache-2.0

internal import Endpoints
internal import Foundation
internal import Glibc
internal import Logging
internal import StorageNode
internal import Synchronization
internal import Threads

extension Supervisor {
    private static let lookMilliseconds: Int32 = 5_000
    private static let endSeconds = 10
    /// The maximum interval between heartbeats. A host that gets none for long enough looks for a new supervisor.
    private static let heartbeatInterval: Duration = .seconds(1)
    private static let newsMilliseconds: Int32 = 250
    private static let farewellSeconds = 3.0
    private static let controlSeconds: UInt32 = 2

    // MARK: - Heartbeats

    /// Sends heartbeats to a host while the region runs. The last one announces the deliberate shutdown. A superseded
    /// supervisor just falls silent, because a host that still hears it would take part in no election.
    func lead(_ host: RemoteMachine) {
        farewells.enter()
        startThread("heartbeat") { [self] in
            while !isSayingGoodbye.load(ordering: .acquiring), !isDeposed {
                var sent: Heartbeat?
                do {
                    try host.tell { sent?.isLast == true || isDeposed ? nil : nextHeartbeat(to: host, after: &sent) }
                } catch {
                    logger.debug("cannot send a heartbeat to a host", metadata: ["error": "\(error)"])
                }
                usleep(UInt32(Self.newsMilliseconds) * 1000)
            }
            farewells.leave()
        }
    }

    /// Sends every host a heartbeat now, and waits for its answer.
    func sendHeartbeats() {
        hosts.values.forEachAtOnce { [self] host in _ = try? host.perform(.heartbeat(heartbeat(to: host))) }
    }

    func sayGoodbye() {
        isSayingGoodbye.store(true, ordering: .releasing)
        clusterNews.signal()
        _ = farewells.wait(timeout: .now() + Self.farewellSeconds)
    }

    /// Waits until the heartbeat's content changes or the next heartbeat is due.
    /// - Returns: nil if the metadata is unreadable and there is none to repeat. An empty one would disable takeovers.
    private func nextHeartbeat(to host: RemoteMachine, after sent: inout Heartbeat?) -> Heartbeat? {
        let due = ContinuousClock.now + Self.heartbeatInterval
        while true {
            let seen = clusterNews.value
            guard let heartbeat = (try? heartbeat(to: host)) ?? sent else { return nil }
            if heartbeat != sent || ContinuousClock.now >= due {
                sent = heartbeat
                return heartbeat
            }
            clusterNews.wait(seen: seen, milliseconds: Self.newsMilliseconds)
        }
    }

    private func heartbeat(to host: RemoteMachine) throws -> Heartbeat {
        var heartbeat = Heartbeat()
        heartbeat.start = host.line.start
        heartbeat.isLast = isSayingGoodbye.load(ordering: .acquiring)
        guard !heartbeat.isLast, let address = host.line.host.address else { return heartbeat }
        heartbeat.topology = try topology().limited { $0.host == address.host }
        heartbeat.patienceSeconds = try RegionSetup.patienceSeconds(setup.metadata)
        heartbeat.successors = try successors()
        return heartbeat
    }

    /// The order of succession. A host that lacks a cluster's engine would stop that cluster, so it comes last. Of the
    /// others, those that run no writer come first. A single host cannot form a majority.
    private func successors() throws -> [String] {
        guard canHaveSuccessor else { return [] }
        let clusters = try setup.runnableClusters()
        let writers = Set(clusters.compactMap(\.writer))
        let busy = Set(try setup.metadata.instances().filter { writers.contains($0.id) }.map(\.zone))
        let ranked = hosts.map { zone, host in
            let report = host.report
            let lacksEngine = clusters.contains { report?.lacks($0.engine, $0.majorVersion) == true }
            return (rank: (lacksEngine ? 2 : 0) + (busy.contains(zone) ? 1 : 0), zone: zone)
        }
        return ranked.sorted { ($0.rank, $0.zone) < ($1.rank, $1.zone) }.map(\.zone)
    }

    /// Copies the files that only the control plane writes, within a few seconds of each change. A change to the key
    /// ring also makes a new revision, so that a host which missed it cannot win an election and overwrite it.
    func watchControlState() {
        let files = [directory.controlStore, directory.keyring] + directory.controlFiles
        var known: [Date?] = []
        while !isEnding {
            let now = files.map { (try? FileManager.default.attributesOfItem(atPath: $0))?[.modificationDate] as? Date }
            if setup.copies.hasSkippedControlState.exchange(false, ordering: .relaxed) { known = [] }
            if now != known, (try? setup.saveCopies()) != nil { known = now }
            sleep(Self.controlSeconds)
        }
    }

    // MARK: - Other supervisors

    /// Whether the hosts could elect one of them without this machine.
    var canHaveSuccessor: Bool { Succession.isEnough(hosts.count - 1) }

    /// False if this supervisor reaches no majority of zones, and so may have a successor.
    var isInCharge: Bool {
        !canHaveSuccessor || Succession.isEnough(hosts.values.count { $0.contact != nil && $0.line.isCurrent })
    }

    /// Announces the network's addresses three times, because packets can be lost. A region on several machines goes on
    /// with it: the machine of a former supervisor answers ARP requests for them too, if that was cut off or killed.
    func claimNetwork() {
        var isOwner: Bool { !isEnding && !isDeposed }
        for _ in 1...3 where isOwner {
            setup.announceNetwork()
            sleep(1)
        }
        while isOwner, !hosts.isEmpty {
            if isInCharge { setup.announceNetwork() }
            sleep(2)
        }
    }

    /// A host's storage nodes serve before its metadata is compared. If this machine's is an older copy, an engine here
    /// could meanwhile commit to a volume that its cluster has left. A machine with two zones commits without its host.
    static func instanceObstacle(among lines: [HostLine]) -> String? {
        guard Succession.isEnough(lines.count - 1), !lines.contains(where: { $0.isConfirmed }) else { return nil }
        return "waiting for a host to confirm that this machine's metadata is current (run `borealis host` there)"
    }

    /// Listens on this zone's host port for the life of the process, so that two supervisors that can reach only each
    /// other still learn which one is current.
    func answerRivals() throws {
        guard !hosts.isEmpty, let address = setup.address, let zone = RegionSetup.ownZone(setup.hosts) else { return }
        let security = try Invitation(zone: zone, address: address, setup.authority).install(in: directory)
        guard let context = try TLSContext(security) else { return }
        let own = try RegionSetup.term(setup.metadata)
        _ = try AdminServer(at: address, context, peer: HostLine.supervisor) { [self] request, _ in
            guard let term = request.term, term != own else {
                throw RegionError("it is the region's supervisor", remedy: "stop it first")
            }
            if term.number > own.number {
                makeWay(for: Superseded(term: term))
                throw RegionError("the old supervisor is stepping down", remedy: "try again in a moment")
            }
            var reply = AdminReply(ok: false, error: "\(address) is the region's supervisor")
            reply.term = own
            return reply
        }
    }

    // MARK: - What a host has missed

    /// Until the region stops, catches a host up on what it missed while unreachable: metadata copies, and instances
    /// that were stopped or removed.
    func tidy(_ host: RemoteMachine) {
        var contact: Int?
        var retries = RetryPacer()
        var trouble: String?
        while !isEnding {
            let seen = host.news.value
            if host.contact != contact {
                contact = host.contact
                setup.copies.retry()
                if contact != nil {
                    try? setup.noteReturn(ofZone: host.line.host.zone)
                    // The machine may have been wiped. It has no vote until it has a copy.
                    setup.copies.refresh(RegionSetup.storageRole(ofZone: host.line.host.zone), from: setup.metadata)
                }
            }
            if let report = host.report {
                do {
                    try removeStrays(in: report, on: host, &retries)
                    // The same trouble may have held up its copy.
                    if trouble.take() != nil { setup.copies.retry() }
                } catch {
                    if trouble != "\(error)" {
                        logger.info("cannot bring a host up to date", metadata: ["error": "\(error)"])
                    }
                    trouble = "\(error)"
                }
            }
            host.news.wait(seen: seen, milliseconds: Self.lookMilliseconds)
        }
    }

    private func removeStrays(in report: HostReport, on host: RemoteMachine, _ retries: inout RetryPacer) throws {
        guard try !host.line.isAhead() else {
            // The start would have been refused. Engines could commit to a volume that their cluster has left.
            // But a confirmed host may have this run's changes, and an election would then erase either host's copy.
            if !hosts.values.contains(where: { $0.line.isConfirmed }) { fail(with: .isBehind(host.line.host)) }
            return
        }
        let records = try setup.metadata.instances()
        // An instance's name may since have been reused in another zone.
        let elsewhere = Set(records.filter { $0.zone != host.line.host.zone }.map { RoleKind.instance.role($0.id) })
        func isKept(_ role: String) -> Bool { keepers.contains { $0.role == role } && !elsewhere.contains(role) }
        let instances = report.processes.map(\.role).filter(RoleKind.instance.includes)
        for role in instances where !isKept(role) {
            try host.perform(.end(role: role, seconds: Self.endSeconds), timeoutSeconds: Self.endSeconds * 2)
        }
        let known = Set(records.filter { $0.zone == host.line.host.zone }.map(\.id))
        for id in report.instances.keys where !known.contains(id) && !isKept(RoleKind.instance.role(id)) {
            // The reply wakes `tidy` at once, even if the files cannot be removed.
            if retries.takeTurn(id) { try host.removeFiles(ofInstance: id) }
        }
    }
}
