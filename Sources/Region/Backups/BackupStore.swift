// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import Glibc
internal import ObjectStore

/// Where a region's backups are.
///
/// It is opened for each call: so a region starts without credentials for its bucket, and goes by new ones as soon as they are there.
///
/// A directory's disk is never filled: one that is full takes not even what says which backups may go. It may be the disk of the storage
/// nodes, too, which take no commits any more then.
struct BackupStore: ObjectStore {
    let address: String
    private let environment: [String: String]
    /// The region's.
    private let directory: String

    init(_ address: String, in directory: DataDirectory, environment: [String: String]) {
        self.address = address
        self.environment = environment
        self.directory = directory.path
    }

    private var store: any ObjectStore {
        get throws { try openObjectStore(address, environment: environment) }
    }

    /// What there is on a directory's disk; nil for a bucket.
    private var room: DiskRoom? {
        guard address.hasPrefix("/") else { return nil }
        // It is made with the first object.
        var path = address
        while access(path, F_OK) != 0, path != "/" { path = (path as NSString).deletingLastPathComponent }
        return DiskRoom(path)
    }

    /// Whether the storage nodes need what backups have of the disk that they share.
    var isInTheWay: Bool {
        guard let room, room.isNearlyGone else { return false }
        return room.device == DiskRoom(directory)?.device
    }

    var lackOfRoom: ObjectStoreError {
        ObjectStoreError(
            "there is too little room on the disk of \(address)",
            remedy: "make room, or start with `borealis up` and another place for --backups, or --backup-days 0")
    }

    /// - Throws: if a directory's disk would be nearly full with so much more, bytes
    func checkRoom(for bytes: UInt64 = 0) throws {
        if let room, !room.has(bytes) { throw lackOfRoom }
    }

    func put(_ name: String, _ content: Data) throws { try store.put(name, content) }

    func put(_ name: String, file path: String) throws {
        try checkRoom()
        try store.put(name, file: path)
    }

    func get(_ name: String) throws -> Data? { try store.get(name) }
    func get(_ name: String, file path: String) throws { try store.get(name, file: path) }
    func list(_ prefix: String) throws -> [String] { try store.list(prefix) }
    func remove(_ name: String) throws { try store.remove(name) }
}
