// SPDX-License-Identifier: Apache-2.0

import MySQLWire
public import NIOCore

/// One statement text prepared through the binary protocol, shared by every client of a pool that prepared it
/// under the same settings.
///
/// Each backend and each client has its own number for it, and the proxy translates them in packets. Backends track it
/// by `identity`, because a client that selects its first database takes its statements to another pool.
public final class MySQLSharedStatement {
    /// Retained by backends, so that no other statement can reuse the object identifier.
    final class Identity {}

    let identity = Identity()
    public let text: ByteBuffer
    /// The default database at preparation. Table names resolve there even if the client has switched since.
    let database: String?
    /// `MySQLSettings.parsingKey` of the clients that share it.
    let parsingKey: String
    public let effects: MySQLEffects
    /// Known once a server has accepted it.
    public internal(set) var parameterCount = 0
    /// The packets of the server's prepare response, replayed with the statement number replaced. Nil until the first
    /// response, or if it is too long to keep.
    var answer: ByteBuffer?
    /// The second in which `answer` was asked for.
    fileprivate var second: Int64 = 0
    /// Whether its text contains a user variable, with or without NO_BACKSLASH_ESCAPES.
    private(set) lazy var namesUserVariable = [false, true].contains { hasUserVariable(noBackslashEscapes: $0) }

    init(text: ByteBuffer, database: String?, parsingKey: String, effects: MySQLEffects) {
        self.parsingKey = parsingKey
        self.text = text
        self.database = database
        self.effects = effects
    }

    private func hasUserVariable(noBackslashEscapes: Bool) -> Bool {
        var mode = MySQLScanner.Mode()
        mode.noBackslashEscapes = noBackslashEscapes
        return text.withUnsafeReadableBytes { bytes in
            var scanner = MySQLScanner(bytes, mode: mode)
            return sequence(first: scanner.next()) { $0 == .end ? nil : scanner.next() }.contains(.userVariable)
        }
    }

    /// A copy that gets its own number on the server, which keeps one cursor and one set of long data per number.
    ///
    /// - Parameter key: its `parsingKey`, if that is another
    func copy(under key: String? = nil) -> MySQLSharedStatement {
        let other = MySQLSharedStatement(
            text: text, database: database, parsingKey: key ?? parsingKey, effects: effects)
        other.parameterCount = parameterCount
        return other
    }

    /// `answer` for another client, whose driver takes its transaction state from the EOF packets.
    func answer(number: UInt32, status: MySQLStatus) -> ByteBuffer? {
        guard var answer else { return nil }
        answer.setInteger(number, at: answer.readerIndex + Self.numberOffset, endianness: .little)
        var start = answer.readerIndex
        while let header = answer.getInteger(at: start, endianness: .little, as: UInt32.self) {
            // The status follows the header byte and the warning count.
            if answer.getInteger(at: start + 4, as: UInt8.self) == 0xfe {
                answer.setInteger(status.rawValue, at: start + 7, endianness: .little)
            }
            start += 4 + Int(header & 0xff_ffff)
        }
        return answer
    }

    /// The offset of the statement number in `answer`: after the packet header and the OK byte.
    static let numberOffset = 5
    static let longestAnswer = 16 << 10
}

/// All statements of one pool, keyed by their text and the settings that affect its meaning.
public final class MySQLStatementRegistry {
    public static let capacity = 10_000
    /// Maximum total bytes of statement texts and their settings.
    static let bytesMost = 64 << 20

    private struct Key: Hashable {
        var settings: String
        var text: ByteBuffer
    }

    private var known: [Key: MySQLSharedStatement] = [:]
    private var bytes = 0

    /// SET NAMES texts that a server has accepted, so the proxy can answer repeats locally.
    private var acceptedNames: Set<String> = []

    private let second: () -> Int64

    /// - Parameter second: the current time in whole seconds
    public init(second: @escaping () -> Int64 = { 0 }) { self.second = second }

    public var count: Int { known.count }

    func accept(names: String) {
        if acceptedNames.count < 256 { acceptedNames.insert(names) }
    }

    func hasAccepted(names: String) -> Bool { acceptedNames.contains(names) }

    /// A statement's `answer` lasts only for the current second, because the schema can change through other pools or
    /// without the proxy.
    func find(_ text: ByteBuffer, under settings: MySQLSettings) -> MySQLSharedStatement? {
        guard let found = known[Key(settings: settings.parsingKey, text: text)] else { return nil }
        let now = second()
        if found.second != now { (found.second, found.answer) = (now, nil) }
        return found
    }

    func add(_ text: ByteBuffer, under settings: MySQLSettings, effects: MySQLEffects) -> MySQLSharedStatement {
        let key = settings.parsingKey
        if let known = known[Key(settings: key, text: text)] { return known }
        if known.count >= MySQLStatementRegistry.capacity || bytes >= MySQLStatementRegistry.bytesMost { forgetAll() }
        // Copy, because a slice would keep the whole read buffer alive.
        let copy = ByteBuffer(bytes: text.readableBytesView)
        let made = MySQLSharedStatement(
            text: copy, database: settings.content.database, parsingKey: key, effects: effects)
        made.second = second()
        known[Key(settings: key, text: copy)] = made
        bytes += copy.readableBytes + key.utf8.count
        return made
    }

    /// After a schema change, cached column definitions may be stale. Clients keep the statements they have.
    func forgetAll() {
        known.removeAll(keepingCapacity: true)
        bytes = 0
    }
}

/// A prepared statement as its client sees it.
final class MySQLClientStatement {
    let id: UInt32
    var shared: MySQLSharedStatement
    /// The parameter types the client bound last; it repeats them only when they change.
    var types: ByteBuffer?
    /// Why long data was not delivered. Returned by the next execution, as long data has no response.
    var dataError: MySQLServerError?

    init(id: UInt32, shared: MySQLSharedStatement) {
        self.id = id
        self.shared = shared
    }
}
