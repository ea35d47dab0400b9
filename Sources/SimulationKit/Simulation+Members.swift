// SPDX-License-Identifier: Apache-2.0

internal import QuorumCore
internal import VolumeModel

/// Storage node replacement, and the operator's orders that drive it.
///
/// Nodes are replaced one at a time, and each new node gets a name that was never used. Every driver is told
/// repeatedly. Once no group includes the old node, its process removes it. A node that has lost its disk is replaced
/// only on an operator's order. If the new node loses its disk midway, either the order is cancelled and the old node
/// remains a member until the next order, or a third node replaces both.
extension Simulation {
    struct Replacement {
        var old: NodeID
        var new: NodeID
        /// Earlier replacements for `old` that have since been removed.
        var givenUp: [NodeID] = []
    }

    /// The nodes in the region's configuration.
    var knownNodes: [NodeID] {
        Set(placement + (replacement.map { [$0.old, $0.new] + $0.givenUp } ?? [])).sorted()
    }

    /// Tells a driver about the replacement in progress. The designated driver's view of its groups decides the next
    /// step.
    func tendNodes(_ driver: SimulatedDriver) {
        guard !driver.isStopped else { return }
        if let replacement {
            let old = [replacement.old] + replacement.givenUp
            perform(driver.replacements.replace(old, by: replacement.new, in: &driver.writer), of: driver)
        }
        guard driver.id == wanted, let writer = driver.writer else { return }
        guard let replacement else {
            if let lost = lostMember(of: writer), random.chance(1, in: 4) { replace(lost) }
            return
        }
        let isDone = writer.openGroups.allSatisfy { group in
            let sets = writer.membershipInForce(of: group)?.sets ?? []
            return sets.count == 1 && sets[0].contains(replacement.new) && !sets[0].contains(replacement.old)
        }
        if isDone {
            guard remove(replacement.old) else { return }
            for node in [replacement.old] + replacement.givenUp {
                for driver in drivers { driver.replacements.forget(node) }
            }
            placement = knownNodes.filter { $0 != replacement.old && !replacement.givenUp.contains($0) }
            self.replacement = nil
        } else if hasLostAll(replacement.new), random.chance(1, in: 2) {
            replaceAgain(replacement)
        } else if isStuck(replacement, writer) {
            callOff()
        }
    }

    private func hasLost(_ node: NodeID, _ group: GroupID) -> Bool {
        guard let index = index(of: node) else { return false }
        return nodes[index].hasLostDisk && nodes[index].segments[Int(group.value)] == nil
    }

    private func hasLostAll(_ node: NodeID) -> Bool {
        (0..<Self.groupsMax).allSatisfy { hasLost(node, GroupID(UInt32($0))) }
    }

    private func lostMember(of writer: WriterMachine) -> NodeID? {
        for group in writer.openGroups {
            if let lost = writer.membership(of: group)?.nodes.first(where: { hasLost($0, group) }) { return lost }
        }
        return nil
    }

    /// Whether a group waits for a new member that has lost its segment.
    private func isStuck(_ replacement: Replacement, _ writer: WriterMachine) -> Bool {
        writer.openGroups.contains { group in
            guard let sets = writer.membership(of: group)?.sets, sets.count == 2 else { return false }
            return !sets[0].contains(replacement.new) && hasLost(replacement.new, group)
        }
    }

    /// Orders a replacement: the new node is hosted beside the old one.
    func replace(_ old: NodeID) {
        guard replacement == nil, let wanted, let writer = drivers[wanted].writer else { return }
        let members = placement + writer.openGroups.flatMap { writer.membership(of: $0)?.nodes ?? [] }
        guard let new = nodes.first(where: { $0.id.zone == old.zone && !members.contains($0.id) }) else { return }
        note("\(new.id) is to take the place of \(old)")
        replacement = Replacement(old: old, new: new.id)
    }

    func callOff() {
        guard let order = replacement else { return }
        note("\(order.old) is to have its place back from \(order.new)")
        replacement = Replacement(old: order.new, new: order.old, givenUp: order.givenUp)
    }

    /// A simulated zone has room for only three nodes, so the node without a disk is removed immediately.
    private func replaceAgain(_ order: Replacement) {
        guard let index = index(of: order.new), remove(order.new) else { return }
        totals.thirdNodes += 1
        note("\(nodes[index].id) is to take the place of \(order.old) and \(order.new)")
        replacement = Replacement(old: order.old, new: nodes[index].id, givenUp: order.givenUp + [order.new])
    }

    /// Removes a node and its files, which frees a slot for another. Returns false while the node's process is down.
    private func remove(_ node: NodeID) -> Bool {
        guard let index = index(of: node), nodes[index].isUp else { return false }
        note("\(node) is removed")
        let last = nodes.filter { $0.id.zone == node.zone }.map(\.id).max() ?? node
        let next = SimulatedNode(id: NodeID(last.value + 1))
        (next.life, next.disk) = (nodes[index].life + 1, nodes[index].disk + 1)
        (next.clockRate, next.flushTime) = (nodes[index].clockRate, nodes[index].flushTime)
        nodes[index] = next
        rots.removeAll { $0.0 == index }
        scheduleTick(index)
        return true
    }
}
