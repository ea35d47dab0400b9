// SPDX-License-Identifier: Apache-2.0

/// The injected faults that `heal` has yet to undo, and what they keep down.
struct ActiveFaults {
    struct Entry: Equatable {
        var command: FaultCommand
        /// The process that holds the fault in its memory. Nil if a restart does not end it.
        var role: String?
        var pid: Int32?
    }

    var entries: [Entry] = []
    var nodesDown: [String] = []
    var instancesDown: [String] = []

    /// Forgets the faults that a restart has ended.
    mutating func expire(among keepers: [any RoleKeeper]) {
        let ended = entries.filter { entry in
            guard let then = entry.pid, let now = keepers.first(where: { $0.role == entry.role })?.pid else {
                return false
            }
            return then != now
        }
        entries.removeAll(where: ended.contains)
        // One process has run them all, and has started them again.
        if ended.contains(where: { $0.command.kind == .killAZ }) { instancesDown = [] }
    }

    func hasKilled(zone: String) -> Bool { entries.contains { $0.command.kind == .killAZ && $0.command.zone == zone } }

    /// For a node that has been started or replaced.
    mutating func forget(node: String) {
        nodesDown.removeAll { $0 == node }
        entries.removeAll { $0.command.kind == .killNode && $0.command.node == node }
    }

    mutating func subtract(_ healed: ActiveFaults) {
        entries.removeAll(where: healed.entries.contains)
        nodesDown.removeAll(where: healed.nodesDown.contains)
        instancesDown.removeAll(where: healed.instancesDown.contains)
    }
}
