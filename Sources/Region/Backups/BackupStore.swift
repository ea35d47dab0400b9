// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import Glibc
internal import ObjectStore

/// The object store for a region's backups.
///
/// It is reopened for each call, so a region can start without credentials for its bucket and picks up new ones
/// immediately.
///
/// A directory's disk is never filled: a full disk could not even record which backups may be deleted. The storage
/// nodes may also share the disk, and would stop accepting commits.
struct BackupStore: ObjectStore {
    /// Short, because a backup that fails is soon resumed.
    private static let evictionPatience = Duration.seconds(3)

    let address: String
    private let environment: [String: String]
    /// The region's data directory.
    private let directory: String

    init(_ address: String, in directory: DataDirectory, environment: [String: String]) {
        self.address = address
        self.environment = environment
        self.directory = directory.path
    }

    private var store: any ObjectStore {
        get throws { try openObjectStore(address, environment: environment) }
    }

    /// The space on a directory's disk; nil for a bucket.
    var room: DiskRoom? {
        guard address.hasPrefix("/") else { return nil }
        // The directory is not created until the first object is written.
        var path = address
        while access(path, F_OK) != 0, path != "/" { path = (path as NSString).deletingLastPathComponent }
        return DiskRoom(path)
    }

    var isInDataDirectory: Bool { address.hasPrefix(directory + "/") }
    var sharesDataDisk: Bool { room.map { $0.device == DiskRoom(directory)?.device } ?? false }

    /// Whether the backups share a nearly full disk with the storage nodes.
    var isInTheWay: Bool { room?.isNearlyGone == true && sharesDataDisk }

    var lackOfRoom: ObjectStoreError {
        ObjectStoreError(
            "not enough disk space for \(address)",
            remedy: "free up space, or run `borealis up` with another --backups location or with --backup-days 0")
    }

    /// Every layer passes through a file in the data directory, whose disk the storage nodes may share.
    /// - Throws: if that disk or the store has no room for a layer of this size
    func checkRoom(toStage bytes: UInt64) throws {
        let room = room
        if room?.clear(bytes, patience: Self.evictionPatience) == false { throw lackOfRoom }
        guard let staging = DiskRoom(directory), staging.device != room?.device, !staging.lends(bytes),
            !staging.clear(bytes, patience: Self.evictionPatience)
        else { return }
        throw ObjectStoreError(
            "not enough disk space in \(directory) to prepare a layer of \(bytes >> 20) MB for upload",
            remedy: "free up space, or limit the caches with `borealis up --cache-bytes`")
    }

    func put(_ name: String, _ content: Data) throws { try store.put(name, content) }
    func put(_ name: String, file path: String) throws { try store.put(name, file: path) }
    func get(_ name: String) throws -> Data? { try store.get(name) }
    func get(_ name: String, file path: String) throws { try store.get(name, file: path) }
    func remove(_ name: String) throws { try store.remove(name) }

    func objects(_ prefix: String, after start: String) throws -> [ListedObject] {
        try store.objects(prefix, after: start)
    }
}
