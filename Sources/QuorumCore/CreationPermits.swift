// SPDX-License-Identifier: Apache-2.0

internal import SegmentCore
internal import VolumeModel

/// The nodes on which a driver may create segments.
///
/// A driver that is cut off does not know that it has a successor. The successor may make a node a member, and the node
/// may then lose its disk. If the old driver created that segment again, an empty copy would count toward quorums.
///
/// No connection outlives a disk. So a node must first answer that it has no segment, and the members must then confirm
/// that no successor exists yet. On that connection, the driver can create nothing that a successor has relied on.
///
/// `Round` numbers the driver's requests to the members: revisions for a writer, epochs for a takeover.
struct CreationPermits<Round: Comparable & Sendable>: Sendable {
    private var rounds: [NodeID: Round] = [:]

    /// The round that the members must confirm; nil until the node has answered on its current connection.
    subscript(node: NodeID) -> Round? { rounds[node] }

    var newest: Round? { rounds.values.max() }

    /// - Parameter next: a round that has not begun
    /// - Returns: false if the node already has a round
    mutating func request(_ node: NodeID, in next: Round) -> Bool {
        guard rounds[node] == nil else { return false }
        rounds[node] = next
        return true
    }

    mutating func revoke(_ node: NodeID) { rounds[node] = nil }
}

/// A writer's round is a revision of group 0's tenure that changes nothing. It need not be decided, so it delays no
/// change of members.
extension WriterMachine {
    func mayCreate(on node: NodeID) -> Bool {
        !rules.createOnlyWithPermit || permits[node].map(groups[0].rulesOutTakeover) ?? false
    }

    mutating func requestPermit(for node: NodeID) {
        if permits.request(node, in: groups[0].tenure.revision + 1) { groups[0].tenure.revision += 1 }
    }

    /// The requests to the members whose confirmation a permit still needs.
    var confirmations: [WriterAction] {
        let group = groups[0]
        guard let revision = permits.newest, !group.rulesOutTakeover(before: revision) else { return [] }
        return group.nodes.filter { !$0.isFresh && $0.revision < revision }
            .map { .install(group.group, $0.node, group.tenure) }
    }
}
