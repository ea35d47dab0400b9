// SPDX-License-Identifier: Apache-2.0

internal import Logging
internal import StorageNode
internal import Synchronization
internal import Threads
internal import VolumeDriver
internal import VolumeModel

/// The thread that carries out node replacements, and keeps the metadata's map of protection groups up to date.
extension Supervisor {
    private static let busyMilliseconds: Int32 = 200

    /// Records memberships and advances any replacement, until the region stops.
    func watchNodes() {
        var noted: [VolumeID: Set<GroupMembers>] = [:]
        while !isEnding {
            let seen = nodeCommands.value
            var isBusy = false
            do {
                try noteGroups(askInstances(), &noted)
                isBusy = try advanceReplacement(&noted)
                try removeLeaving()
                if !isBusy { try runStandInsForVacancies() }
            } catch {
                logger.error("cannot monitor the storage nodes", metadata: ["error": "\(error)"])
            }
            nodeCommands.wait(seen: seen, milliseconds: isBusy ? Self.busyMilliseconds : Self.quietMilliseconds)
        }
    }

    /// Records each protection group's members in the metadata as they become known.
    /// - Parameter noted: the memberships already recorded
    private func noteGroups(_ instances: [InstanceStatus], _ noted: inout [VolumeID: Set<GroupMembers>]) throws {
        var isNews = false
        defer { if isNews { try? setup.saveCopies() } }
        for volume in try replicatedVolumes() {
            for group in members(of: volume, instances) where noted[volume.id]?.contains(group) != true {
                let membership = Membership(epoch: MembershipEpoch(group.epoch), sets: group.sets)
                let record = GroupRecord(volume: volume.id, group: GroupID(group.group), membership: membership)
                if try setup.metadata.save(record) { isNews = true }
                noted[volume.id, default: []].insert(group)
            }
        }
    }

    /// Notifies every process of the current replacement, and completes it once no group includes the old node.
    private func advanceReplacement(_ noted: inout [VolumeID: Set<GroupMembers>]) throws -> Bool {
        let nodes = try setup.metadata.nodes()
        guard let new = nodes.first(where: { $0.state == .joining }), let old = new.replaces else { return false }
        // A successor that did not know the new node would start its process without it.
        if !isMetadataCopied { replacementTrouble.withLock { $0 = "the other machines lack the newest metadata" } }
        awaitMetadataCopy()
        guard !isEnding else { return false }
        // Every process must know the new node first, because notifications stop once the old one leaves.
        guard announceReplacement(of: old, by: new, among: nodes) else { return true }
        do {
            try runStandIns(replacing: nodes.replaced, by: new.id)
            try exclusively { try moveStalledCreations(to: new.id) }
        } catch {
            replacementTrouble.withLock { $0 = "a volume without a writer: \(error)" }
            return true
        }
        replacementTrouble.withLock { $0 = nil }
        // Query only now: a writer that had not yet learned of a cancellation would report that nothing is left to do.
        let instances = askInstances()
        guard try pending(new.id, instances).isEmpty else { return true }
        // Before the replacement ends: no writer will ever report the members of a former volume.
        try noteGroups(instances, &noted)
        let isOver = try replacementLock.withLock { _ in
            // Under this lock a cluster's first instance gets its volume's nodes and its record.
            try exclusively {
                // The replacement may have been cancelled while the processes were being notified.
                try pending(new.id, instances).isEmpty
                    && setup.metadata.endReplacement(of: old, by: new.id, isCalledOff: false)
            }
        }
        guard isOver else { return true }
        try setup.saveRoles()
        logger.notice("node replaced", metadata: ["old": "\(old)", "new": "\(new.id)"])
        return true
    }

    /// - Returns: whether every running process knows the new node
    private func announceReplacement(of old: NodeID, by new: NodeRecord, among nodes: [NodeRecord]) -> Bool {
        var command = NodeCommand(node: "\(old)")
        command.by = "\(new.id)"
        command.others = nodes.replaced.filter { $0 != old }.map { "\($0)" }
        command.directory = new.directory
        // The node's own process comes first: others may send to the node as soon as they know of it.
        let recipients = volumeKeepers.filter { $0.role == new.role } + volumeKeepers.filter { $0.role != new.role }
        var isKnown = true
        for keeper in recipients where keeper.pid != nil {
            let request = AdminRequest(.replaceNode, node: command)
            do { _ = try keeper.client.send(request, timeoutSeconds: 5) } catch {
                replacementTrouble.withLock { $0 = "\(keeper.role): \(error)" }
                isKnown = false
                guard keeper.role == new.role else { continue }
                // It may be waiting for a configuration that could not be written.
                do { try setup.writeRoles() } catch { replacementTrouble.withLock { $0 = "\(error)" } }
                return false
            }
        }
        return isKnown
    }

    /// Whether a cluster is being created, but none of its instances runs or is about to.
    private func isStalled(_ cluster: ClusterRecord) -> Bool {
        guard cluster.state == .creating, let writer = cluster.writer else { return false }
        if setup.keyObstacle(to: cluster) != nil { return heard(of: writer) == nil }
        return !setup.mayGetWriter(cluster.volume) && hasEnded(writer)
    }

    /// Whether every recorded group of a cluster's volume has finished moving to the node.
    private func hasJoined(_ node: NodeID, _ cluster: ClusterRecord) throws -> Bool {
        let groups = try setup.metadata.groups(of: cluster.volume).map(\.membership.sets)
        return groups.allSatisfy { $0.count == 1 && $0[0].contains(node) }
    }

    /// No driver brings the new node into the volume of a stalled cluster. If the volume is filled after all, it gets a
    /// stand-in. Otherwise it has nothing to keep, and is exchanged for one on the current nodes.
    private func moveStalledCreations(to new: NodeID) throws {
        for cluster in try setup.metadata.clusters().filter(isStalled) where try !hasJoined(new, cluster) {
            guard let writer = try setup.metadata.instance(cluster.writer) else {
                continue
            }
            if try machine(ofZone: writer.zone).hasFilled(cluster.volume, instance: writer.id) {
                try setup.metadata.setState(.available, cluster: cluster.id)
            } else {
                try setup.replaceIncompleteVolume(of: cluster.id)
            }
            try setup.saveRoles()
        }
    }

    /// What blocks the old node's removal: volumes with unknown groups, and groups in transition or without the new
    /// node.
    func pending(_ new: NodeID, _ instances: [InstanceStatus]) throws -> [String] {
        let known = try setup.metadata.instances()
        return try replicatedVolumes().flatMap { volume -> [String] in
            let name = volume.cluster?.id ?? "\(volume.id)"
            // The volume is empty, and the cluster's first instance will get one on the nodes current at that time.
            if volume.cluster?.state == .creating, !known.contains(where: { $0.cluster == name }) { return [] }
            if let cluster = volume.cluster, isStalled(cluster), try hasJoined(new, cluster) { return [] }
            let groups = members(of: volume, instances)
            guard !groups.isEmpty else { return ["the writer of \(name)"] }
            return groups.filter { $0.sets.count != 1 || !$0.sets[0].contains(new) }
                .map { "\(name) g\($0.group)\($0.sets.count > 1 ? " (being filled)" : "")" }
        }
    }

    /// Tells the processes to remove nodes that no longer belong to any protection group.
    private func removeLeaving() throws {
        for var node in try setup.metadata.nodes() where node.state == .leaving {
            var isRemoved = true
            for keeper in volumeKeepers {
                // A process that is down restarts without the node, but the node's own process must remove its files.
                guard keeper.pid != nil else {
                    if keeper.role == node.role { isRemoved = false }
                    continue
                }
                var command = NodeCommand(node: "\(node.id)")
                // On another machine, the same path may belong to a live node.
                if keeper.role == node.role { command.directory = node.directory }
                let request = AdminRequest(.removeNode, node: command)
                let answer = try? keeper.client.send(request, timeoutSeconds: 10)
                if answer == nil { isRemoved = false }
            }
            guard isRemoved else { continue }
            node.state = .retired
            try setup.metadata.save([node])
            try setup.saveCopies()
            faults.withLock { $0.forget(node: "\(node.id)") }
        }
    }
}
