// SPDX-License-Identifier: Apache-2.0

internal import Glibc
internal import LayerStore
internal import NamespaceCore
internal import SegmentCore
internal import StorageNode
internal import StorageWire
package import VolumeModel

/// The storage nodes can no longer reconstruct the volume at the requested point.
package struct MergedAway: Error, CustomStringConvertible {
    package let description = "the storage nodes no longer retain that point in time"
    package init() {}
}

/// Some nodes have not created their part of a clone.
package struct IncompleteClone: Error, CustomStringConvertible {
    package let nodes: [NodeID]
    /// The last failure of one of them.
    package let description: String
}

/// Cloning a volume. Each node that takes part shares its own layers with the clone. A node that does not leaves a
/// vacancy, and has to copy all the data when it fills it.
extension VolumeReader {
    /// How long a node is retried if it is down, and if it is up. The latter may be busy cutting layers.
    private static let cloneLimit: (down: Duration, up: Duration) = (.seconds(10), .seconds(60))
    /// Failures are not reported for this long: nodes learn the durable LSN shortly after the writer.
    private static let cloneDelay: Duration = .seconds(2)

    /// The nodes that can take part in a clone now: those that are up and serve every group of the volume.
    ///
    /// - Parameter placement: the six nodes that the clone belongs on, sorted
    /// - Returns: nil while the volume is moving to these nodes
    package func holders(among placement: [NodeID]) -> [NodeID]? {
        let copies = segments(of: survey().nodes)
        guard Set(copies.flatMap { $0.segment.sets.joined() }).isSubset(of: placement) else { return nil }
        let groups = Set(copies.map(\.segment.group))
        let held = Dictionary(grouping: copies.filter { $0.segment.isUnavailable != true }, by: \.node)
        return placement.filter { held[$0]?.count == groups.count }
    }

    /// Whether one of the nodes says that it can no longer serve an LSN. The others keep it pinned for a minute.
    package func isMergedAway(_ lsn: LSN, on nodes: [NodeID]) -> Bool {
        pin(lsn, holder: .random(in: 1 ... .max), seconds: StorageHost.pinLeaseSeconds, on: nodes).failures
            .contains { $0.contains(StorageHost.collectedMark) }
    }

    /// Creates the clone on the nodes. A partly created clone is unusable.
    ///
    /// - Parameters:
    ///   - clone: a new id; the clone shares this volume's data key, which the storage processes know
    ///   - tail: where the shared log ends
    ///   - nodes: its members, at least a write quorum: see `holders`
    ///   - progress: called with the node being waited for
    /// - Throws: `MergedAway`, `IncompleteClone`, or an error if the volume's namespace cannot be read
    package func clone(
        to clone: VolumeID, upTo tail: VolumeTail, on nodes: [NodeID], progress: (String) -> Void
    ) throws {
        // Epoch 1 stands for the full placement, which the region records for every new volume.
        let membership = Membership(epoch: MembershipEpoch(nodes.count == Membership.copies ? 1 : 2), sets: [nodes])
        try holding(tail.lsn) {
            let map = try groups(upTo: tail, from: nodes).map { GroupPlacement(group: $0, nodes: nodes) }
            for group in map.map(\.group) {
                // Revision 1 is for a node that has lost all its state: see `reinstate`.
                let tenure = Tenure(membership: membership, groups: group == .namespace ? map : [], revision: 2)
                let end = tail.ends[group] ?? .zero
                try askEach(of: nodes, at: tail.lsn, progress) { node in
                    .clone(
                        volume: volume, group: group, node: node, end: end, at: tail.lsn, clone: clone, tenure: tenure)
                }
            }
        }
    }

    /// The groups that have records, plus those that chunks are mapped to, which may be unwritten so far.
    private func groups(upTo tail: VolumeTail, from nodes: [NodeID]) throws -> [GroupID] {
        let names = try namespace(at: tail.lsn, from: nodes, complete: tail.ends[.namespace] ?? .zero)
        var groups = Set(tail.ends.keys).union([.namespace])
        for id in names.fileIDs { groups.formUnion(names.file(id)?.chunks.map(\.group) ?? []) }
        return groups.sorted()
    }

    /// Retries a call until it has succeeded on every node.
    private func askEach(
        of nodes: [NodeID], at lsn: LSN, _ progress: (String) -> Void, to question: (NodeID) -> ServiceCall
    ) throws {
        var left = nodes
        let began = ContinuousClock.now
        while !left.isEmpty {
            let found = transport.answers(fromAll: left, to: question, read: { node, _ in node })
            left.removeAll { found.good.contains($0) }
            guard let trouble = found.failures.first else { continue }
            // A pin can keep the LSN readable within images of a later LSN, which a clone cannot share.
            let mergedAway = LayerStoreError.notRetained(lsn).description
            if found.failures.contains(where: { $0.contains(mergedAway) }) { throw MergedAway() }
            let time = began.duration(to: .now)
            if time > Self.cloneLimit.up { throw IncompleteClone(nodes: left, description: trouble) }
            if time > Self.cloneLimit.down, case let down = survey().silent.filter(left.contains), !down.isEmpty {
                throw IncompleteClone(nodes: down, description: trouble)
            }
            if time > Self.cloneDelay { progress(trouble) }
            usleep(100_000)
        }
    }
}
