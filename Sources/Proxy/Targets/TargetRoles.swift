// SPDX-License-Identifier: Apache-2.0

/// Which target is the writer, and how far behind the readers are, judging by their answers so far. A pure value.
///
/// Several may claim to be the writer, as when a failed one comes back. One that is deposed or replicates from another
/// claimant loses, then one that does not respond, then one with a lower generation.
///
/// Times are monotonic nanoseconds.
package struct TargetRoles {
    package typealias Address = ProxyConfiguration.Address

    /// A reader that was too far behind for this long while there was a writer did not just lose that writer.
    private static let stalePatience: Int64 = 5_000_000_000
    /// Such a reader returns only after this long. A standby whose WAL is gone streams for a moment at every attempt.
    private static let freshPatience: Int64 = 500_000_000

    private struct Role {
        let target: Address
        /// Nil while it is not connected.
        var answer: TopologyAnswer?
        /// That of its last answer.
        var generation = 0
        /// It lacks transactions that the writer had at its last answer.
        var isBehind = false
        var hasBeenReader = false
        /// Another writer that was seen in a later epoch. Cleared if this target's role or epoch changes.
        var successor: Address?
        /// A writer that it was seen to replicate from while it claimed to be one too.
        var source: Address?
        /// When its lag exceeded the limit although there was a writer.
        var staleSince: Int64?
        /// Since when its lag has been within the limit.
        var freshSince: Int64?

        var isClaimant: Bool { answer?.isWriter == true }
    }

    private var roles: [Role] = []
    private var writer: Address?
    private var writerHeard: Int64 = 0

    package init() {}

    /// Replaces the list of targets. Those that remain keep their history.
    package mutating func follow(_ targets: [Address]) {
        roles = targets.map { target in
            var role = self[target] ?? Role(target: target)
            if let successor = role.successor, !targets.contains(successor) { role.successor = nil }
            if let source = role.source, !targets.contains(source) { role.source = nil }
            return role
        }
    }

    private subscript(target: Address?) -> Role? { roles.first { $0.target == target } }

    // MARK: Answers

    package mutating func lose(_ target: Address) {
        for index in roles.indices where roles[index].target == target { roles[index].answer = nil }
    }

    /// - Parameter maximumLag: in seconds
    package mutating func note(_ answer: TopologyAnswer, from target: Address, maximumLag: Double, now: Int64) {
        guard let index = roles.firstIndex(where: { $0.target == target }) else { return }
        for other in roles.indices {
            // The successor is no longer ahead: for example, a reader that was promoted and is now a reader again.
            if roles[other].successor == target, answer.generation <= roles[other].generation {
                roles[other].successor = nil
            }
            if roles[other].source == target, !answer.isWriter { roles[other].source = nil }
        }
        var role = roles[index]
        if !answer.isWriter || answer.generation != role.generation { role.successor = nil }
        (role.answer, role.generation) = (answer, answer.generation)
        role.isBehind = target != writer && self[writer]?.generation ?? 0 > answer.generation
        role.source = source(of: role, answer)
        if answer.isWriter { writerHeard = now } else { role.hasBeenReader = true }
        let isFresh = answer.isWriter || answer.lagSeconds <= maximumLag
        role.freshSince = isFresh ? role.freshSince ?? now : nil
        if let fresh = role.freshSince {
            let wasLongStale = !answer.isWriter && fresh - (role.staleSince ?? fresh) > Self.stalePatience
            if !wasLongStale || now - fresh >= Self.freshPatience { role.staleSince = nil }
        } else if writer != nil, role.staleSince == nil {
            role.staleSince = now
        }
        roles[index] = role
    }

    /// A MySQL replica may have restarted without `read_only`. It is no writer until it stops replicating or its source
    /// steps down, not even while that source is away.
    private func source(of role: Role, _ answer: TopologyAnswer) -> Address? {
        guard answer.isWriter, let upstream = answer.upstream else { return nil }
        return roles.first { $0.target != role.target && $0.isClaimant && $0.answer?.origin == upstream }?.target
            ?? role.source
    }

    // MARK: The election

    /// Elects the writer, and returns it and the readers in the order of the targets.
    ///
    /// - Parameter overdue: the targets whose next answer is late
    package mutating func elect(overdue: [Address]) -> [Topology.Member] {
        let chosen = newestWriter(overdue: overdue)
        writer = chosen?.target
        if let chosen, chosen.answer?.isEpoch == true {
            // This includes a writer that is down now, and may return while its successor is.
            for index in roles.indices
            where roles[index].answer?.isWriter != false && roles[index].generation < chosen.generation {
                roles[index].successor = writer
            }
        }
        return roles.compactMap { role in
            guard let answer = role.answer, !answer.isWriter || role.target == writer else { return nil }
            return Topology.Member(
                target: role.target, isWriter: answer.isWriter, lagSeconds: lag(of: role, answer),
                isStreaming: answer.isStreaming, origin: answer.origin)
        }
    }

    private func newestWriter(overdue: [Address]) -> Role? {
        let claimants = roles.filter { role in
            role.isClaimant && role.successor == nil && (self[role.source]?.isBehind != false || isInRing(role))
        }
        let heard = claimants.filter { !overdue.contains($0.target) }
        let candidates = heard.isEmpty ? claimants : heard
        // Their positions overtake each other all the time.
        if candidates.allSatisfy(isInRing) { return candidates.first { !$0.isBehind } ?? candidates.first }
        let newest = candidates.map(\.generation).max()
        let tied = candidates.filter { $0.generation == newest }
        // A promotion logs nothing in MySQL.
        return tied.first { $0.hasBeenReader && $0.target == writer } ?? tied.first
    }

    /// Whether a writer's sources lead back to it.
    private func isInRing(_ role: Role) -> Bool {
        sequence(first: role) { self[$0.source] }.dropFirst().prefix(roles.count).contains { $0.target == role.target }
    }

    /// Without a writer, a disconnected reader is not missing any writes, unless it had fallen behind long before.
    private func lag(of role: Role, _ answer: TopologyAnswer) -> Double {
        guard role.staleSince == nil || role.freshSince == nil else { return Topology.unknownLag }
        guard writer == nil else { return answer.lagSeconds }
        if let since = role.staleSince, writerHeard - since > Self.stalePatience { return Topology.unknownLag }
        return answer.isCutOff ? 0 : answer.lagSeconds
    }
}
