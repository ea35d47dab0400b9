// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Foundation
internal import GRDB
internal import Keyring
internal import Synchronization
internal import VolumeModel

/// The region's desired state in SQLite: clusters, volumes with their wrapped keys, instances, nodes, protection
/// groups.
///
/// Only the supervisor writes it. It holds no secret in the clear: data keys and passwords are sealed by the key
/// provider.
package final class MetadataStore: Sendable {
    let database: DatabaseQueue
    /// Held while writing files derived from the metadata, so that the newest state is written last.
    let writing = Mutex<Void>(())
    /// Cached lists, valid until the next write. The supervisor reads them several times a second.
    private let known = Mutex<(changes: Int, lists: Lists)>((0, Lists()))

    struct Lists: Sendable {
        var clusters: [ClusterRecord]?
        var instances: [InstanceRecord]?
        var endpoints: [EndpointRecord]?
        var nodes: [NodeRecord]?
        var volumes: [VolumeRecord]?
        var networkAddresses: [NetworkAddressRecord]?
    }

    /// - Parameter isReadOnly: opens a copy without modifying it
    package init(path: String, isReadOnly: Bool = false) throws {
        do {
            var configuration = Configuration()
            configuration.busyMode = .timeout(5)
            configuration.readonly = isReadOnly
            guard !isReadOnly else {
                database = try DatabaseQueue(path: path, configuration: configuration)
                return
            }
            // A commit removes the rollback journal, and FULL would not sync that: sqlite.org/pragma.html.
            configuration.prepareDatabase { db in try db.execute(sql: "PRAGMA synchronous = EXTRA") }
            PrivateFile.reserve(path)
            database = try DatabaseQueue(path: path, configuration: configuration)
            // Damage would otherwise show only in some later query, without a remedy.
            let finding = try database.read { try String.fetchOne($0, sql: "PRAGMA quick_check(1)") }
            guard finding == "ok" else { throw DatabaseError(resultCode: .SQLITE_CORRUPT) }
            try Self.migrator.migrate(database)
            chmod(path, 0o600)
        } catch DatabaseError.SQLITE_FULL {
            throw Self.diskIsFull(path)
        } catch {
            throw RegionError(
                "cannot open the metadata \(path): \(error)",
                remedy: "check its owner and the free space; "
                    + "if it is damaged, move it away: `up` then restores the newest copy")
        }
        if try database.read({ try Self.migrator.hasBeenSuperseded($0) }) {
            throw RegionError(
                "the metadata \(path) was written by a newer borealis", remedy: "use the newer borealis that wrote it")
        }
    }

    private static func diskIsFull(_ path: String) -> RegionError {
        RegionError("cannot write \(path): No space left on device", remedy: "make room on its disk")
    }

    /// A copy in memory, for `rollBack`.
    func savepoint() throws -> DatabaseQueue {
        let copy = try DatabaseQueue()
        try database.backup(to: copy)
        return copy
    }

    /// Atomically undoes all changes since. None may have reached the copies, which would then be newer.
    func rollBack(to savepoint: DatabaseQueue) throws {
        try savepoint.backup(to: database)
        known.withLock { $0.lists = Lists() }
    }

    /// Runs a transaction.
    func write<Result>(_ body: (Database) throws -> Result) throws -> Result {
        do { return try database.write(body) } catch DatabaseError.SQLITE_FULL { throw Self.diskIsFull(database.path) }
    }

    /// Returns a cached list, rereading it only after a write. Relies on this connection being the only writer.
    func remembered<Record: Sendable>(
        _ list: WritableKeyPath<Lists, [Record]?>, _ read: (Database) throws -> [Record]
    ) throws -> [Record] {
        try database.unsafeRead { db in
            let changes = db.totalChangesCount
            if let found = known.withLock({ $0.changes == changes ? $0.lists[keyPath: list] : nil }) { return found }
            let found = try read(db)
            known.withLock { known in
                if known.changes != changes { known = (changes, Lists()) }
                known.lists[keyPath: list] = found
            }
            return found
        }
    }

    /// Runs one statement in a transaction of its own.
    ///
    /// - Returns: whether a row has changed
    @discardableResult
    func execute(_ sql: String, _ arguments: StatementArguments) throws -> Bool {
        try write { db in
            try db.execute(sql: sql, arguments: arguments)
            return db.changesCount > 0
        }
    }

    // MARK: - Settings

    package func setting(_ name: String) throws -> String? {
        try database.read {
            try String.fetchOne($0, sql: "SELECT value FROM setting WHERE name = ?", arguments: [name])
        }
    }

    package func set(_ name: String, to value: String) throws {
        try execute("INSERT OR REPLACE INTO setting (name, value) VALUES (?, ?)", [name, value])
    }

    // MARK: - Values

    static func volume(_ text: String) throws -> VolumeID {
        guard let id = VolumeID(text: text) else { throw damaged("the volume \(text)") }
        return id
    }

    static func decode(_ data: Data) throws -> WrappedKey {
        try JSONDecoder().decode(WrappedKey.self, from: data)
    }

    /// Encodes a value as JSON, the format of columns that are not searched.
    static func text(_ value: some Encodable) throws -> String {
        String(decoding: try JSONEncoder().encode(value), as: UTF8.self)
    }

    /// Decodes the output of `text`.
    static func document<Value: Decodable>(_ text: String) throws -> Value {
        try JSONDecoder().decode(Value.self, from: Data(text.utf8))
    }

    static func damaged(_ what: String) -> RegionError {
        RegionError("the metadata has an invalid entry for \(what)", remedy: "restore it from a backup")
    }
}
