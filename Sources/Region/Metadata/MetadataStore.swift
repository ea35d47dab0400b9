// SPDX-License-Identifier: Apache-2.0

internal import Backup
internal import Engines
internal import Files
internal import Foundation
internal import GRDB
package import Keyring
package import NetworkModel
internal import Synchronization
internal import VolumeDriver
package import VolumeModel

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

    // MARK: - Volumes

    package func volumes() throws -> [VolumeRecord] {
        try remembered(\.volumes) { db in
            try Row.fetchAll(db, sql: "SELECT * FROM volume ORDER BY id").map { row in
                var volume = VolumeRecord(
                    id: try Self.volume(row["id"]), groupBytes: UInt64(bitPattern: row["groupBytes"] as Int64),
                    chunkBytes: UInt64(bitPattern: row["chunkBytes"] as Int64), dataKey: try Self.decode(row["dataKey"])
                )
                // A read-only copy is not migrated.
                volume.hasUnsignedBackups = row["hasUnsignedBackups"] ?? true
                return volume
            }
        }
    }

    func volume(of cluster: ClusterRecord) throws -> VolumeRecord {
        guard let found = try volumes().first(where: { $0.id == cluster.volume }) else {
            throw RegionError("the metadata is incomplete", remedy: "restore it from a backup")
        }
        return found
    }

    /// Volumes that no cluster has or needs any more; storage nodes may still hold them.
    package func removedVolumes() throws -> [VolumeID] {
        try database.read { db in
            try String.fetchAll(
                db, sql: "SELECT id FROM volume WHERE isRemoved AND ifnull(unsavedOf, fallbackOf) IS NULL ORDER BY id"
            ).map(Self.volume)
        }
    }

    /// Deletes a removed volume's record and key. Call only once no storage node holds any of its data.
    package func erase(_ volume: VolumeID) throws {
        try write { db in
            try db.execute(sql: "DELETE FROM protectionGroup WHERE volume = ?", arguments: ["\(volume)"])
            try db.execute(sql: "DELETE FROM volume WHERE id = ? AND isRemoved", arguments: ["\(volume)"])
        }
    }

    static func remove(volumeOf cluster: String, _ db: Database) throws {
        try db.execute(
            sql: "UPDATE volume SET isRemoved = 1 WHERE id = (SELECT volume FROM cluster WHERE id = ?)",
            arguments: [cluster])
    }

    /// - Parameter isUnfinished: no cluster owns the volume yet. It is inserted again, without the flag, once one does.
    static func insert(_ volume: VolumeRecord, isUnfinished: Bool = false, _ db: Database) throws {
        try db.execute(
            sql: """
                INSERT INTO volume (id, groupBytes, chunkBytes, dataKey, isUnfinished) VALUES (?, ?, ?, ?, ?)
                ON CONFLICT (id) DO UPDATE SET isUnfinished = excluded.isUnfinished
                """,
            arguments: [
                "\(volume.id)", Int64(bitPattern: volume.groupBytes), Int64(bitPattern: volume.chunkBytes),
                try JSONEncoder().encode(volume.dataKey), isUnfinished,
            ])
    }

    /// Records a volume before storage nodes hold any of it. Later, `insert` gives it a cluster or `giveUp` discards
    /// it.
    package func begin(_ volume: VolumeRecord) throws {
        try write { try Self.insert(volume, isUnfinished: true, $0) }
    }

    /// Marks a volume for removal unless a cluster owns it.
    ///
    /// - Parameter volume: nil selects all unfinished volumes
    package func giveUp(_ volume: VolumeID?) throws {
        try execute(
            "UPDATE volume SET isRemoved = 1, isUnfinished = 0 WHERE isUnfinished AND id = ifnull(?, id)",
            [volume.map { "\($0)" }])
    }

    /// Stores a rewrapped data key.
    package func update(dataKey: WrappedKey, of volume: VolumeID) throws {
        try execute("UPDATE volume SET dataKey = ? WHERE id = ?", [try JSONEncoder().encode(dataKey), "\(volume)"])
    }

    // MARK: - Clusters

    func cluster(_ id: String?) throws -> ClusterRecord? { try clusters().first { $0.id == id } }

    package func clusters() throws -> [ClusterRecord] {
        try remembered(\.clusters) { db in
            try Row.fetchAll(db, sql: "SELECT * FROM cluster ORDER BY id").map { row in
                guard let engine = EngineKind(rawValue: row["engine"]) else {
                    throw Self.damaged("the engine \(row["engine"] as String)")
                }
                return ClusterRecord(
                    id: row["id"], engine: engine, volume: try Self.volume(row["volume"]),
                    state: ClusterRecord.State(rawValue: row["state"]) ?? .creating, host: row["host"],
                    port: row["port"],
                    superuser: row["superuser"], password: try Self.decode(row["password"]),
                    isManaged: row["isManaged"], writer: row["writer"],
                    failover: try (row["failover"] as String?).map(Self.document),
                    origin: try (row["origin"] as String?).map(Self.document), backupDays: row["backupDays"],
                    allowed: try (row["allowed"] as String?).map(Self.document),
                    logins: try (row["logins"] as Data?).map(Self.decode), pauseSeconds: row["pauseSeconds"],
                    isPaused: row["isPaused"], since: UInt64(bitPattern: row["since"] as Int64),
                    start: UInt64(bitPattern: row["start"] as Int64), backtrackSeconds: row["backtrackSeconds"],
                    global: try (row["global"] as Data?).map(Self.decode), account: row["account"],
                    majorVersion: row["majorVersion"], upgrade: try (row["upgrade"] as String?).map(Self.document),
                    created: row["created"] as String, apiName: row["apiName"] as String?)
            }
        }
    }

    func setAPIName(_ name: String?, cluster: String) throws {
        try execute("UPDATE cluster SET apiName = ? WHERE id = ?", [name, cluster])
    }

    /// Atomically adds a cluster with its volume, its engine settings and, if given, its first instance.
    package func insert(
        _ cluster: ClusterRecord, volume: VolumeRecord, settings: [String: String] = [:],
        instance: InstanceRecord? = nil
    ) throws {
        try write { db in
            try Self.insert(volume, db)
            try Self.insert(cluster, db)
            for (name, value) in settings { try Self.setEngineSetting(name, to: value, cluster: cluster.id, db) }
            if let instance { try Self.save(instance, db) }
        }
    }

    private static func insert(_ cluster: ClusterRecord, _ db: Database) throws {
        try db.execute(
            sql: """
                INSERT INTO cluster (
                    id, engine, volume, state, host, port, superuser, password, isManaged, origin, backupDays, allowed,
                    account, majorVersion)
                VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)
                """,
            arguments: [
                cluster.id, cluster.engine.rawValue, "\(cluster.volume)", cluster.state.rawValue, cluster.host,
                cluster.port, cluster.superuser, try JSONEncoder().encode(cluster.password), cluster.isManaged,
                try cluster.origin.map { try Self.text($0) }, cluster.backupDays,
                try cluster.allowed.map { try Self.text($0) }, cluster.account, cluster.majorVersion,
            ])
    }

    package func setState(_ state: ClusterRecord.State, cluster: String) throws {
        try write { db in
            try db.execute(
                sql: "UPDATE cluster SET state = ?, since = ? WHERE id = ?",
                arguments: [state.rawValue, Int64(Date().microseconds), cluster])
            guard state == .available else { return }
            try Self.dropFallback(of: cluster, db)
            // After `fallBack`, the volume's backups are the cluster's own again.
            try db.execute(
                sql: "DELETE FROM formerVolume WHERE id = (SELECT volume FROM cluster WHERE id = ?)",
                arguments: [cluster])
        }
    }

    /// Records the major version of a cluster, and of its former volumes, if that is not known yet.
    func noteMajorVersion(_ version: Int, cluster: String) throws {
        try write { db in
            for (table, key) in [("cluster", "id"), ("backtrack", "cluster")] {
                try db.execute(
                    sql: "UPDATE \(table) SET majorVersion = ? WHERE \(key) = ? AND majorVersion IS NULL",
                    arguments: [version, cluster])
            }
        }
    }

    package func setPort(_ port: Int, cluster: String) throws {
        try execute("UPDATE cluster SET port = ? WHERE id = ?", [port, cluster])
    }

    /// - Parameter allowed: as in `ClusterRecord`
    package func setAllowed(_ allowed: [AddressRange]?, cluster: String) throws {
        let text = try allowed.map { try Self.text($0) }
        try execute("UPDATE cluster SET allowed = ? WHERE id = ?", [text, cluster])
    }

    package func set(logins: WrappedKey?, of cluster: String) throws {
        let sealed = try logins.map { try JSONEncoder().encode($0) }
        try execute("UPDATE cluster SET logins = ? WHERE id = ?", [sealed, cluster])
    }

    /// Points a cluster that was never completely created at a fresh volume. The old one is removed.
    package func replaceVolume(of cluster: String, with volume: VolumeRecord) throws {
        try write { db in
            guard
                try Bool.fetchOne(
                    db, sql: "SELECT state = 'creating' FROM cluster WHERE id = ?", arguments: [cluster]) == true
            else { return }
            try Self.replaceVolume(of: cluster, with: volume, db)
        }
    }

    static func replaceVolume(of cluster: String, with volume: VolumeRecord, _ db: Database) throws {
        try remove(volumeOf: cluster, db)
        try insert(volume, db)
        try db.execute(sql: "UPDATE cluster SET volume = ? WHERE id = ?", arguments: ["\(volume.id)", cluster])
    }

    /// Stores a rewrapped password.
    package func update(password: WrappedKey, of cluster: String) throws {
        try execute("UPDATE cluster SET password = ? WHERE id = ?", [try JSONEncoder().encode(password), cluster])
    }

    package func engineSettings(cluster: String) throws -> [String: String] {
        try database.read { db in
            let rows = try Row.fetchAll(
                db, sql: "SELECT name, value FROM engineSetting WHERE cluster = ?", arguments: [cluster])
            return Dictionary(uniqueKeysWithValues: rows.map { ($0["name"] as String, $0["value"] as String) })
        }
    }

    /// - Parameter value: nil removes the setting
    package func setEngineSetting(_ name: String, to value: String?, cluster: String) throws {
        try write {
            guard let value else {
                return try $0.execute(
                    sql: "DELETE FROM engineSetting WHERE cluster = ? AND name = ?", arguments: [cluster, name])
            }
            try Self.setEngineSetting(name, to: value, cluster: cluster, $0)
        }
    }

    private static func setEngineSetting(
        _ name: String, to value: String, cluster: String, _ db: Database
    ) throws {
        try db.execute(
            sql: "INSERT OR REPLACE INTO engineSetting (cluster, name, value) VALUES (?, ?, ?)",
            arguments: [cluster, name, value])
    }

    func instance(_ id: String?) throws -> InstanceRecord? { try instances().first { $0.id == id } }

    func instances(of cluster: String) throws -> [InstanceRecord] { try instances().filter { $0.cluster == cluster } }

    package func instances() throws -> [InstanceRecord] {
        try remembered(\.instances) { db in
            try Row.fetchAll(db, sql: "SELECT * FROM instance ORDER BY id").map { row in
                InstanceRecord(
                    id: row["id"], cluster: row["cluster"], isRunning: row["isRunning"], generation: row["generation"],
                    settings: try Self.document(row["settings"] as String), host: row["host"], port: row["port"],
                    zone: row["zone"],
                    tier: row["tier"], memoryBytes: row["memoryBytes"], instanceClass: row["class"],
                    number: row["number"], isLeaving: row["isLeaving"], apiName: row["apiName"] as String?)
            }
        }
    }

    func setAPIName(_ name: String?, instance: String) throws {
        try execute("UPDATE instance SET apiName = ? WHERE id = ?", [name, instance])
    }

    // MARK: - Nodes and protection groups

    /// The nodes that are not retired.
    package func nodes() throws -> [NodeRecord] { try allNodes().filter { $0.state != .retired } }

    /// All nodes, including retired ones.
    package func allNodes() throws -> [NodeRecord] {
        try remembered(\.nodes) { db in
            try Row.fetchAll(db, sql: "SELECT * FROM node ORDER BY id").map { row in
                guard let id = NodeID(row["id"] as String), let state = NodeRecord.State(rawValue: row["state"]) else {
                    throw Self.damaged("the node \(row["id"] as String)")
                }
                return NodeRecord(
                    id: id, role: row["role"], host: row["host"], port: row["port"], state: state,
                    replaces: (row["replaces"] as String?).flatMap { NodeID($0) }, directory: row["directory"])
            }
        }
    }

    package func save(_ nodes: [NodeRecord]) throws {
        try write { db in
            for node in nodes {
                try db.execute(
                    sql: """
                        INSERT OR REPLACE INTO node (id, role, host, port, state, replaces, directory)
                        VALUES (?, ?, ?, ?, ?, ?, ?)
                        """,
                    arguments: [
                        "\(node.id)", node.role, node.host, node.port, node.state.rawValue,
                        node.replaces.map { "\($0)" }, node.directory,
                    ])
            }
        }
    }

    /// Ends the current replacement. The new node becomes a member and the nodes that it replaces leave. If the
    /// replacement was cancelled, the old node instead rejoins to replace the new one.
    /// - Returns: false if the replacement had already ended
    package func endReplacement(of old: NodeID, by new: NodeID, isCalledOff: Bool) throws -> Bool {
        try write { db in
            let names: StatementArguments = ["old": "\(old)", "new": "\(new)"]
            try db.execute(
                sql: "UPDATE node SET state = 'member' WHERE id = :new AND replaces = :old AND state = 'joining'",
                arguments: names)
            guard db.changesCount > 0 else { return false }
            if isCalledOff {
                try db.execute(
                    sql: """
                        UPDATE node SET replaces = (SELECT replaces FROM node WHERE id = :old) WHERE id = :new;
                        UPDATE node SET state = 'joining', replaces = :new WHERE id = :old
                        """, arguments: names)
            } else {
                try db.execute(
                    sql: """
                        UPDATE node SET state = 'leaving' WHERE id IN (SELECT replaces FROM node);
                        UPDATE node SET replaces = NULL
                        """)
            }
            return true
        }
    }

    package func groups(of volume: VolumeID) throws -> [GroupRecord] {
        try database.read { db in
            let rows = try Row.fetchAll(
                db, sql: "SELECT * FROM protectionGroup WHERE volume = ? ORDER BY number", arguments: ["\(volume)"])
            return try rows.map { row in
                let names: [[String]] = try Self.document(row["sets"] as String)
                let membership = Membership(
                    epoch: MembershipEpoch(row["membershipEpoch"]), sets: names.map { $0.compactMap { NodeID($0) } })
                return GroupRecord(volume: volume, group: GroupID(row["number"]), membership: membership)
            }
        }
    }

    /// Records a group, unless the stored membership is at least as new.
    /// - Returns: whether the record changed
    @discardableResult
    package func save(_ group: GroupRecord) throws -> Bool {
        let names = group.membership.sets.map { $0.map { "\($0)" } }
        let sets = try Self.text(names)
        return try execute(
            """
            INSERT INTO protectionGroup (volume, number, membershipEpoch, sets) VALUES (?, ?, ?, ?)
            ON CONFLICT (volume, number) DO UPDATE SET membershipEpoch = excluded.membershipEpoch, sets = excluded.sets
            WHERE excluded.membershipEpoch > membershipEpoch
            """, ["\(group.volume)", group.group.value, group.membership.epoch.value, sets])
    }

    // MARK: - Control plane commands

    /// Deletes a cluster without instances. Its volume is marked for removal and tracked while storage nodes hold it.
    ///
    /// - Parameter days: how long to keep its backups; 0 keeps only snapshots
    package func removeCluster(_ id: String, keepingBackups days: Int) throws {
        let former = try cluster(id).flatMap { try beforeExchange($0) }
        try write { db in
            try Self.remove(volumeOf: id, db)
            // After an unfinished backtrack or upgrade, the backups to keep are those of the former volume.
            if let former {
                try db.execute(
                    sql: "UPDATE cluster SET volume = ?, state = 'available' WHERE id = ?",
                    arguments: ["\(former.volume)", id])
            }
            try Self.retire(volumeOf: id, keepingBackups: days, db)
            try Self.removeBacktracks(of: id, keepingBackups: days, db)
            try db.execute(sql: "DELETE FROM engineSetting WHERE cluster = ?", arguments: [id])
            try db.execute(
                sql: "DELETE FROM networkAddress WHERE owner IN (SELECT id FROM endpoint WHERE cluster = ?)",
                arguments: [id])
            try db.execute(sql: "DELETE FROM cluster WHERE id = ?", arguments: [id])
        }
    }

    package func save(_ instance: InstanceRecord) throws {
        try write { try Self.save(instance, $0) }
    }

    private static func save(_ instance: InstanceRecord, _ db: Database) throws {
        let settings = try Self.text(instance.settings)
        try db.execute(
            sql: """
                INSERT INTO instance (
                    id, cluster, isRunning, generation, settings, host, port, zone, tier, memoryBytes, class, number,
                    isLeaving)
                VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)
                ON CONFLICT (id) DO UPDATE SET isRunning = excluded.isRunning, generation = excluded.generation,
                    settings = excluded.settings, host = excluded.host, port = excluded.port, zone = excluded.zone,
                    tier = excluded.tier, memoryBytes = excluded.memoryBytes, class = excluded.class,
                    isLeaving = excluded.isLeaving
                """,
            arguments: [
                instance.id, instance.cluster, instance.isRunning, instance.generation, settings, instance.host,
                instance.port, instance.zone, instance.tier, instance.memoryBytes, instance.instanceClass,
                instance.number, instance.isLeaving,
            ])
        // If the cluster has no writer yet, this instance becomes the writer.
        try db.execute(
            sql: "UPDATE cluster SET writer = ? WHERE id = ? AND writer IS NULL",
            arguments: [instance.id, instance.cluster])
    }

    /// Deletes an instance. If it is still the writer, a running instance succeeds it, or the cluster has no writer.
    package func removeInstance(_ id: String) throws {
        try write {
            try $0.execute(sql: "DELETE FROM instance WHERE id = ?", arguments: [id])
            try $0.execute(
                sql: """
                    UPDATE cluster SET writer = (
                        SELECT id FROM instance WHERE instance.cluster = cluster.id AND isRunning ORDER BY tier, id)
                    WHERE writer = ?
                    """,
                arguments: [id])
            // A failover to this instance could never complete, and would block all requested ones.
            try $0.execute(
                sql: """
                    UPDATE cluster SET failover = json_set(failover, '$.isComplete', json('true'))
                    WHERE json_extract(failover, '$.to') = ?
                    """,
                arguments: [id])
        }
    }

    /// Atomically changes the writer and records the failover.
    /// - Returns: false if the cluster is paused, its writer is no longer `failover.from`, or `failover.to` has been
    ///   stopped or removed
    package func decide(_ failover: FailoverRecord, cluster: String) throws -> Bool {
        let text = try Self.text(failover)
        return try execute(
            """
            UPDATE cluster SET writer = ?1, failover = ?2 WHERE id = ?3 AND writer = ?4 AND NOT isPaused
            AND EXISTS (SELECT 1 FROM instance WHERE instance.id = ?1 AND isRunning)
            """, [failover.to, text, cluster, failover.from])
    }

    /// Records the outcome of the latest failover.
    package func complete(_ failover: FailoverRecord, cluster: String) throws {
        let text = try Self.text(failover)
        try execute(
            "UPDATE cluster SET failover = ? WHERE id = ? AND json_extract(failover, '$.number') = ?",
            [text, cluster, failover.number])
    }

    // MARK: - Values

    static func volume(_ text: String) throws -> VolumeID {
        guard let id = VolumeID(text: text) else { throw damaged("the volume \(text)") }
        return id
    }

    private static func decode(_ data: Data) throws -> WrappedKey {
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
