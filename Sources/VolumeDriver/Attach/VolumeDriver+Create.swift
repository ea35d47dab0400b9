// SPDX-License-Identifier: Apache-2.0

internal import Locks
internal import QuorumCore
internal import SegmentCore
internal import StorageNode
internal import VolumeModel

/// Creating a volume.
extension VolumeDriver {
    /// How long to wait for all nodes before settling for a write quorum.
    private static let creationPatience: Duration = .seconds(10)
    private static let creationLimit: Duration = .seconds(30)

    /// Creates a new volume's first protection group. Call it only once, before the first attach: a node that has lost
    /// its disk must never be mistaken for a new one. For the same reason, a node that does not answer now cannot be a
    /// member. It leaves a vacancy, which is filled later (``Vacancies``).
    ///
    /// - Returns: false if a fresh volume is needed. Either a node is being replaced and may never answer, while the
    ///   others may already list it as a member, or an earlier attempt has got too far to be repeated.
    package func createVolume() throws -> Bool {
        let nodes = configuration.nodes.sorted()
        guard Set(nodes).count == Membership.copies else {
            throw DriverError("a volume needs six nodes, two in each of three zones; got \(nodes)")
        }
        core.withLock { core in
            core.phase = .recovering
            core.replies = []
        }
        defer { core.withLock { $0.phase = .detached } }
        guard let members = try install(revision: 1, on: nodes) else { return false }
        return try members == nodes || install(revision: 2, on: members) != nil
    }

    /// Installs a tenure with `nodes` as its members.
    ///
    /// - Returns: the nodes that have it, at least a write quorum; nil if a fresh volume is needed
    private func install(revision: UInt32, on nodes: [NodeID]) throws -> [NodeID]? {
        let tenure = Tenure(
            membership: Membership(epoch: MembershipEpoch(revision), sets: [nodes]),
            groups: [GroupPlacement(group: .namespace, nodes: nodes)], revision: revision)
        var missing = nodes
        let began = ContinuousClock.now
        while !missing.isEmpty {
            let waited = began.duration(to: .now)
            if waited > Self.creationPatience, nodes.count - missing.count >= Membership.writeQuorum { break }
            guard waited < Self.creationLimit else {
                throw DriverError("cannot create \(configuration.volume): no answer from \(missing); are all nodes up?")
            }
            let (failure, replacements) = core.withLock { ($0.failure, $0.replacements) }
            if let failure { throw DriverError(failure) }
            if nodes.contains(where: replacements.concerns) { return nil }
            for node in missing {
                transport.send([SegmentCommand(id: id(.namespace, node), message: .install(tenure), create: true)])
            }
            for answer in takeReplies(milliseconds: 200) {
                // Only a volume that has had a writer knows of an epoch.
                if case .refused(.staleEpoch(_)) = answer.reply { return nil }
                guard case .installed(let stamp, _) = answer.reply else { continue }
                if stamp > tenure.stamp { return nil }
                if stamp == tenure.stamp { missing.removeAll { $0 == answer.id.node } }
            }
        }
        return nodes.filter { !missing.contains($0) }
    }
}
