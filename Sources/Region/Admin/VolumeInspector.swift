// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import StorageNode
internal import VolumeDriver
internal import VolumeModel

/// Looks into a volume while it is in use: what `borealis volume dump | stat | verify` print.
///
/// It only reads, and reads from the storage nodes, not from the driver's cache.
struct VolumeInspector {
    let volume: VolumeID
    let access: StorageAccess
    let chunkBytes: UInt64

    /// Runs the inspection that `command` requests.
    ///
    /// - Parameters:
    ///   - emit: receives one line of the report; returns false if the client has disconnected
    ///   - progress: receives progress messages during long operations
    func perform(_ command: VolumeCommand, emit: (String) -> Bool, progress: (String) -> Bool) throws {
        let reader = try VolumeReader(volume: volume, access: access)
        defer { reader.close() }
        let view = try View(reader)
        switch command.action {
        case .dump: try dump(view, command, emit: emit, progress: progress)
        case .stat: try stat(view, json: command.json, emit: emit)
        case .verify: try verify(view, json: command.json, emit: emit, progress: progress)
        case .detachCache, nil: preconditionFailure("not an inspection")
        }
    }

    /// A snapshot of the state of the volume's segments.
    struct View {
        let reader: VolumeReader
        /// The highest LSN up to which some node had the log and knew it to be durable.
        let vdl: LSN
        /// For each group, the SCL that a segment needs to serve reads at the VDL.
        private let ends: [GroupID: LSN]
        let nodes: [NodeStatus]
        let silent: [NodeID]
        let segments: [(node: NodeID, segment: NodeStatus.Segment)]

        init(_ reader: VolumeReader) throws {
            self.reader = reader
            let first = reader.segments(of: reader.survey().nodes).map(\.segment)
                .filter { $0.group == GroupID.namespace.value }
            guard let known = first.map({ min($0.scl, $0.vdl) }).max() else {
                throw RegionError("no running storage node has the volume", remedy: "see `borealis status`")
            }
            vdl = LSN(known)
            ends = try reader.ends(at: vdl)
            // Survey again, so that the nodes' state covers everything durable at that VDL.
            (nodes, silent) = reader.survey()
            segments = reader.segments(of: nodes)
        }

        var groups: [GroupID] { Set(segments.map { GroupID($0.segment.group) }).sorted() }

        func members(of group: GroupID) -> [NodeID] { segments.filter { $0.segment.group == group.value }.map(\.node) }

        /// The nodes whose copy of the group reaches `lsn`, and is neither cut off nor being copied from a peer.
        func servers(of group: GroupID, reaching lsn: LSN) -> [NodeID] {
            segments.filter { _, segment in
                segment.group == group.value && LSN(segment.scl) >= lsn && segment.isUnavailable != true
            }.map(\.node)
        }

        /// The nodes that should have a copy of the group, according to its newest membership.
        func wanted(_ group: GroupID) -> [NodeID] {
            let copies = segments.filter { $0.segment.group == group.value }.map(\.segment)
            let newest = copies.max { $0.membership < $1.membership }
            return Set(newest?.sets.flatMap { $0 } ?? []).sorted()
        }

        /// The SCL that a segment of the group needs to serve reads at the VDL.
        func complete(_ group: GroupID) -> LSN { ends[group] ?? .zero }

        func floor(of group: GroupID, on node: NodeID) -> LSN? {
            segments.first { $0.node == node && $0.segment.group == group.value }.map { LSN($0.segment.layered) }
        }

        /// The node that can return the most of the group's log. Nodes return only records that they know to be
        /// durable.
        func teller(of group: GroupID) -> NodeID? {
            func end(_ copy: NodeStatus.Segment) -> UInt64 { min(copy.scl, copy.vdl) }
            return segments.filter { $0.segment.group == group.value }.max { end($0.segment) < end($1.segment) }?.node
        }
    }

    /// A line of JSON with sorted keys.
    static func line(_ value: some Encodable) throws -> String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return String(decoding: try encoder.encode(value), as: UTF8.self)
    }
}
