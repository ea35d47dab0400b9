// SPDX-License-Identifier: Apache-2.0

internal import Backup
internal import Foundation
internal import Glibc
internal import Keyring
internal import Logging
internal import StorageNode
internal import VolumeDriver
internal import VolumeModel

/// A volume that shares its layers with another one, for a cluster that is about to be made.
struct VolumeClone {
    let volume: VolumeRecord
    /// The six nodes that it is on.
    let nodes: [NodeID]
    /// Of the cluster that it is a clone of.
    let note: ClusterNote
}

/// What a cluster that does not exist yet is to be made of.
enum ClusterContent {
    case copy(Backups.Origin)
    case shared(VolumeClone)

    /// Of the cluster whose data these are.
    var note: ClusterNote {
        switch self {
        case .copy(let origin): origin.note
        case .shared(let clone): clone.note
        }
    }

    /// What its volume is filled with.
    var backup: RestoreOrder? { if case .copy(let origin) = self { origin.order } else { nil } }
    var clone: VolumeClone? { if case .shared(let clone) = self { clone } else { nil } }
}

/// Making clusters of what others have now, without a copy.
///
/// The storage nodes have something of a clone before there is a cluster for it. So the metadata know its volume first,
/// as one that is unfinished: if it gets no cluster, whatever the reason, it is removed as volumes of removed clusters
/// are.
extension Supervisor {
    /// How long a clone waits for storage nodes that are away.
    private static let patience: Duration = .seconds(60)

    /// Makes the volume. All that was acknowledged when this was called is in it.
    ///
    /// - Parameters:
    ///   - masterKey: what its data key is sealed under; nil: as the source's
    ///   - emit: told whom it waits for
    func clone(_ name: String, under masterKey: String?, emit: (AdminReply) -> Bool) throws -> VolumeClone {
        guard let source = try setup.metadata.clusters().first(where: { $0.id == name }),
            let volume = try setup.metadata.volumes().first(where: { $0.id == source.volume })
        else {
            throw RegionError(
                "there is no cluster \(name)", remedy: "one that is gone may have backups: see `borealis backup list`")
        }
        try checkKeys([volume.dataKey.masterKey, masterKey])
        try awaken(name)
        // The clone's engine recovers from the newest checkpoint on.
        if let writer = source.writer { settle(writer) }
        let writer = instances().first { $0.cluster == name && $0.part == .writer && $0.phase == .available }
        guard source.state == .available, let end = writer?.driver?.vdl else {
            throw RegionError("\(name) has no writer that is available", remedy: "wait for it, or start it")
        }
        let note = try backups.note(of: source)
        let (clone, nodes) = try share(volume, of: name, under: masterKey, emit: emit) { reader, _ in
            try reader.tail(reaching: LSN(end))
        }
        return VolumeClone(volume: clone, nodes: nodes, note: note)
    }

    /// Makes a volume that begins with what another one was.
    ///
    /// - Parameters:
    ///   - name: the cluster that has or had it
    ///   - masterKey: as for `clone`
    ///   - place: says up to where, once all nodes are there
    /// - Returns: the volume, which is unfinished, and the nodes that it is on
    func share(
        _ source: VolumeRecord, of name: String, under masterKey: String?, emit: (AdminReply) -> Bool,
        upTo place: (VolumeReader, [NodeID]) throws -> VolumeTail
    ) throws -> (volume: VolumeRecord, nodes: [NodeID]) {
        var last = ""
        func tell(_ text: String) {
            if text != last { _ = emit(.progress("the clone waits: \(text)")) }
            last = text
        }
        let reader = try setup.reader(of: source.id)
        defer { reader.close() }
        let nodes = try setup.metadata.nodes().placement
        try waitForNodes(nodes, reader, tell)
        let tail = try place(reader, nodes)
        let clone = try setup.newClone(of: source, under: masterKey)
        try setup.metadata.begin(clone)
        CrashPoint.pass("clone-begun")
        do {
            try tellKey(of: clone)
            try reader.clone(to: clone.id, upTo: tail, on: nodes, progress: tell)
            CrashPoint.pass("clone-made")
            return (clone, nodes)
        } catch {
            giveUp(clone)
            throw error is MergedAway ? error : RegionError("\(name) cannot be cloned: \(error)", remedy: "try again")
        }
    }

    /// Gives the storage processes the key of a volume that no instance has yet, also those that start again.
    func tellKey(of volume: VolumeRecord) throws {
        try setup.saveRoles()
        let key = RoleConfiguration.Key(volume: "\(volume.id)", wrapped: volume.dataKey)
        tellStorageProcesses(Adoption(key: key, instance: nil))
    }

    /// Has a clone removed unless a cluster has it.
    func giveUp(_ clone: VolumeRecord) {
        do { try setup.metadata.giveUp(clone.id) } catch {
            logger.warning("a clone that nobody needs stays until the next start", metadata: ["error": "\(error)"])
        }
    }

    func waitForNodes(_ nodes: [NodeID], _ reader: VolumeReader, _ tell: (String) -> Void) throws {
        let limit = ContinuousClock.now + Self.patience
        while let obstacle = reader.obstacle(toCloneOn: nodes) {
            guard ContinuousClock.now < limit else {
                throw RegionError(
                    "a new volume takes all six storage nodes: \(obstacle)",
                    remedy: "bring them back, or see `borealis volume replace --help`; then try again")
            }
            tell(obstacle)
            usleep(250_000)
        }
    }

    /// Nothing is made while a key cannot be used that it is about.
    func checkKeys(_ keys: [String?]) throws {
        for key in keys.compactMap({ $0 }) {
            if let obstacle = setup.keyring.obstacle(to: key) { throw obstacle }
        }
    }
}

extension RegionSetup {
    /// For the supervisor's own questions to storage nodes.
    func reader(of volume: VolumeID) throws -> VolumeReader { try base("backup").reader(of: volume) }

    /// The volume that is to be another one's clone: with the same data key, which is bound to its own name.
    func newClone(of source: VolumeRecord, under masterKey: String?) throws -> VolumeRecord {
        let id = VolumeID(UInt64.random(in: 1 ... .max))
        let key = try keyring.unwrap(source.dataKey, context: VolumeKeys.context(source.id))
        let wrapped = try keyring.wrap(
            key, context: VolumeKeys.context(id), under: masterKey ?? source.dataKey.masterKey)
        return VolumeRecord(
            id: id, groupBytes: source.groupBytes, chunkBytes: source.chunkBytes, dataKey: wrapped)
    }
}
