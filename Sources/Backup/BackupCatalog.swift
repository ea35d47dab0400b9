// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Foundation
internal import LayerCore
internal import LayerStore
internal import NIOCore
internal import NIOFoundationCompat
package import ObjectStore
package import VolumeModel

/// The layout of a region's backups in an object store. The store holds everything a restore needs except the key ring.
///
///     store                            the store's id, by which a region recognizes it
///     snapshots/NAME.json              a named restore point
///     clusters/VOLUME.json             the metadata of the volume's cluster
///     VOLUME/points/LSN.json           a restore point
///     VOLUME/gN/manifest-LSN           a group's layers at that restore point
///     VOLUME/gN/layer-NUMBER           a layer, as on a storage node's disk
///
/// An object is written after those that it refers to, and removed before them.
package struct BackupCatalog: Sendable {
    package let store: any ObjectStore
    /// Signs the restore points and manifests that are saved, and authenticates those that are read. Listing and
    /// expiry do without it, because they must work while a volume's key is disabled.
    private var key: BackupKey?

    package init(_ store: any ObjectStore) { self.store = store }

    /// The catalog for making, restoring or verifying the backups of the volume that has this key.
    package func authenticated(by key: BackupKey) -> BackupCatalog {
        var catalog = self
        catalog.key = key
        return catalog
    }

    // MARK: - Documents

    /// A document's first member has the CRC32C of all that follows it. Those of older versions have none.
    private static let checksumKey = Data(#"{"crc32c":"#.utf8)

    private static func checksummed(members: Data) -> Data {
        let crc = members.withUnsafeBytes { bx_crc32c(0, $0.baseAddress, $0.count) }
        return checksumKey + Data("\(crc),".utf8) + members
    }

    private func damaged(_ name: String, _ what: String) -> ObjectStoreError {
        ObjectStoreError(
            "\(store.location(of: name)) is damaged: \(what)",
            remedy: "put back a good copy; removing it gives up the backups that it describes", isDamage: true)
    }

    private func forged(_ name: String) -> ObjectStoreError { damaged(name, "it was changed in the store") }

    /// Nil if the store neither returns nor lists the document. A cleanup removes whatever no document needs, so one
    /// wrong answer must not hide any.
    private func fetch(_ name: String) throws -> Data? {
        if let data = try store.get(name) { return data }
        guard try store.list(name).contains(name) else { return nil }
        // It may have been written just now.
        if let data = try store.get(name) { return data }
        throw ObjectStoreError(
            "\(store.location(of: name)) is listed, but cannot be read", remedy: "check the store, and try again")
    }

    private func read<Value: Decodable>(_ name: String, signedBy key: BackupKey? = nil) throws -> Value? {
        guard let data = try fetch(name) else { return nil }
        var members = data.dropFirst()
        if data.starts(with: Self.checksumKey) {
            members = data.drop { $0 != UInt8(ascii: ",") }.dropFirst()
            guard data == Self.checksummed(members: members) else { throw damaged(name, "its checksum is wrong") }
        }
        if let key, !key.accepts(members, as: name) { throw forged(name) }
        do { return try JSONDecoder().decode(Value.self, from: data) } catch { throw damaged(name, "\(error)") }
    }

    private func write(_ value: some Encodable, to name: String, signedBy key: BackupKey? = nil) throws {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        let members = try encoder.encode(value).dropFirst()
        try store.put(name, Self.checksummed(members: key?.signed(members, as: name) ?? members))
    }

    // MARK: - Snapshots

    package static func name(snapshot: String) -> String { "snapshots/\(snapshot).json" }

    package func snapshotNames() throws -> [String] {
        // Some S3 clients leave an empty object to mark a folder.
        try store.list("snapshots/").filter { $0.hasSuffix(".json") }
            .map { String($0.dropFirst("snapshots/".count).dropLast(".json".count)) }
    }

    /// Ascending by name.
    ///
    /// - Parameters:
    ///   - expected: the names of snapshots to look for even if the store does not list them
    ///   - onDamage: gets the name of each snapshot whose document is damaged
    package func snapshots(
        expecting expected: [String] = [], onDamage: (String, ObjectStoreError) throws -> Void = { throw $1 }
    ) throws -> [Snapshot] {
        try Set(snapshotNames() + expected).sorted().compactMap { name -> Snapshot? in
            do { return try snapshot(name) } catch let error as ObjectStoreError where error.isDamage {
                try onDamage(name, error)
                return nil
            }
        }
    }

    package func snapshot(_ name: String) throws -> Snapshot? {
        let snapshot: Snapshot? = try read(Self.name(snapshot: name))
        if let snapshot, snapshot.name != name { throw forged(Self.name(snapshot: name)) }
        return snapshot
    }

    package func removeSnapshot(_ name: String) throws { try store.remove(Self.name(snapshot: name)) }

    package func save(_ snapshot: Snapshot, signedBy key: BackupKey) throws {
        try write(snapshot, to: Self.name(snapshot: snapshot.name), signedBy: key)
    }

    /// Authenticates a snapshot that has been read. That is a second step, because the key is in its note.
    ///
    /// - Returns: false if it has been deleted or replaced since
    /// - Throws: if it was changed in the store
    package func confirm(_ snapshot: Snapshot, signedBy key: BackupKey) throws -> Bool {
        try read(Self.name(snapshot: snapshot.name), signedBy: key) == snapshot
    }

    // MARK: - Volumes

    /// The volumes that have a note, which is their first object to be written and their last to be removed.
    package func volumes() throws -> [VolumeID] {
        try store.list("clusters/").compactMap { name in
            VolumeID(text: String(name.dropFirst("clusters/".count).dropLast(".json".count)))
        }
    }

    /// The volumes that have restore points, even if their note is lost. Lists every object.
    package func volumesWithPoints() throws -> Set<VolumeID> {
        let names = try store.objects("vol-", after: "").map(\.name).filter { $0.contains("/points/") }
        return Set(names.compactMap { VolumeID(text: String($0.prefix { $0 != "/" })) })
    }

    package static func name(_ volume: VolumeID) -> String { "clusters/\(volume).json" }

    package func note(of volume: VolumeID) throws -> ClusterNote? { try read(Self.name(volume)) }
    package func save(_ note: ClusterNote, of volume: VolumeID) throws { try write(note, to: Self.name(volume)) }

    /// The region that backs the volume up; nil if the store has nothing of the volume.
    func owner(of volume: VolumeID) throws -> String? { try note(of: volume)?.region }

    static func name(_ volume: VolumeID, point lsn: UInt64) -> String {
        "\(volume)/points/\(lsn.paddedHexadecimal).json"
    }

    /// The LSNs of the volume's restore points, ascending.
    func lsns(of volume: VolumeID) throws -> [UInt64] {
        try store.list("\(volume)/points/").compactMap { name in
            let lsn = name.split(separator: "/").last.flatMap { UInt64($0.prefix(16), radix: 16) }
            return lsn.flatMap { Self.name(volume, point: $0) == name ? $0 : nil }
        }
    }

    /// Ascending.
    ///
    /// - Parameters:
    ///   - known: an earlier result. Only the last of these is read again, since no other is ever rewritten
    ///   - expected: restore points to look for even if the store does not list them
    package func points(
        of volume: VolumeID, known: [RestorePoint] = [], expecting expected: [RestorePoint] = []
    ) throws -> [RestorePoint] {
        let known = Dictionary(known.dropLast().map { ($0.lsn, $0) }) { $1 }
        return try Set(lsns(of: volume) + expected.map(\.lsn)).sorted().compactMap {
            try known[$0] ?? point($0, of: volume)
        }
    }

    package func point(_ lsn: UInt64, of volume: VolumeID) throws -> RestorePoint? {
        let name = Self.name(volume, point: lsn)
        let point: RestorePoint? = try read(name, signedBy: key)
        if let point, point.lsn != lsn { throw forged(name) }
        return point
    }

    package func save(_ point: RestorePoint, of volume: VolumeID) throws {
        try write(point, to: Self.name(volume, point: point.lsn), signedBy: key)
    }

    // MARK: - Layers

    static func name(_ volume: VolumeID, _ group: GroupID, manifest: UInt64) -> String {
        "\(volume)/\(group)/manifest-\(manifest.paddedHexadecimal)"
    }

    static func name(_ volume: VolumeID, _ group: GroupID, layer: UInt32) -> String {
        "\(volume)/\(group)/\(ArchivedSegment.fileName(layer))"
    }

    func segment(_ volume: VolumeID, _ group: GroupID, manifest: UInt64) throws -> ArchivedSegment {
        let name = Self.name(volume, group, manifest: manifest)
        guard let data = try store.get(name) else {
            throw ObjectStoreError("\(store.location(of: name)) is missing", remedy: "choose another time or snapshot")
        }
        return try ArchivedSegment(volume, group, decoding: content(ofManifest: name, data))
    }

    /// Nil if the manifest is missing or damaged.
    /// - Throws: if the store fails
    func segmentIfReadable(_ volume: VolumeID, _ group: GroupID, manifest: UInt64) throws -> ArchivedSegment? {
        let name = Self.name(volume, group, manifest: manifest)
        return try store.get(name).flatMap {
            try? ArchivedSegment(volume, group, decoding: content(ofManifest: name, $0))
        }
    }

    private func content(ofManifest name: String, _ stored: Data) throws -> ByteBuffer {
        if let key, !key.accepts(stored, as: name) { throw forged(name) }
        return ByteBuffer(data: BackupKey.split(stored).content)
    }

    func save(_ segment: ArchivedSegment, _ volume: VolumeID, _ group: GroupID, manifest: UInt64) throws {
        let (name, content) = (Self.name(volume, group, manifest: manifest), Data(buffer: segment.encoded))
        try store.put(name, key?.signed(content, as: name) ?? content)
    }

    // MARK: - Removal

    /// Like ``VolumeBackup/expire(keeping:)``, for a volume that is no longer backed up. If no restore point is kept,
    /// nothing is left of the volume.
    ///
    /// - Parameter expected: restore points to look for even if the store does not list them
    @discardableResult
    package func expire(
        _ volume: VolumeID, expecting expected: [RestorePoint] = [],
        keeping choose: ([RestorePoint]) throws -> Set<UInt64>
    ) throws -> (points: [RestorePoint], lost: [String]) {
        let all = try points(of: volume, expecting: expected)
        let chosen = try choose(all)
        for point in all where !chosen.contains(point.lsn) { try remove(point, of: volume) }
        let kept = all.filter { chosen.contains($0.lsn) }
        // Any that the first list has left out stays too.
        let left = try points(of: volume, known: kept, expecting: kept)
        var needed = NeededObjects(of: volume, in: self)
        try needed.add(left, of: chosen)
        let present = try objects(of: volume)
        try remove(present.filter { !needed.names.contains($0) }, isLast: needed.names.isEmpty, of: volume)
        return (left, needed.lost(among: present))
    }

    func remove(_ point: RestorePoint, of volume: VolumeID) throws {
        try store.remove(Self.name(volume, point: point.lsn))
    }

    /// The names of the volume's manifests and layers, ascending.
    func objects(of volume: VolumeID) throws -> [String] { try store.list("\(volume)/g") }

    /// - Parameters:
    ///   - names: of manifests and layers, ascending
    ///   - isLast: whether nothing else is left of the volume
    func remove(_ names: [String], isLast: Bool, of volume: VolumeID) throws {
        // Manifests before layers.
        for name in names.reversed() { try store.remove(name) }
        // The note goes last: `volumes` lists the notes, so the remains of an interrupted removal can still be found.
        if isLast { try store.remove(Self.name(volume)) }
    }
}
