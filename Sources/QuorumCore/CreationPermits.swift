// SPDX-License-Identifier: Apache-2.0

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
struct CreationPermits<Round: Sendable>: Sendable {
    private var rounds: [NodeID: Round] = [:]

    /// The round that the members must confirm; nil until the node has answered on its current connection.
    subscript(node: NodeID) -> Round? { rounds[node] }

    /// - Parameter next: a round that has not begun
    /// - Returns: false if the node already has a round
    mutating func request(_ node: NodeID, in next: Round) -> Bool {
        guard rounds[node] == nil else { return false }
        rounds[node] = next
        return true
    }

    mutating func revoke(_ node: NodeID) { rounds[node] = nil }
}
