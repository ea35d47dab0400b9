// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import Logging
internal import StorageNode
internal import Synchronization
internal import Threads
internal import VolumeDriver
internal import VolumeModel

/// Permanently replacing a storage node.
///
/// A new node joins under a new name, in the zone and process of the node that it replaces. Each protection group
/// passes through a membership of two overlapping sets. Once no group includes the old node, it is removed, and its
/// name is never reused. The metadata holds the desired state and one thread reconciles the region with it, so a
/// replacement survives any restart and can be cancelled while the old node exists. A new node can itself be replaced
/// before it is complete: the third node then replaces both, and the first leaves in any case.
extension Supervisor {
    static let quietMilliseconds: Int32 = 2000

    /// Starts or cancels a replacement, and reports progress until it is done.
    /// - Returns: a note for the user, and the node that remains
    func replace(_ command: NodeCommand, emit: (AdminReply) -> Bool) throws -> (note: String, node: String) {
        let (old, new) =
            try command.undo ? replacementLock.withLock { _ in try callOff(command) } : begin(command, emit: emit)
        try setup.saveRoles()
        nodeCommands.signal()
        var (last, surveyed) = ("", ContinuousClock.now)
        var obstacle: String?
        while let joining = try setup.metadata.nodes().first(where: { $0.id == new && $0.state == .joining }) {
            guard joining.replaces == old else { break }
            // A node that did not answer before may turn out to be lost.
            if !command.undo, surveyed.elapsed > .milliseconds(Self.quietMilliseconds) {
                try regainWriteQuorum(by: try RoleConfiguration.node(command.node), emit: emit)
                obstacle = missingQuorum(besides: old)
                surveyed = .now
            }
            let text = progress(of: joining, replacing: old, obstacle: obstacle)
            if text != last, !emit(.progress(text)) { break }
            last = text
            usleep(100_000)
        }
        let nodes = try setup.metadata.allNodes()
        switch nodes.first(where: { $0.id == old })?.state {
        case .leaving, .retired, nil: break
        case .joining:
            throw RegionError("the replacement of \(old) was cancelled", remedy: "see `borealis volume stat`")
        case .member:
            throw RegionError(
                "the replacement of \(old) continues in the background", remedy: "see `borealis volume stat`"
            )
        }
        return (
            "\(new) has replaced \(old) in every protection group; \(old) is permanently fenced and removed",
            "\(new)"
        )
    }

    private func begin(_ command: NodeCommand, emit: (AdminReply) -> Bool) throws -> (old: NodeID, new: NodeID) {
        guard let node = try setup.metadata.nodes().first(where: { "\($0.id)" == command.node && $0.state != .leaving })
        else { throw RegionError("there is no node \(command.node)", remedy: "`borealis status` lists them") }
        if try !regainWriteQuorum(by: node.id, emit: emit) { try checkIsDispensable(node.id) }
        return try replacementLock.withLock { _ in try beginReplacing(node.id, directory: command.directory) }
    }

    /// During a replacement, commits need a write quorum without the old node too. If that has to include the new one,
    /// they wait until it has copied everything.
    private func checkIsDispensable(_ node: NodeID) throws {
        let nodes = try status().nodes
        if let remedy = Self.rollbackRemedy(nodes.compactMap(\.detail)) {
            throw RegionError("too few copies are left to replace \(node)", remedy: remedy)
        }
        let empty = emptied(nodes.compactMap(\.detail), of: try setup.metadata.clusters()).map { "\($0)" }
        let lacking = nodes.filter { $0.state != .up || $0.detail?.isCutOff == true || empty.contains($0.id) }.map(\.id)
        let behind = nodes.filter { $0.detail?.groupsBehind ?? 0 > 0 && !lacking.contains($0.id) }.map(\.id)
        let working = nodes.count - lacking.count
        guard working >= Membership.writeQuorum, working - behind.count <= Membership.writeQuorum,
            !(lacking + behind).contains("\(node)")
        else { return }
        let remedy =
            behind.isEmpty
            ? "first start or replace \(lacking.joined(separator: " or "))"
            : "wait for \(behind.joined(separator: " and ")) to catch up"
        throw RegionError(
            "commits would stop during the replacement, because \(node) is one of only four working nodes",
            remedy: nodes.partition ?? remedy)
    }

    /// The way out if two zones were restored from older copies, so that no node can be replaced. With only one of them
    /// readmitted, every write quorum includes the zone that has all commits.
    static func rollbackRemedy(_ nodes: [NodeStatus]) -> String? {
        let restored = nodes.filter { $0.isRolledBack == true }
        guard restored.count > Membership.copies - Membership.readQuorum,
            let zone = restored.map(\.node.zoneName).min()
        else { return nil }
        return "readmit zone \(zone) only: stop Borealis on its machine, "
            + "delete storage/\(RegionSetup.storageRole(ofZone: zone))/lineage there, and start it again"
    }

    private func beginReplacing(_ node: NodeID, directory: String?) throws -> (old: NodeID, new: NodeID) {
        let known = try setup.metadata.allNodes()
        guard var old = known.first(where: { $0.id == node }), [.member, .joining].contains(old.state) else {
            throw RegionError("\(node) has just been replaced", remedy: "see `borealis status`")
        }
        if let joining = known.first(where: { $0.state == .joining }), joining.id != node, let last = joining.replaces {
            guard known.replaced.contains(node) else {
                throw RegionError(
                    "\(joining.id) is still replacing \(last)",
                    remedy: "wait for it, or cancel it with --undo; if its own disk is lost, replace \(joining.id)")
            }
            return (last, joining.id)
        }
        let number = known.filter { $0.id.zone == old.id.zone }.map { UInt8($0.id.value & 0xff) }.max() ?? 0
        guard number < UInt8.max else {
            throw RegionError("zone \(old.id.zoneName) has run out of node names", remedy: "create a new region")
        }
        if let directory {
            // An empty directory may belong to a node that lost its disk. Its files are deleted when that node leaves.
            let neighbours = known.filter { $0.state != .retired && $0.host == old.host }
            if let owner = neighbours.first(where: { $0.has(directory) }) {
                throw RegionError(
                    "\(directory) is the directory of \(owner.id)", remedy: "choose another one or a subdirectory")
            }
            try machine(ofRole: old.role).makeNodeDirectory(directory, besides: neighbours.map(\.place))
        }
        let new = NodeRecord(
            id: NodeID(zone: old.id.zone, number: number + 1), role: old.role, host: old.host, port: old.port,
            state: .joining, replaces: old.id, directory: directory)
        old.state = .member
        try setup.metadata.save([old, new])
        logger.notice("node replacement started", metadata: ["old": "\(old.id)", "new": "\(new.id)"])
        return (old.id, new.id)
    }

    /// Makes the node the fourth copy of any group that has only three left. A replacement needs a write quorum.
    /// - Returns: whether there was such a group
    @discardableResult
    private func regainWriteQuorum(by node: NodeID, emit: (AdminReply) -> Bool) throws -> Bool {
        // Skip volumes that are being created, whose segments are missing from nodes too.
        let volumes = try replicatedVolumes().filter { $0.cluster?.state != .creating }.map(\.id)
        guard let any = volumes.first else { return false }
        let reader = try setup.reader(of: any)
        defer { reader.close() }
        var wasNeeded = false
        while true {
            let groups = reader.lastCopies().filter { volumes.contains($0.volume) }
            guard let own = groups.first(where: { $0.empty.contains(node) }) else {
                // Any group other than group 0 may just be in the middle of its creation. A group with a vacancy gets
                // its fourth copy from the successor of an absent node.
                let stuck = groups.filter { $0.group == .namespace && (!$0.hasVacancy || $0.members.contains(node)) }
                guard let last = stuck.first else { return wasNeeded }
                let trouble = "only three copies of \(last.volume) are left"
                guard last.empty.isEmpty, !last.hasVacancy, last.failed.contains(node), !isEnding,
                    emit(.progress("\(trouble): refilling \(node) from them")), try refill(node)
                else {
                    throw RegionError(
                        "\(trouble), and \(node) cannot be the fourth", remedy: Self.remedy(for: last, tried: node))
                }
                wasNeeded = true
                continue
            }
            let trouble = "only three copies of \(own.volume) are left"
            guard !isEnding, emit(.progress("\(trouble): rebuilding \(node) under its old name")) else {
                throw RegionError(trouble, remedy: "run `borealis volume replace \(node)` again")
            }
            reader.reinstate(node, in: groups)
            wasNeeded = true
            sleep(1)
        }
    }

    /// For a node that has lost its layers but not its journal. Returns whether it is back.
    private func refill(_ node: NodeID) throws -> Bool {
        guard let record = try setup.metadata.nodes().first(where: { $0.id == node }) else { return false }
        let request = AdminRequest(.refillNode, node: NodeCommand(node: "\(node)"))
        do {
            // The node replays its journal first.
            _ = try client(ofRole: record.role).send(request, timeoutSeconds: 300)
            return true
        } catch is RemoteError { return false }
    }

    private static func remedy(for last: VolumeReader.LastCopies, tried node: NodeID) -> String {
        if let empty = last.empty.first { return "replace \(empty) first" }
        if last.hasVacancy { return "first start or replace a node that was down when the volume was created" }
        if let failed = last.failed.first, !last.failed.contains(node) { return "replace \(failed) first" }
        return "bring a failed node's disk back, or put an empty directory on a working disk in place of its own; "
            + "or, only in the zones layout and if both nodes of a zone have failed, start that zone with an empty "
            + "directory, keep the old one, and replace its nodes first"
    }

    /// Reverses the current replacement: the old node rejoins to replace the new one.
    private func callOff(_ command: NodeCommand) throws -> (old: NodeID, new: NodeID) {
        let nodes = try setup.metadata.nodes()
        guard let new = nodes.first(where: { $0.state == .joining }), let old = new.replaces else {
            throw RegionError(
                "no replacement of \(command.node) is under way", remedy: "a completed replacement cannot be undone")
        }
        // A repeated command: only a cancellation makes a node replace one with a later name.
        if "\(new.id)" == command.node, new.id < old { return (old, new.id) }
        guard "\(old)" == command.node, try setup.metadata.endReplacement(of: old, by: new.id, isCalledOff: true) else {
            throw RegionError(
                "\(command.node) cannot be reinstated",
                remedy: "only the replacement of \(old) by \(new.id) can be cancelled")
        }
        logger.notice("node replacement cancelled", metadata: ["old": "\(old)", "new": "\(new.id)"])
        return (new.id, old)
    }

    /// A short description of a replacement's progress.
    private func progress(of new: NodeRecord, replacing old: NodeID, obstacle: String?) -> String {
        let waiting = (try? pending(new.id, askInstances())) ?? []
        let isDown = keeper(ofRole: new.role).map { $0.pid == nil } ?? false
        let absence = isDown ? "the process \(new.role) is not running: start it, or cancel with --undo" : nil
        let trouble = (obstacle ?? absence ?? replacementTrouble.withLock { $0 }).map { "; \($0)" } ?? ""
        guard !waiting.isEmpty else { return "\(new.id) is replacing \(old)\(trouble)" }
        let more = waiting.count > 4 ? " and \(waiting.count - 4) more" : ""
        return
            "\(new.id) is replacing \(old): waiting for \(waiting.prefix(4).joined(separator: ", "))\(more)\(trouble)"
    }

    /// What to do if nodes are cut off, or so many other members are down that no replacement can proceed.
    private func missingQuorum(besides old: NodeID) -> String? {
        guard let nodes = try? status().nodes, let members = try? setup.metadata.nodes().filter({ $0.state == .member })
        else { return nil }
        if let partition = nodes.partition { return partition }
        let down = members.map { "\($0.id)" }.filter { id in !nodes.contains { $0.id == id && $0.state == .up } }
        let isEmpty = emptied(nodes.compactMap(\.detail), of: (try? setup.metadata.clusters()) ?? []).contains(old)
        guard members.count - down.count - (isEmpty ? 1 : 0) < Membership.writeQuorum else { return nil }
        let others = down.filter { $0 != "\(old)" }.joined(separator: " or ")
        return others.isEmpty ? nil : "there is no write quorum: start \(others), on an empty machine if need be"
    }
}

extension [StatusReport.Node] {
    /// What to do if some are cut off.
    fileprivate var partition: String? {
        first { $0.detail?.isCutOff == true }.map {
            "zone \($0.az) is cut off: reconnect it with `borealis fault heal`"
        }
    }
}
