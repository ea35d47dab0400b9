// SPDX-License-Identifier: Apache-2.0

internal import Crypto
internal import Engines
package import Foundation
internal import GRDB
internal import Keyring
package import Logging

/// Series of chunks by time, for what has clients' statements in it: their load, and engines' logs.
///
/// A chunk is JSON, compressed, and sealed with AES-256-GCM under the store's data key for a master key. That is opened anew for each
/// call, so a key that is disabled reads and writes nothing from then on. When the store is full its oldest chunks go.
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
        /// Of its JSON.
        let bytes: Int
        fileprivate let group: String
        fileprivate let master: String
        fileprivate let sealed: Data
        fileprivate var key = Data()

        package func value<Value: Decodable>() throws -> Value {
            let context = SealedStore.context(Series(series, of: group), position.time)
            let packed = try AES.GCM.open(
                AES.GCM.SealedBox(combined: sealed), using: SymmetricKey(data: key), authenticating: context)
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
    ///   - path: nil: in memory
    ///   - bytesMax: nil: a tenth of its disk, and 4 GiB at most
    ///   - box: seals what no customer's key does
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

    /// Adds a chunk of this moment.
    ///
    /// - Parameters:
    ///   - master: the id of a customer's key; nil: the region's own
    ///   - note: is kept with it, or neither is; in the clear
    package func append(
        _ value: some Encodable & Sendable, to series: Series, under master: String?,
        note: (name: String, value: Data)? = nil
    ) async throws {
        let master = master ?? Self.ownKey
        let key = try await dataKey(under: master)
        try await write { db in
            // Taken here, so that nobody finds a chunk before one that he has seen.
            let now = Int64(Date().timeIntervalSince1970 * 1000)
            try Self.insert(value, in: series, at: now, master, key, db)
            guard let note else { return }
            try db.execute(sql: "INSERT OR REPLACE INTO note VALUES (?, ?)", arguments: [note.name, note.value])
        }
    }

    /// Replaces the chunk that a series has at a time and under a key by what is made of it; nil: there is none yet.
    package func update<Value: Codable>(
        _ series: Series, at time: Int64, under master: String?, _ change: @escaping @Sendable (Value?) -> Value
    ) async throws where Value: Sendable {
        let master = master ?? Self.ownKey
        let key = try await dataKey(under: master)
        try await write { db in
            let sql = "DELETE FROM chunk WHERE grp = ? AND series = ? AND time = ? AND master = ? RETURNING *"
            var old = try Row.fetchAll(db, sql: sql, arguments: [series.group, series.name, time, master])
                .first.map(Self.chunk)
            old?.key = key
            // One that is damaged is not to hold up all that comes after it.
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

    /// A chunk opens where it was put, and nowhere else.
    private static func context(_ series: Series, _ time: Int64) -> Data {
        Data("\(series.group)\n\(series.name)\n\(time)".utf8)
    }

    // MARK: - Letting go

    /// Removes all but so much.
    ///
    /// - Parameters:
    ///   - groups: of each, the time from which on it is kept
    ///   - notes: by their names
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

    /// In their order, or against it.
    ///
    /// - Parameters:
    ///   - series: nil: all that the group has
    ///   - start: the first one that may be given
    /// - Throws: `KeyRefusal` if one is under a key that cannot be used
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
            let key = try await dataKey(under: master)
            for index in found.indices where found[index].master == master { found[index].key = key }
        }
        return found
    }

    /// Those of a group that have chunks, by name, with the times of their first and their last.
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

    /// A look into an index for each value, where `SELECT DISTINCT` would read all of it.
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

    /// Made when it is first needed.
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
        // Somebody else may have been quicker.
        try await database.write {
            try $0.execute(
                sql: "INSERT INTO data_key VALUES (?, ?) ON CONFLICT DO NOTHING", arguments: [master, sealed])
        }
        return try await dataKey(under: master)
    }
}
