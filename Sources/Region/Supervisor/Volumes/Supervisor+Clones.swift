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
    /// The six nodes that it belongs on.
    let nodes: [NodeID]
    /// Describes the source cluster.
    let note: ClusterNote
}

/// The initial content of a new cluster.
enum ClusterContent {
    case copy(Backups.Origin)
    case shared(VolumeClone)

    /// Describes the source cluster.
    var note: ClusterNote {
        switch self {
        case .copy(let origin): origin.note
        case .shared(let clone): clone.note
        }
    }

    /// The backup to fill the volume from.
    var backup: RestoreSource? { if case .copy(let origin) = self { origin.source } else { nil } }
    var clone: VolumeClone? { if case .shared(let clone) = self { clone } else { nil } }
}

/// Cloning a cluster's current state without copying data.
///
/// Storage nodes hold a clone's data before its cluster exists, so the volume is first recorded as unfinished. If it
/// never gets a cluster, for any reason, it is deleted like the volume of a removed cluster.
extension Supervisor {
    /// How long a clone waits for all storage nodes, which spares the absent ones a full copy, and for a write quorum.
    private static let patience: (all: Duration, quorum: Duration) = (.seconds(10), .seconds(60))

    /// Creates the clone's volume, which contains every write acknowledged before the call.
    ///
    /// - Parameters:
    ///   - masterKey: the key that seals its data key; nil for the source's
    ///   - emit: receives progress messages
    func clone(_ name: String, under masterKey: String?, emit: (AdminReply) -> Bool) throws -> VolumeClone {
        guard let source = try setup.metadata.cluster(name),
            let volume = try setup.metadata.volumes().first(where: { $0.id == source.volume })
        else {
            throw RegionError(
                "there is no cluster \(name)", remedy: "a deleted cluster may have backups: see `borealis backup list`")
        }
        try checkKeys([volume.dataKey.masterKey, masterKey])
        try checkWriteQuorum(of: name, emit: emit)
        try awaken(name)
        // The clone's engine recovers from the latest checkpoint.
        if let writer = source.writer { settle(writer) }
        try source.checkIsFilled()
        let end = try backups.durableEnd(of: volume.id, told: durableEnd(of: source))
        let note = try backups.note(of: source)
        let (clone, nodes) = try share(volume, of: name, under: masterKey, emit: emit) { reader, _ in
            try reader.tail(reaching: end)
        }
        return VolumeClone(volume: clone, nodes: nodes, note: note)
    }

    /// Creates a volume that starts from a prefix of another volume's log.
    ///
    /// - Parameters:
    ///   - name: the cluster that owns or owned the source
    ///   - masterKey: as for `clone`
    ///   - place: chooses the end of the prefix, given the nodes that take part
    /// - Returns: the unfinished volume and the six nodes that it belongs on
    func share(
        _ source: VolumeRecord, of name: String, under masterKey: String?, emit: (AdminReply) -> Bool,
        upTo place: (VolumeReader, [NodeID]) throws -> VolumeTail
    ) throws -> (volume: VolumeRecord, nodes: [NodeID]) {
        var last = ""
        func tell(_ text: String) {
            if text != last { _ = emit(.progress("the clone is waiting: \(text)")) }
            last = text
        }
        let reader = try setup.reader(of: source.id)
        defer { reader.close() }
        let nodes = try setup.metadata.nodes().placement
        var members = try waitForNodes(nodes, reader, tell)
        let tail = try place(reader, members)
        while true {
            let clone = try setup.newClone(of: source, under: masterKey)
            try setup.metadata.begin(clone)
            CrashPoint.pass("clone-begun")
            do {
                try tellKey(of: clone)
                try reader.clone(to: clone.id, upTo: tail, on: members, progress: tell)
                CrashPoint.pass("clone-made")
                return (clone, nodes)
            } catch let failure as IncompleteClone where members.count - failure.nodes.count >= Membership.writeQuorum {
                // Its segments count those nodes as members, so the next attempt needs another volume.
                giveUp(clone)
                members.removeAll(where: failure.nodes.contains)
                let names = failure.nodes.map(\.description).joined(separator: ", ")
                _ = emit(.progress("cloning again without \(names)"))
                logger.warning("cloning again", metadata: ["without": "\(names)", "error": "\(failure)"])
            } catch {
                giveUp(clone)
                if error is MergedAway { throw error }
                throw RegionError("\(name) cannot be cloned: \(error)", remedy: "try again")
            }
        }
    }

    /// Gives the storage processes, including any that restart, the key of a volume that has no instance yet.
    func tellKey(of volume: VolumeRecord) throws {
        try setup.saveRoles()
        let key = RoleConfiguration.Key(volume: "\(volume.id)", wrapped: volume.dataKey)
        tellStorageProcesses(Adoption(key: key, instance: nil))
    }

    /// Marks a clone for removal unless a cluster owns it.
    func giveUp(_ clone: VolumeRecord) {
        do { try setup.metadata.giveUp(clone.id) } catch {
            logger.warning("cannot remove an unused clone until the next start", metadata: ["error": "\(error)"])
        }
    }

    /// - Returns: the nodes of `placement` that have the reader's volume: all six or, after a while, at least four
    func waitForNodes(_ placement: [NodeID], _ reader: VolumeReader, _ tell: (String) -> Void) throws -> [NodeID] {
        let began = ContinuousClock.now
        while true {
            let waited = began.elapsed
            var obstacle = "a storage node is still joining the volume"
            if let holders = reader.holders(among: placement) {
                let needed = waited < Self.patience.all ? Membership.copies : Membership.writeQuorum
                if holders.count >= needed { return holders }
                let absent = placement.filter { !holders.contains($0) }.map(\.description)
                obstacle = "no copy is available on \(absent.joined(separator: ", "))"
            }
            guard waited < Self.patience.quorum else {
                throw RegionError(
                    "the storage nodes are not ready to clone the volume: \(obstacle)",
                    remedy: "try again when `borealis status` shows four nodes up and none joining")
            }
            tell(obstacle)
            usleep(250_000)
        }
    }

    /// Throws if any of the master keys is unusable.
    func checkKeys(_ keys: [String?]) throws {
        for key in keys.compactMap({ $0 }) {
            if let obstacle = setup.keyring.obstacle(to: key) { throw obstacle }
        }
    }
}

extension RegionSetup {
    /// A reader for the supervisor's own requests to storage nodes.
    func reader(of volume: VolumeID) throws -> VolumeReader { try base("backup").reader(of: volume) }

    /// The volume record for a clone. It has the source's data key, rewrapped for the new volume id.
    func newClone(of source: VolumeRecord, under masterKey: String?) throws -> VolumeRecord {
        let id = VolumeID(UInt64.random(in: 1 ... .max))
        let key = try keyring.unwrap(source.dataKey, context: VolumeKeys.context(source.id))
        let wrapped = try keyring.wrap(
            key, context: VolumeKeys.context(id), under: masterKey ?? source.dataKey.masterKey)
        return VolumeRecord(
            id: id, groupBytes: source.groupBytes, chunkBytes: source.chunkBytes, dataKey: wrapped)
    }
}
