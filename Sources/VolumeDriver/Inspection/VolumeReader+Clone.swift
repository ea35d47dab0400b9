// SPDX-License-Identifier: Apache-2.0

internal import Glibc
internal import LayerStore
internal import NamespaceCore
internal import SegmentCore
internal import StorageNode
internal import StorageWire
package import VolumeModel

/// The storage nodes cannot tell any more what a volume was at a moment.
package struct MergedAway: Error, CustomStringConvertible {
    package let description = "the storage nodes have merged that moment away"
    package init() {}
}

/// Making a volume that begins with what this one has. Every node shares its own layers with it, so all six of each
/// protection group take part, as when a volume is made.
extension VolumeReader {
    /// How long a node may fail to do its part.
    private static let cloneLimit: Duration = .seconds(60)
    /// For so long that is nothing to speak of: nodes hear of what is durable a moment after the writer.
    private static let cloneDelay: Duration = .seconds(2)

    /// Why a clone cannot be made now; nil: it can.
    ///
    /// - Parameter nodes: the six that it is to be on, sorted
    package func obstacle(toCloneOn nodes: [NodeID]) -> String? {
        let found = survey().nodes
        let away = nodes.filter { node in !found.contains { $0.node == node && $0.state == "up" } }
        guard away.isEmpty else { return "no answer from \(away.map(\.description).joined(separator: ", "))" }
        let isMoving = segments(of: found).contains { $0.segment.sets != [nodes] }
        return isMoving ? "a storage node is being replaced" : nil
    }

    /// Whether nodes can all tell what the volume was at an LSN. If so, they can for a minute more.
    package func isReadable(at lsn: LSN, on nodes: [NodeID]) -> Bool {
        let holder = UInt64.random(in: 1 ... .max)
        let found = transport.answers(
            from: nodes, enough: nodes.count, beside: nodes.count,
            to: { .pin(volume: volume, node: $0, holder: holder, at: lsn, seconds: StorageHost.pinLeaseSeconds) },
            read: { node, _ in node })
        return found.good.count == nodes.count
    }

    /// Has the nodes begin a volume. One that was begun and not completed is of no use.
    ///
    /// - Parameters:
    ///   - clone: new; it has this one's data key, which the storage processes know
    ///   - tail: up to where it has this one's log
    ///   - nodes: see `obstacle`
    ///   - progress: told whom it waits for
    /// - Throws: `MergedAway`; or who has not done its part within a minute
    package func clone(
        to clone: VolumeID, upTo tail: VolumeTail, on nodes: [NodeID], progress: (String) -> Void
    ) throws {
        try holding(tail.lsn) {
            let map = try groups(upTo: tail, from: nodes).map { GroupPlacement(group: $0, nodes: nodes) }
            for group in map.map(\.group) {
                // Revision 1 is that of a node which has forgotten all: see `reinstate`.
                let tenure = Tenure(
                    membership: Membership(epoch: MembershipEpoch(1), sets: [nodes]),
                    groups: group == .namespace ? map : [], revision: 2)
                let end = tail.ends[group] ?? .zero
                try askEach(of: nodes, at: tail.lsn, progress) { node in
                    .clone(
                        volume: volume, group: group, node: node, end: end, at: tail.lsn, clone: clone, tenure: tenure)
                }
            }
        }
    }

    /// The groups that have something, and those that files have room in: nothing need have been written there yet.
    private func groups(upTo tail: VolumeTail, from nodes: [NodeID]) throws -> [GroupID] {
        let names = try namespace(at: tail.lsn, from: nodes, complete: tail.ends[.namespace] ?? .zero)
        var groups = Set(tail.ends.keys).union([.namespace])
        for id in names.fileIDs { groups.formUnion(names.file(id)?.chunks.map(\.group) ?? []) }
        return groups.sorted()
    }

    /// Asks nodes to do something until each has done it.
    private func askEach(
        of nodes: [NodeID], at lsn: LSN, _ progress: (String) -> Void, to question: (NodeID) -> ServiceCall
    ) throws {
        var left = nodes
        let began = ContinuousClock.now
        while !left.isEmpty {
            let found = transport.answers(
                from: left, enough: left.count, beside: left.count, to: question, read: { node, _ in node })
            left.removeAll { found.good.contains($0) }
            guard let trouble = found.failures.first else { continue }
            // A pin keeps it readable within images of a later LSN, which no clone can share.
            let mergedAway = LayerStoreError.notRetained(lsn).description
            if found.failures.contains(where: { $0.contains(mergedAway) }) { throw MergedAway() }
            let time = began.duration(to: .now)
            guard time < Self.cloneLimit else { throw DriverError(trouble) }
            if time > Self.cloneDelay { progress(trouble) }
            usleep(100_000)
        }
    }
}
