// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Foundation
package import Keyring
internal import LayerCore
internal import LayerStore
internal import NIOCore
internal import NamespaceCore
internal import ObjectStore
internal import VolumeDriver
internal import VolumeModel

/// The source volume and the state of it to restore into a new volume.
package struct RestoreSource: Codable, Hashable, Sendable {
    /// The object store's address.
    package var store: String
    /// Where the region keeps its backups now, if that has changed. They may have been moved there.
    package var newerStore: String?
    package var volume: String
    /// The restore point's LSN, which is also the LSN to restore unless `time` is set.
    package var point: UInt64
    /// Microseconds since 1970.
    package var time: UInt64?
    package var chunkBytes: UInt64
    package var dataKey: WrappedKey
    /// As in ``ClusterNote``.
    package var isSigned: Bool?

    package init(store: String, volume: String, point: UInt64, time: UInt64?, note: ClusterNote) {
        self.store = store
        self.volume = volume
        self.point = point
        self.time = time
        chunkBytes = note.chunkBytes
        dataKey = note.dataKey
        isSigned = note.isSigned
    }
}

/// Writes the files of a volume, as they were at one LSN, into a directory.
///
/// If the directory is the root of a new volume and this program runs under the shim, the volume is filled with them,
/// as it would be by `initdb`. The engine then recovers there, as from any prefix of its log.
///
/// The files are created empty and then filled one protection group at a time, so that the local disk needs room for
/// only one group's layers.
package struct VolumeRestore {
    private let source: RestoreSource
    private let volume: VolumeID
    private let catalog: BackupCatalog
    private let dataKey: DataKey
    private let staging: String
    private let checkRoom: (_ bytes: UInt64) throws -> Void

    /// - Parameters:
    ///   - staging: a directory for the layers; created here and removed afterwards
    ///   - checkRoom: called before a layer is downloaded or a chunk is written; throws if it does not fit
    package init(
        _ source: RestoreSource, keys: any KeyProvider, environment: [String: String], staging: String,
        checkRoom: @escaping (_ bytes: UInt64) throws -> Void = { _ in }
    ) throws {
        guard let volume = VolumeID(text: source.volume) else {
            throw ObjectStoreError("there is no volume `\(source.volume)`", remedy: "see `borealis backup list`")
        }
        self.source = source
        self.volume = volume
        self.staging = staging
        self.checkRoom = checkRoom
        dataKey = try keys.unwrap(source.dataKey, context: VolumeKeys.context(volume))
        catalog = try Self.findCatalog(of: source, volume, environment: environment)
            .authenticated(by: BackupKey(dataKey, requiresSignatures: source.isSigned == true))
    }

    /// Prefers the original store: a copy in the newer one may not be complete yet.
    private static func findCatalog(
        of source: RestoreSource, _ volume: VolumeID, environment: [String: String]
    ) throws -> BackupCatalog {
        func opened(_ address: String) throws -> BackupCatalog {
            BackupCatalog(try openObjectStore(address, environment: environment))
        }
        func hasPoint(_ address: String) -> Bool { (try? opened(address).point(source.point, of: volume)) != nil }
        if let newer = source.newerStore, !hasPoint(source.store), hasPoint(newer) { return try opened(newer) }
        return try opened(source.store)
    }

    /// - Parameters:
    ///   - root: an empty directory
    ///   - owner: the account to write files as, so that its links cannot redirect writes to our files; -1 keeps the
    ///     caller's
    ///   - progress: called periodically with a status message
    package func run(into root: String, owner: (uid: Int32, gid: Int32), progress: (String) -> Void) throws {
        defer { try? FileManager.default.removeItem(atPath: staging) }
        guard let point = try catalog.point(source.point, of: volume) else {
            throw ObjectStoreError(
                "the restore point no longer exists in \(source.store)",
                remedy: "put the backups back there, or restore to another new cluster")
        }
        var store = try fetch(.namespace, of: point, progress)
        let (lsn, namespace) = try target(in: point, store)
        progress("writing the files as of \(lsn)")
        let files = try RestoredFiles(creating: namespace, in: root, chunkBytes: source.chunkBytes, as: owner, progress)
        for (group, chunks) in files.chunks.sorted(by: { $0.key < $1.key }) {
            if group != .namespace {
                // An open layer would keep its space.
                store = nil
                store = try fetch(group, of: point, progress)
            }
            for chunk in chunks {
                try checkRoom(source.chunkBytes)
                try files.fill(chunk, progress) { range in
                    // A group that nothing was written to has no layers.
                    try reading(group) { try store?.blocks(file: chunk.file, range: range, at: lsn, tail: TailIndex()) }
                        ?? []
                }
            }
        }
        try files.finish()
    }

    /// The LSN to restore, and the files at it.
    ///
    /// - Parameter first: the layers of group 0
    private func target(in point: RestorePoint, _ first: LayerStore?) throws -> (LSN, Namespace) {
        guard let first else {
            throw ObjectStoreError("the restore point has no files", remedy: "choose another time or snapshot")
        }
        let timeline = try reading(.namespace) { try first.timeline(tail: TailIndex()) }
        guard let lsn = point.place(of: source.time ?? point.time, in: timeline) else {
            throw ObjectStoreError(
                "the backups no longer reach back to that time", remedy: "choose another time or snapshot")
        }
        return (lsn, try reading(.namespace) { try first.namespace(at: lsn, tail: TailIndex()) })
    }

    /// Downloads a group's layers in place of the previous group's. Nil if the restore point has none.
    private func fetch(_ group: GroupID, of point: RestorePoint, _ progress: (String) -> Void) throws -> LayerStore? {
        try? FileManager.default.removeItem(atPath: staging)
        guard let entry = point.groups.first(where: { GroupID($0.group) == group }) else { return nil }
        let segment = try catalog.segment(volume, group, manifest: entry.manifest)
        try FileManager.default.createDirectory(
            atPath: staging, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
        var fetched = point.groups.filter { $0.group < entry.group }.reduce(0) { $0 + $1.bytes }
        // A directory on the same disk hands out hard links.
        let isLinked = FileIdentity(catalog.store.address)?.device == FileIdentity(staging)?.device
        for layer in segment.layers {
            if !isLinked { try checkRoom(layer.bytes) }
            let file = ArchivedSegment.fileName(layer.number)
            try catalog.store.get(BackupCatalog.name(volume, group, layer: layer.number), file: "\(staging)/\(file)")
            fetched += layer.bytes
            progress("fetched \(fetched >> 20) of \(point.bytes >> 20) MB from the object store")
        }
        try Data(segment.encoded.readableBytesView).write(
            to: URL(fileURLWithPath: "\(staging)/\(ArchivedSegment.manifestName)"))
        let identity = ArchivedSegment.identity(volume, group)
        return try LayerStore(
            directory: staging, identity: identity, sealer: Sealer(dataKey: dataKey, purpose: identity.sealingPurpose),
            cache: ChunkCache(bytesMax: 64 << 20))
    }

    /// Reports a damaged layer by the name of its object.
    private func reading<Value>(_ group: GroupID, _ body: () throws -> Value) throws -> Value {
        do { return try body() } catch LayerStoreError.damaged(let layer, _, let what) {
            throw ObjectStoreError(
                "the backup object \(BackupCatalog.name(volume, group, layer: layer)) is damaged: \(what)",
                remedy: "run `borealis backup verify` to see which snapshots and times are affected")
        }
    }
}
