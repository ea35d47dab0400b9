// SPDX-License-Identifier: Apache-2.0

import MySQLWire
public import NIOCore

/// One statement text prepared through the binary protocol, shared by every client of a pool that prepared it
/// under the same settings.
///
/// Each backend has a number of its own for it, each client another; both are mapped when packets pass. Backends know
/// it by its identity: a client that chooses its first database moves to another pool, and takes its statements along.
public final class MySQLSharedStatement {
    /// What backends keep of a statement, so that no other can get its identity.
    final class Identity {}

    let identity = Identity()
    public let text: ByteBuffer
    /// The default database it was prepared in, where it finds its tables whatever the client has chosen since.
    let database: String?
    public let effects: MySQLEffects
    /// Known once a server has accepted it.
    public internal(set) var parameterCount = 0
    /// The server's answer to its preparation, packet by packet, so that it can be given again; the number in it is
    /// replaced. Nil until there was one, or when it is too long to keep.
    var answer: ByteBuffer?

    init(text: ByteBuffer, database: String?, effects: MySQLEffects) {
        self.text = text
        self.database = database
        self.effects = effects
    }

    /// The same for a second number on one server, which has one cursor and one lot of long data for each number.
    func copy() -> MySQLSharedStatement { MySQLSharedStatement(text: text, database: database, effects: effects) }

    /// Where the statement's number stands in `answer`: behind the packet's header and the OK byte.
    static let numberOffset = 5
    static let longestAnswer = 16 << 10
}

/// All statements of one pool, found by their text and by the settings that give it its meaning.
public final class MySQLStatementRegistry {
    public static let capacity = 10_000
    /// Most bytes of their texts.
    static let bytesMost = 64 << 20

    private struct Key: Hashable {
        var settings: String
        var text: ByteBuffer
    }

    private var known: [Key: MySQLSharedStatement] = [:]
    private var bytes = 0

    /// SET NAMES texts that a server has accepted: said again, they need none.
    private var acceptedNames: Set<String> = []

    public init() {}

    public var count: Int { known.count }

    func accept(names: String) {
        if acceptedNames.count < 256 { acceptedNames.insert(names) }
    }

    func hasAccepted(names: String) -> Bool { acceptedNames.contains(names) }

    func find(_ text: ByteBuffer, under settings: MySQLSettings) -> MySQLSharedStatement? {
        known[Key(settings: settings.parsingKey, text: text)]
    }

    func add(_ text: ByteBuffer, under settings: MySQLSettings, effects: MySQLEffects) -> MySQLSharedStatement {
        if let known = find(text, under: settings) { return known }
        if known.count >= MySQLStatementRegistry.capacity || bytes >= MySQLStatementRegistry.bytesMost { forgetAll() }
        // A copy of its own, so that a whole network read is not kept alive by it.
        let copy = ByteBuffer(bytes: text.readableBytesView)
        let made = MySQLSharedStatement(text: copy, database: settings.content.database, effects: effects)
        known[Key(settings: settings.parsingKey, text: copy)] = made
        bytes += copy.readableBytes
        return made
    }

    /// A table has changed: what servers said about columns may be wrong now. Clients keep the statements they have.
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
    /// Why long data did not get through: the answer to the next execution, as long data has none.
    var dataError: MySQLServerError?

    init(id: UInt32, shared: MySQLSharedStatement) {
        self.id = id
        self.shared = shared
    }
}
