// SPDX-License-Identifier: Apache-2.0

internal import Crypto
internal import Engines
package import Foundation
internal import GRDB
internal import Keyring
package import Logging

/// Time series of chunks, for data that contains clients' statements: database load and engine logs.
///
/// A chunk is JSON, compressed and sealed with AES-256-GCM. The store has one data key per master key and unseals it on
/// every call, so disabling a master key immediately stops reads and writes. A full store drops its oldest chunks.
package final class SealedStore: Sendable {
    package struct Series: Sendable {
        package var group: String
        package var name: String

        package init(_ name: String, of group: String) {
            self.group = group
            self.name = name
        }
    }

    /// The order of chunks.
    package struct Position: Comparable, Sendable {
        /// Milliseconds since 1970.
        package var time: Int64
        package var number: Int64

        package static func < (one: Position, other: Position) -> Bool {
            (one.time, one.number) < (other.time, other.number)
        }
    }

    package struct Chunk: Sendable {
        package let series: String
        package let position: Position
        /// The size of the uncompressed JSON.
        let bytes: Int
        fileprivate let group: String
        fileprivate let master: String
        fileprivate let sealed: Data
        fileprivate var key = Result<Data, KeyRefusal>.success(Data())

        /// - Throws: `KeyRefusal` if the chunk's master key is unusable
        package func value<Value: Decodable>() throws -> Value {
            let context = SealedStore.context(Series(series, of: group), position.time)
            let packed = try AES.GCM.open(
                AES.GCM.SealedBox(combined: sealed), using: SymmetricKey(data: key.get()), authenticating: context)
            return try JSONDecoder().decode(Value.self, from: Gzip.unpack(packed, bytesMax: bytes + 1) ?? Data())
        }
    }

    private static let keyContext = "monitoring"
    /// Stands for the region's own master key.
    private static let ownKey = ""

    private let database: DatabaseQueue
    private let bytesMax: Int
    private let keys: any KeyPlane
    private let box: SecretBox

    /// - Parameters:
    ///   - path: nil for an in-memory store
    ///   - bytesMax: nil for a tenth of the disk, up to 4 GiB
    ///   - box: seals the data key that is not under a customer key
    package init(path: String?, bytesMax: Int? = nil, keys: any KeyPlane, box: SecretBox, logger: Logger) throws {
        var migrator = DatabaseMigrator()
        migrator.registerMigration("1") { db in
            try db.execute(
                sql: """
                    CREATE TABLE chunk (
                        number INTEGER PRIMARY KEY AUTOINCREMENT, grp TEXT NOT NULL, series TEXT NOT NULL,
                        time INTEGER NOT NULL, master TEXT NOT NULL, bytes INTEGER NOT NULL, sealed BLOB NOT NULL) STRICT;
                    CREATE INDEX chunk_of_group ON chunk (grp, time);
                    CREATE INDEX chunk_of_series ON chunk (grp, series, time);
                    CREATE TABLE data_key (master TEXT PRIMARY KEY, sealed BLOB NOT NULL) STRICT;
                    CREATE TABLE note (name TEXT PRIMARY KEY, value BLOB NOT NULL) STRICT;
                    """)
        }
        database = try LocalDatabase.open(path, migrator, logger: logger)
        self.bytesMax = bytesMax ?? (database.path == path ? min(4 << 30, DiskPart.tenth(of: database.path)) : 64 << 20)
        self.keys = keys
        self.box = box
    }

    // MARK: - Writing

    /// Appends a chunk at the current time.
    ///
    /// - Parameters:
    ///   - master: the id of a customer key; nil for the region's own
    ///   - note: stored unencrypted, atomically with the chunk
    package func append(
        _ value: some Encodable & Sendable, to series: Series, under master: String?,
        note: (name: String, value: Data)? = nil
    ) async throws {
        let master = master ?? Self.ownKey
        let key = try await dataKey(under: master)
        try await write { db in
            // Read the clock in the transaction, so that no chunk sorts before one that a reader has already seen.
            let now = Int64(Date().timeIntervalSince1970 * 1000)
            // That also holds if the clock was set back by up to an hour.
            let sql = "SELECT max(time) FROM chunk WHERE grp = ? AND time BETWEEN ? AND ?"
            let time = try Int64.fetchOne(db, sql: sql, arguments: [series.group, now, now + 3_600_000]) ?? now
            try Self.insert(value, in: series, at: time, master, key, db)
            guard let note else { return }
            try db.execute(sql: "INSERT OR REPLACE INTO note VALUES (?, ?)", arguments: [note.name, note.value])
        }
    }

    /// Replaces the chunk for a series, time and key with the result of `change`, which gets nil if there is none yet.
    package func update<Value: Codable>(
        _ series: Series, at time: Int64, under master: String?, _ change: @escaping @Sendable (Value?) -> Value
    ) async throws where Value: Sendable {
        let master = master ?? Self.ownKey
        let key = try await dataKey(under: master)
        try await write { db in
            let sql = "DELETE FROM chunk WHERE grp = ? AND series = ? AND time = ? AND master = ? RETURNING *"
            var old = try Row.fetchAll(db, sql: sql, arguments: [series.group, series.name, time, master])
                .first.map(Self.chunk)
            old?.key = .success(key)
            // A damaged chunk must not block later updates.
            try Self.insert(change(try? old?.value()), in: series, at: time, master, key, db)
        }
    }

    private func write(_ body: @escaping @Sendable (Database) throws -> Void) async throws {
        try await database.write { [bytesMax] db in
            try body(db)
            let used = """
                SELECT (page_count - freelist_count) * page_size
                FROM pragma_page_count, pragma_freelist_count, pragma_page_size
                """
            while try Int.fetchOne(db, sql: used) ?? 0 > bytesMax {
                try db.execute(sql: "DELETE FROM chunk WHERE number = (SELECT min(number) FROM chunk)")
                if db.changesCount == 0 { break }
            }
        }
    }

    private static func insert(
        _ value: some Encodable, in series: Series, at time: Int64, _ master: String, _ key: Data, _ db: Database
    ) throws {
        let plain = Array(try JSONEncoder().encode(value))
        let box = try AES.GCM.seal(
            Gzip.pack(plain), using: SymmetricKey(data: key), authenticating: context(series, time))
        try db.execute(
            sql: "INSERT INTO chunk (grp, series, time, master, bytes, sealed) VALUES (?, ?, ?, ?, ?, ?)",
            arguments: [series.group, series.name, time, master, plain.count, box.combined])
    }

    /// The authenticated data that binds a chunk to its series and time.
    private static func context(_ series: Series, _ time: Int64) -> Data {
        Data("\(series.group)\n\(series.name)\n\(time)".utf8)
    }

    // MARK: - Retention

    /// Deletes everything except the given groups and notes.
    ///
    /// - Parameters:
    ///   - groups: the earliest time to keep, by group
    ///   - notes: the names of the notes to keep
    package func keep(_ groups: [String: Int64], notes: Set<String> = []) async throws {
        try await database.write { db in
            for group in try Self.distinct("grp", where: "1", [], db) {
                try db.execute(
                    sql: "DELETE FROM chunk WHERE grp = ? AND time < ?", arguments: [group, groups[group] ?? .max])
            }
            for name in try String.fetchAll(db, sql: "SELECT name FROM note") where !notes.contains(name) {
                try db.execute(sql: "DELETE FROM note WHERE name = ?", arguments: [name])
            }
        }
    }

    // MARK: - Reading

    /// Returns chunks in ascending or descending order of position.
    ///
    /// - Parameters:
    ///   - series: nil for all series of the group
    ///   - start: the position to start at, inclusive
    package func chunks(
        of group: String, series: [String]? = nil, in times: Range<Int64>, from start: Position? = nil,
        isBackward: Bool = false, limit: Int = .max
    ) async throws -> [Chunk] {
        let (order, beyond) = isBackward ? ("DESC", "<=") : ("ASC", ">=")
        let start = start ?? (isBackward ? Position(time: .max, number: 0) : Position(time: .min, number: 0))
        let times = times.clamped(to: isBackward ? .min..<max(start.time, start.time &+ 1) : start.time ..< .max)
        let named = series.map { "AND series IN (\(databaseQuestionMarks(count: $0.count)))" } ?? ""
        var found = try await database.read { db in
            var arguments = StatementArguments([group] + (series ?? []))
            arguments += [times.lowerBound, times.upperBound, start.time, start.number, limit]
            let sql = """
                SELECT * FROM chunk WHERE grp = ? \(named) AND time >= ? AND time < ? AND (time, number) \(beyond) (?, ?)
                ORDER BY time \(order), number \(order) LIMIT ?
                """
            return try Row.fetchAll(db, sql: sql, arguments: arguments).map(Self.chunk)
        }
        for master in Set(found.map(\.master)) {
            let key: Result<Data, KeyRefusal>
            // The caller may stop before it gets to the chunks under a former key.
            do { key = .success(try await dataKey(under: master)) } catch let refusal as KeyRefusal {
                key = .failure(refusal)
            }
            for index in found.indices where found[index].master == master { found[index].key = key }
        }
        return found
    }

    /// A group's non-empty series, sorted by name, with the times of their first and last chunks.
    package func series(of group: String) async throws -> [(name: String, times: ClosedRange<Int64>)] {
        try await database.read { db in
            try Self.distinct("series", where: "grp = ?", [group], db).map { name in
                let ends = try ["min", "max"].map { end in
                    let sql = "SELECT \(end)(time) FROM chunk WHERE grp = ? AND series = ?"
                    return try Int64.fetchOne(db, sql: sql, arguments: [group, name]) ?? 0
                }
                return (name, ends[0]...ends[1])
            }
        }
    }

    package func note(_ name: String) async throws -> Data? {
        try await database.read {
            try Data.fetchOne($0, sql: "SELECT value FROM note WHERE name = ?", arguments: [name])
        }
    }

    /// Does one index lookup per value, whereas `SELECT DISTINCT` would scan the whole index.
    private static func distinct(
        _ column: String, where condition: String, _ values: [String], _ db: Database
    ) throws -> [String] {
        let sql = "SELECT min(\(column)) FROM chunk WHERE \(condition) AND \(column) > ?"
        var found: [String] = []
        while let next = try String.fetchOne(db, sql: sql, arguments: StatementArguments(values + [found.last ?? ""])) {
            found.append(next)
        }
        return found
    }

    private static func chunk(_ row: Row) -> Chunk {
        Chunk(
            series: row["series"], position: Position(time: row["time"], number: row["number"]), bytes: row["bytes"],
            group: row["grp"], master: row["master"], sealed: row["sealed"])
    }

    // MARK: - Keys

    /// The data key for a master key, created on first use.
    private func dataKey(under master: String) async throws -> Data {
        let sql = "SELECT sealed FROM data_key WHERE master = ?"
        let context = ["purpose": Self.keyContext]
        if let sealed = try await database.read({ try Data.fetchOne($0, sql: sql, arguments: [master]) }) {
            let key =
                master == Self.ownKey
                ? Data(base64Encoded: try box.open(sealed, context: Self.keyContext))
                : try await keys.answer(.open(sealed, under: master, context: context)).data
            return key ?? Data()
        }
        let key = SymmetricKey(size: .bits256).withUnsafeBytes { Data($0) }
        let sealed =
            master == Self.ownKey
            ? try box.seal(key.base64EncodedString(), context: Self.keyContext)
            : try await keys.answer(.seal(key, under: master, context: context)).data
        // A concurrent call may have inserted a key first.
        try await database.write {
            try $0.execute(
                sql: "INSERT INTO data_key VALUES (?, ?) ON CONFLICT DO NOTHING", arguments: [master, sealed])
        }
        return try await dataKey(under: master)
    }
}
