// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Foundation
internal import Glibc
internal import Logging
internal import Synchronization
internal import Threads
internal import VolumeModel

/// Fault injection on real processes.
///
/// In the `zones` layout a zone is a process, and losing it means SIGKILL with no restart until `heal`. In `compact`
/// the zones share a process, so a zone's nodes are stopped inside it, as the reply points out.
extension Supervisor {
    /// Returns a remark for the user.
    func inject(_ fault: FaultCommand) throws -> String {
        let note =
            switch fault.kind {
            case .killAZ: try killZone(fault)
            case .killNode: try killNode(fault)
            case .startNode: try startNode(fault)
            case .heal: try heal()
            case .slowDisk: try slowDisk(fault)
            case .corrupt: try corrupt(fault)
            case .partition: try partition(fault)
            case .crashWriter, .partitionWriter: try tellWriter(fault)
            case .freezeWriter: try freezeWriter(fault)
            case .killInstance:
                throw RegionError("this fault is for internal use only", remedy: "use kill-az or crash-writer")
            }
        try record(fault)
        logger.warning("fault injected", metadata: ["fault": "\(fault.text)"])
        return note
    }

    var faultsInForce: ActiveFaults {
        faults.withLock { [keepers] faults in
            faults.expire(among: keepers)
            return faults
        }
    }

    /// Notes a fault that lasts.
    private func record(_ fault: FaultCommand) throws {
        let holder: (any RoleKeeper)?
        switch fault.kind {
        case .heal, .crashWriter, .corrupt, .startNode, .killInstance: return
        case .freezeWriter: holder = nil
        case .killAZ: holder = setup.layout == .zones ? nil : try keeper(ofZone: checked(zone: fault.zone))
        case .partitionWriter:
            holder = keeper(ofRole: process(of: try runningWriter(of: clusterID(typed: fault.cluster))))
        case .killNode: holder = try checked(node: fault.node).1
        case .slowDisk, .partition: holder = try keeper(ofZone: checked(zone: fault.zone))
        }
        let entry = ActiveFaults.Entry(command: fault, role: holder?.role, pid: holder?.pid)
        faults.withLock { state in
            // A process has one journal device, and so one delay.
            state.entries.removeAll { fault.kind == .slowDisk && $0.command.kind == .slowDisk && $0.role == entry.role }
            if fault.milliseconds != 0, !state.entries.contains(entry) { state.entries.append(entry) }
        }
    }

    private func killZone(_ fault: FaultCommand) throws -> String {
        let zone = try checked(zone: fault.zone)
        let (instances, spared) = try members(ofZone: zone)
        let remark = spared.isEmpty ? "" : "; spared as its cluster's only instance: \(spared.joined(separator: ", "))"
        switch setup.layout {
        case .zones:
            let keeper = try keeper(ofZone: zone)
            let lost = [keeper] + instances.compactMap(self.keeper(ofInstance:))
            let names = lost.map { "\($0.role) (\($0.pid.map { "process \($0)" } ?? "not running"))" }
            for keeper in lost { keeper.hold(by: fault.text) }
            return "SIGKILL sent to \(names.joined(separator: ", ")), down until `borealis fault heal`\(remark)"
        case .compact:
            faults.withLock { $0.instancesDown += instances }
            for id in instances {
                var command = FaultCommand(.killInstance)
                command.instance = id
                try tell(try self.keeper(ofZone: zone), command)
            }
            let nodes = try stopNodes(ofZone: zone)
            return "\((nodes + instances).joined(separator: ", ")) are stopped inside the storage process: "
                + "in the compact layout, all zones share it (use --layout zones for one process per zone)\(remark)"
        }
    }

    /// The instances that go down with a zone, and those that are spared. A cluster's only instance is spared because
    /// nothing could replace it, and the fault then demonstrates that storage stays available.
    private func members(ofZone zone: String) throws -> (lost: [String], spared: [String]) {
        let all = try setup.metadata.instances()
        let own = all.filter { $0.zone == zone && $0.isRunning }
        let alone = own.filter { record in all.count { $0.cluster == record.cluster && $0.isRunning } == 1 }
        return (own.map(\.id).filter { id in !alone.contains { $0.id == id } }, alone.map(\.id))
    }

    private func killNode(_ fault: FaultCommand) throws -> String {
        let (node, keeper) = try checked(node: fault.node)
        try tell(keeper, FaultCommand(.killNode, node: node))
        faults.withLock { $0.nodesDown.append(node) }
        return "node \(node) is stopped without a flush; it stays down until `borealis fault heal`"
    }

    private func startNode(_ fault: FaultCommand) throws -> String {
        let (node, keeper) = try checked(node: fault.node)
        try tell(keeper, FaultCommand(.startNode, node: node))
        faults.withLock { $0.forget(node: node) }
        return "node \(node) is started"
    }

    /// Undoes all reversible faults. The nodes repair corruption themselves.
    ///
    /// A process that was held down restarts without faults. All others are notified, even if one is unreachable, and
    /// the faults are cleared only once all have acknowledged.
    private func heal() throws -> String {
        let healed = faults.withLock { $0 }
        try thaw()
        // A process on a host outlives the supervisor that froze it.
        for keeper in keepers where keeper.machine != nil && isSilent(keeper) {
            if let id = RoleKind.instance.name(in: keeper.role) { try? resume(instance: id) }
        }
        let told = volumeKeepers.filter { ($0.hostsNodes || $0.pid != nil) && $0.heldBy == nil }
        for keeper in keepers { keeper.release() }
        var failure: (any Error)?
        for keeper in told {
            do {
                try tell(keeper, FaultCommand(.heal))
                for node in healed.nodesDown where try checked(node: node).1 === keeper {
                    try tell(keeper, FaultCommand(.startNode, node: node))
                }
            } catch {
                failure = failure ?? error
            }
        }
        if let failure { throw failure }
        faults.withLock { $0.subtract(healed) }
        if !healed.instancesDown.isEmpty {
            try exclusively {
                let killed = try setup.metadata.instances().filter { healed.instancesDown.contains($0.id) }
                for record in killed where record.isRunning { try adopt(record, keyKnown: true) }
            }
        }
        return "all zones, nodes and instances are started; disks and network are back to normal"
    }

    private func slowDisk(_ fault: FaultCommand) throws -> String {
        let zone = try checked(zone: fault.zone)
        guard let milliseconds = fault.milliseconds, (0...60_000).contains(milliseconds) else {
            throw RegionError("the delay is out of range", remedy: "give --ms a number from 0 to 60000")
        }
        let keeper = try keeper(ofZone: zone)
        try tell(keeper, FaultCommand(.slowDisk, zone: zone, milliseconds: milliseconds))
        return setup.layout == .zones
            ? "each flush of zone \(zone) takes \(milliseconds) ms longer"
            : "each flush takes \(milliseconds) ms longer, for all zones: "
                + "in the compact layout they share one journal device"
    }

    private func corrupt(_ fault: FaultCommand) throws -> String {
        let (node, keeper) = try checked(node: fault.node)
        guard let blocks = fault.blocks, (1...100_000).contains(blocks) else {
            throw RegionError("the number of blocks is out of range", remedy: "set --blocks between 1 and 100000")
        }
        try tell(keeper, FaultCommand(.corrupt, node: node, blocks: blocks))
        return "bits are flipped in \(blocks) blocks of node \(node)"
    }

    private func partition(_ fault: FaultCommand) throws -> String {
        let zone = try checked(zone: fault.zone)
        try tell(try keeper(ofZone: zone), FaultCommand(.partition, zone: zone))
        return "the nodes of zone \(zone) are running, but cut off from the network until `borealis fault heal`"
    }

    private func tellWriter(_ fault: FaultCommand) throws -> String {
        var fault = fault
        let cluster = try clusterID(typed: fault.cluster)
        fault.cluster = cluster
        return try client(forWriterOf: cluster).send(AdminRequest(.fault, fault: fault)).note ?? "done"
    }

    // MARK: - Frozen instances

    /// Sends SIGSTOP to every process of the writer's engine, preceded in `zones` by the instance's own process.
    private func freezeWriter(_ fault: FaultCommand) throws -> String {
        let id = try runningWriter(of: clusterID(typed: fault.cluster))
        frozen.withLock { _ = $0.insert(id) }
        let own = keeper(ofInstance: id)
        let what = own?.pid.map { "the process of \(id), \($0), and " } ?? ""
        own?.signal(SIGSTOP)
        let count = try signalEngine(of: id, SIGSTOP)
        guard count > 0 || own != nil else {
            frozen.withLock { _ = $0.remove(id) }
            throw RegionError("\(id) has no engine running", remedy: "wait until `borealis status` says available")
        }
        return "SIGSTOP sent to \(what)the \(count) processes of its engine until `borealis fault heal`"
    }

    /// Signals every process of an instance's engine.
    /// - Returns: the number of processes signalled
    func signalEngine(of id: String, _ number: Int32) throws -> Int {
        guard let record = try setup.metadata.instance(id) else { return 0 }
        return try machine(ofZone: record.zone).signal(number, engineOf: try setup.instance(record))
    }

    /// Resumes frozen instances.
    func thaw() throws {
        for id in frozen.withLock({ $0 }) {
            try resume(instance: id)
            frozen.withLock { _ = $0.remove(id) }
            // The instance may have missed a change of writer.
            guard !isEnding, let record = try setup.metadata.instance(id) else { continue }
            startThread("follow") { [self] in follow(record) }
        }
    }

    // MARK: - Helpers

    private func resume(instance: String) throws {
        _ = try signalEngine(of: instance, SIGCONT)
        keeper(ofInstance: instance)?.signal(SIGCONT)
    }

    private func stopNodes(ofZone zone: String) throws -> [String] {
        let nodes = try setup.metadata.nodes().filter { $0.id.zoneName == zone }.map { "\($0.id)" }
        let keeper = try keeper(ofZone: zone)
        for node in nodes { try tell(keeper, FaultCommand(.killNode, node: node)) }
        faults.withLock { $0.nodesDown += nodes }
        return nodes
    }

    /// Hands a fault to a process, which may take some seconds to start before it listens.
    private func tell(_ keeper: any RoleKeeper, _ fault: FaultCommand) throws {
        let client = keeper.client
        waitUntil(timeout: Self.startPatience, every: .milliseconds(50)) { client.isListening || keeper.heldBy != nil }
        guard keeper.heldBy == nil else {
            throw RegionError("the process \(keeper.role) is down", remedy: "bring it back with `borealis fault heal`")
        }
        guard client.isListening else {
            throw RegionError(
                "the process \(keeper.role) is not listening: \(keeper.reason ?? "it is starting")",
                remedy: "try again when `borealis status` shows it running")
        }
        _ = try client.send(AdminRequest(.fault, fault: fault), timeoutSeconds: 30)
    }

    /// A journal has to be read before a storage process listens.
    private static let startPatience: Duration = .seconds(15)

    private func keeper(ofZone zone: String) throws -> any RoleKeeper {
        let role = try setup.metadata.nodes().first { $0.id.zoneName == zone }?.role
        guard let role, let keeper = keeper(ofRole: role) else {
            throw RegionError("there is no zone \(zone)", remedy: "the zones are a, b and c")
        }
        return keeper
    }

    private func checked(zone: String?) throws -> String {
        guard let zone, RegionDefaults.zones.contains(zone) else {
            throw RegionError("there is no zone \(zone ?? "")", remedy: "the zones are a, b and c")
        }
        return zone
    }

    private func checked(node: String?) throws -> (String, any RoleKeeper) {
        guard let node, let record = try setup.metadata.nodes().first(where: { "\($0.id)" == node }),
            let keeper = keeper(ofRole: record.role)
        else { throw RegionError("there is no node \(node ?? "")", remedy: "`borealis status` lists them") }
        return (node, keeper)
    }
}
