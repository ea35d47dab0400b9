// SPDX-License-Identifier: Apache-2.0

/// How a MySQL statement affects its session, as far as its text shows.
public struct MySQLEffects: Sendable, Equatable {
    /// A change that takes effect if the text succeeds.
    public enum Change: Sendable, Equatable {
        /// `SET NAMES` or `SET CHARACTER SET`, as text that can be replayed.
        case names(String)
        /// A user variable and the constant it gets.
        case userVariable(String, String)
        /// A system variable goes back to what a fresh connection has.
        case forget(String)
        /// A system variable changes in a way that session tracking does not show, and must be read back.
        case unreported(String)
        /// `PREPARE name FROM 'text'`: the name and the whole statement.
        case prepare(String, String)
        case deallocate(String)
        /// `GET_LOCK` and its constant, quotes included; nil if the name is not known.
        case lock(String?)
        case unlockAll
        /// Nil if the name is not known.
        case createTemporary(Table?)
        case drop(Table)

        /// Whether the session's record would stay wrong if it were unknown whether this happened.
        var needsCertainty: Bool {
            switch self {
            case .names, .forget, .unreported, .prepare, .deallocate: true
            case .userVariable, .lock, .unlockAll, .createTemporary, .drop: false
            }
        }
    }

    /// A table's name in its original case, which matters on most servers.
    public struct Table: Hashable, Sendable {
        public var name: String
        /// Nil for the current database.
        public var database: String?

        public init(_ name: String, in database: String? = nil) {
            self.name = name
            self.database = database
        }
    }

    public struct Flags: OptionSet, Sendable, Hashable {
        public let rawValue: UInt32
        public init(rawValue: UInt32) { self.rawValue = rawValue }

        /// User variables may have been assigned values that the text does not show.
        public static let assignsVariables = Flags(rawValue: 1)
        /// A lock may have been released.
        public static let releasesLock = Flags(rawValue: 2)
        public static let readsInsertID = Flags(rawValue: 4)
        /// Reads the previous statement's diagnostics: warnings, row counts.
        public static let readsDiagnostics = Flags(rawValue: 8)
        /// The next statement may read this one's diagnostics.
        public static let leavesDiagnostics = Flags(rawValue: 16)
        /// Sets state that applies to the next statement only.
        public static let oneShot = Flags(rawValue: 32)
        public static let definition = Flags(rawValue: 64)
        public static let unlocksTables = Flags(rawValue: 128)
        public static let setsSystemVariable = Flags(rawValue: 256)
        /// Only the start of the text was scanned.
        public static let truncated = Flags(rawValue: 512)
        public static let endsXA = Flags(rawValue: 1024)
        public static let changesTracking = Flags(rawValue: 2048)
        public static let dropsDatabase = Flags(rawValue: 4096)
        /// The last insert id may change to a value that the response does not report.
        public static let changesInsertID = Flags(rawValue: 8192)
        /// User variables may have been assigned without the server reporting it.
        public static let returnsVariables = Flags(rawValue: 16384)
        /// Sets state that applies until a transaction ends.
        public static let setsTransaction = Flags(rawValue: 32768)
        public static let setsRole = Flags(rawValue: 65536)
        public static let calls = Flags(rawValue: 131_072)
        public static let renames = Flags(rawValue: 262_144)
        /// The text defines a routine. Its end was not looked for, so any statements after it are unknown.
        public static let definesRoutine = Flags(rawValue: 524_288)
    }

    /// A text that is one statement the proxy can answer or carry out itself.
    public enum Shortcut: Sendable, Equatable {
        case commit, rollback
        case autocommit(Bool)
        /// A lone SET NAMES, which is the only entry in `changes`.
        case names
        case kill(queryOnly: Bool, id: UInt64)
    }

    public var flags: Flags = []
    public var pins: PinReasons = []
    public var changes: [Change] = []
    public var shortcut: Shortcut?
    /// The text has several statements, so an error does not show which of `changes` happened.
    var isScript = false
    /// Parts of the text, such as those of a compound statement, may not run even if it succeeds.
    var isConditional = false
    var setsNames = false
    /// The text has an INSERT, UPDATE, DELETE, REPLACE or LOAD of its own.
    var changesRows = false
    /// The variables of SET STATEMENT. The server reports their temporary values as if they were the session's.
    var statementVariables: Set<String> = []
    /// The index in `changes` of a `SET timestamp = DEFAULT`, unless a later SET has overruled it.
    var timestampReset: Int?

    public init() {}

    /// Overrides an earlier UNLOCK TABLES in the same text.
    mutating func lockTables() {
        pins.insert(.tableLock)
        flags.remove(.unlocksTables)
    }

    /// A compound statement runs like a procedure.
    mutating func beginCompound() {
        flags.formUnion([.changesInsertID, .calls, .returnsVariables])
        isConditional = true
    }

    /// Makes the effects hold whichever statements the server has skipped.
    mutating func doubtChanges() {
        shortcut = nil
        flags.subtract([.unlocksTables, .endsXA])
        for change in changes {
            switch change {
            case .userVariable: flags.insert(.returnsVariables)
            // The value is read back anyway.
            case .unreported: break
            default: if change.needsCertainty { pins.insert(.processState) }
            }
        }
        changes.removeAll { change in
            if case .drop = change { return true }
            return change == .unlockAll
        }
    }

    /// Whether the text may change rows, also by way of another statement.
    var mayChangeRows: Bool { changesRows || flags.contains(.changesInsertID) || !statementVariables.isEmpty }

    /// There is nothing to record or query after the statement.
    public var isPlain: Bool { flags.isEmpty && pins.isEmpty && changes.isEmpty }
}
