// SPDX-License-Identifier: Apache-2.0

public import NIOCore
import PostgresWire

/// The settings a statement's text is parsed under, on which its meaning depends.
enum ParsingKey: Equatable {
    /// `SessionSettings.parsingKey`: clients with the same key share the statement.
    case settings(String)
    /// The client's number for a transaction that was changing settings. The statement is valid in that transaction
    /// only.
    case transaction(UInt64)
}

/// One prepared statement, shared by every client of a pool that prepared the same text with the same types under the
/// same settings.
///
/// On backends it is called `serverName`; the names clients gave it exist only in their own `StatementTable`.
public final class SharedStatement {
    public enum Origin {
        /// The body of a Parse message after the name: query text, zero, parameter types.
        case parse(ByteBuffer)
        /// The text of a SQL `PREPARE` with the server name already in place.
        case sql([UInt8])
    }

    public let id: UInt64
    public let origin: Origin
    public let effects: ScriptEffects
    /// Nil for a SQL `PREPARE`.
    let parsingKey: ParsingKey?
    /// A server has prepared it.
    var isAccepted = false
    /// Its meaning depends on when it is parsed, so other clients get copies.
    fileprivate var isMomentary = false

    init(id: UInt64, origin: Origin, effects: ScriptEffects, parsingKey: ParsingKey? = nil) {
        self.id = id
        self.origin = origin
        self.effects = effects
        self.parsingKey = parsingKey
    }

    public var serverName: String { "bp\(id)" }

    /// Bytes of its text and its settings, of which it may hold the only copy.
    var length: Int {
        let settings = if case .settings(let key) = parsingKey { key.utf8.count } else { 0 }
        switch origin {
        case .parse(let tail): return tail.readableBytes + settings
        case .sql(let text): return text.count
        }
    }

    /// Writes the messages that prepare it on a backend. A SQL `PREPARE` replaces the unnamed statement.
    ///
    /// - Parameter inBatch: whether an extended-query batch is open, which a simple query would commit
    func writePreparation(to out: inout ByteBuffer, inBatch: Bool) {
        switch origin {
        case .parse(let tail):
            out.writePostgresMessage(FrontendMessage.parse) {
                $0.writePostgresString(serverName)
                $0.writeImmutableBuffer(tail)
            }
        case .sql(let text):
            guard inBatch else { return out.writePostgresQuery(text) }
            // Empty names, counts of zero and no row limit are all zero bytes.
            out.writePostgresMessage(FrontendMessage.parse) { $0.writeBytes([0] + text + [0, 0, 0]) }
            out.writePostgresMessage(FrontendMessage.bind) { $0.writeRepeatingByte(0, count: 8) }
            out.writePostgresMessage(FrontendMessage.execute) { $0.writeRepeatingByte(0, count: 5) }
        }
    }
}

/// All statements of one pool, keyed by their text and the settings that affect its meaning.
///
/// Holds at most `capacity` texts and `bytesMost` bytes. Beyond that the table is cleared, which costs a second
/// preparation but breaks nothing, as clients retain the statements they use.
///
/// A server fixes a statement's parameter types when it parses it, and the proxy does not see all DDL. So a client that
/// prepares a known text does not use what a backend has parsed before that second (`StatementTable.Entry.preparedAt`).
public final class StatementRegistry {
    public static let capacity = 20_000
    static let bytesMost = 64 << 20

    private struct Key: Hashable {
        var settings: String
        var text: ByteBuffer
    }

    private var known: [Key: SharedStatement] = [:]
    private var bytes = 0
    private var nextID: UInt64 = 1
    private var unnamedCount: UInt64 = 0
    let second: () -> Int64

    /// - Parameter second: the current time in whole seconds
    public init(second: @escaping () -> Int64 = { 0 }) { self.second = second }

    public var count: Int { known.count }

    /// A statement that a server has accepted, so the proxy can answer another Parse of it locally.
    func accepted(parseTail: ByteBuffer, under parsingKey: String) -> SharedStatement? {
        guard let same = known[Key(settings: parsingKey, text: parseTail)], same.isAccepted else { return nil }
        return handOut(same)
    }

    private func handOut(_ known: SharedStatement) -> SharedStatement {
        guard known.isMomentary else { return known }
        return SharedStatement(id: takeID(), origin: known.origin, effects: known.effects, parsingKey: known.parsingKey)
    }

    /// Finds or creates a statement. A transaction that is changing settings always gets a new, unshared one.
    func statement(
        parseTail: ByteBuffer, under parsingKey: ParsingKey, effects: @autoclosure () -> ScriptEffects
    ) -> SharedStatement {
        if case .settings(let settings) = parsingKey, let same = known[Key(settings: settings, text: parseTail)] {
            return handOut(same)
        }
        // Copy, because a slice would keep the whole read buffer alive.
        let copy = ByteBuffer(bytes: parseTail.readableBytesView)
        let statement = SharedStatement(
            id: takeID(), origin: .parse(copy), effects: effects(), parsingKey: parsingKey)
        if case .settings(let settings) = parsingKey {
            statement.isMomentary = [false, true].contains { Self.isMomentary(copy, backslashes: $0) }
            if known.count >= StatementRegistry.capacity || bytes >= StatementRegistry.bytesMost { forgetAll() }
            known[Key(settings: settings, text: copy)] = statement
            bytes += statement.length
        }
        return statement
    }

    /// Whether the text has a constant such as `'now'`, or is a FETCH, which takes the columns of the cursor that has
    /// that name when it is parsed.
    private static func isMomentary(_ parseTail: ByteBuffer, backslashes: Bool) -> Bool {
        parseTail.withUnsafeReadableBytes { tail in
            let text = UnsafeRawBufferPointer(rebasing: tail.prefix { $0 != 0 })
            var scanner = PostgresScanner(text, backslashes: backslashes)
            var probe = scanner
            if probe.next() == .word, probe.spells(probe.tokenStart..<probe.index, "fetch") { return true }
            var isFound = false
            while !isFound, case let token = scanner.next(), token != .end {
                guard token == .string else { continue }
                scanner.scanQuoted { constant in
                    guard constant.next() == .word else { return }
                    let word = constant.tokenStart..<constant.index
                    isFound = ["now", "today", "tomorrow", "yesterday"].contains { constant.spells(word, $0) }
                }
            }
            return isFound
        }
    }

    /// A statement made by SQL `PREPARE`; never shared, as its text may depend on the session.
    public func statement(doing effect: StatementEffect, sql makeText: (String) -> [UInt8]) -> SharedStatement {
        let id = takeID()
        return SharedStatement(id: id, origin: .sql(makeText("bp\(id)")), effects: .statements([effect]))
    }

    /// A statement without text or parameters, under a new name.
    func emptyStatement() -> SharedStatement {
        SharedStatement(id: takeID(), origin: .parse(ByteBuffer(repeating: 0, count: 3)), effects: .plain)
    }

    /// A statement that belongs to one client on one backend and is never prepared on another.
    func unsharedStatement(_ effects: ScriptEffects) -> SharedStatement {
        SharedStatement(id: takeID(), origin: .sql([]), effects: effects)
    }

    /// After a schema change new preparations get new names, so that no client inherits a stale result type.
    public func schemaChanged() { forgetAll() }

    private func forgetAll() {
        known.removeAll()
        bytes = 0
    }

    /// A number that identifies an unnamed statement among all the pool's clients.
    func takeUnnamedSerial() -> UInt64 {
        unnamedCount += 1
        return unnamedCount
    }

    private func takeID() -> UInt64 {
        defer { nextID += 1 }
        return nextID
    }
}

/// A client's names for its prepared statements.
///
/// Looked up once per Bind with the name still in the network buffer, hence the hash over raw bytes.
public struct StatementTable {
    /// Beyond this many statements, or `bytesMost` of text, further ones are not tracked: they exist only on the
    /// backend, and the client is pinned to it.
    public static let capacity = 10_000
    static let bytesMost = 32 << 20

    final class Entry {
        let name: [UInt8]
        fileprivate(set) var statement: SharedStatement
        /// The result columns that the client was told; nil if it has not asked.
        var columns: ResultColumns?
        /// The second in which the client prepared it, if that may have been without a server.
        let preparedAt: Int64
        fileprivate var next: Entry?

        init(name: [UInt8], statement: SharedStatement, preparedAt: Int64, next: Entry?) {
            self.preparedAt = preparedAt
            self.name = name
            self.statement = statement
            self.next = next
        }
    }

    /// Differs per process, like the standard library's hash seed, so that names cannot be chosen to collide.
    private static let seed = UInt64(bitPattern: Int64(Hasher().finalize()))

    private var entries: [UInt64: Entry] = [:]
    public private(set) var count = 0
    private var bytes = 0

    public init() {}

    var isFull: Bool { count >= StatementTable.capacity || bytes >= StatementTable.bytesMost }

    private static func hash(_ bytes: UnsafeRawBufferPointer) -> UInt64 {
        var hash = seed
        for byte in bytes {
            hash = (hash ^ UInt64(byte)) &* 0x0000_0100_0000_01b3
            hash ^= hash >> 29
        }
        return hash
    }

    public func find(_ buffer: ByteBuffer, from start: Int, to end: Int) -> SharedStatement? {
        entry(in: buffer, from: start, to: end)?.statement
    }

    public func find(_ name: UnsafeRawBufferPointer) -> SharedStatement? { entry(named: name)?.statement }

    func entry(in buffer: ByteBuffer, from start: Int, to end: Int) -> Entry? {
        if entries.isEmpty { return nil }
        let offset = start - buffer.readerIndex
        return buffer.withUnsafeReadableBytes { bytes in
            entry(named: UnsafeRawBufferPointer(rebasing: bytes[offset..<(offset + end - start)]))
        }
    }

    func entry(named name: UnsafeRawBufferPointer) -> Entry? {
        var entry = entries[StatementTable.hash(name)]
        while let candidate = entry {
            if candidate.name.elementsEqual(name) { return candidate }
            entry = candidate.next
        }
        return nil
    }

    public func find(_ name: String) -> SharedStatement? {
        Array(name.utf8).withUnsafeBytes { find($0) }
    }

    public mutating func insert(_ name: [UInt8], _ statement: SharedStatement, at second: Int64 = .min) {
        remove(name)
        let hash = name.withUnsafeBytes { StatementTable.hash($0) }
        entries[hash] = Entry(name: name, statement: statement, preparedAt: second, next: entries[hash])
        count += 1
        bytes += name.count + statement.length
    }

    /// Gives an existing name another variant of its statement. What the client was told stays.
    mutating func replace(_ name: [UInt8], with statement: SharedStatement) {
        guard let entry = name.withUnsafeBytes({ entry(named: $0) }) else { return }
        bytes += statement.length - entry.statement.length
        entry.statement = statement
    }

    public mutating func remove(_ name: [UInt8]) {
        let hash = name.withUnsafeBytes { StatementTable.hash($0) }
        guard let head = entries[hash] else { return }
        var kept: Entry?
        var entry: Entry? = head
        while let candidate = entry {
            entry = candidate.next
            if candidate.name == name {
                count -= 1
                bytes -= name.count + candidate.statement.length
            } else {
                candidate.next = kept
                kept = candidate
            }
        }
        entries[hash] = kept
    }

    public mutating func removeAll() {
        entries = [:]
        count = 0
        bytes = 0
    }
}
