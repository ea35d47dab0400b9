// SPDX-License-Identifier: Apache-2.0

/// What a MySQL statement text does to the session that executes it, as far as its words tell.
public struct MySQLEffects: Sendable, Equatable {
    /// A change that takes effect if the text succeeds.
    public enum Change: Sendable, Equatable {
        /// `SET NAMES` or `SET CHARACTER SET`, in words that can be repeated.
        case names(String)
        /// A user variable and the constant it gets.
        case userVariable(String, String)
        /// A system variable goes back to what a fresh connection has.
        case forget(String)
        /// `PREPARE name FROM 'text'`: the name and the whole statement.
        case prepare(String, String)
        case deallocate(String)
        /// `GET_LOCK` with a constant, quotes included.
        case lock(String)
        case unlockAll
        case createTemporary(String)
        case drop(String)
    }

    public struct Flags: OptionSet, Sendable, Hashable {
        public let rawValue: UInt32
        public init(rawValue: UInt32) { self.rawValue = rawValue }

        /// User variables may have got values that the text does not show.
        public static let assignsVariables = Flags(rawValue: 1)
        /// A lock may have been released.
        public static let releasesLock = Flags(rawValue: 2)
        public static let readsInsertID = Flags(rawValue: 4)
        /// It reads what the statement before it left: warnings, row counts.
        public static let readsDiagnostics = Flags(rawValue: 8)
        /// The statement after it may read what it leaves.
        public static let leavesDiagnostics = Flags(rawValue: 16)
        /// Holds for the next statement only.
        public static let oneShot = Flags(rawValue: 32)
        public static let definition = Flags(rawValue: 64)
        public static let unlocksTables = Flags(rawValue: 128)
        public static let setsSystemVariable = Flags(rawValue: 256)
        /// More text than was read.
        public static let truncated = Flags(rawValue: 512)
        public static let endsXA = Flags(rawValue: 1024)
        public static let changesTracking = Flags(rawValue: 2048)
        public static let dropsDatabase = Flags(rawValue: 4096)
        /// The last insert id may become one that the answer does not tell.
        public static let changesInsertID = Flags(rawValue: 8192)
        /// User variables may have got values, of which the server says nothing.
        public static let returnsVariables = Flags(rawValue: 16384)
        /// Holds until a transaction ends.
        public static let setsTransaction = Flags(rawValue: 32768)
        public static let setsRole = Flags(rawValue: 65536)
        public static let calls = Flags(rawValue: 131_072)
    }

    /// A text that is one statement the proxy can answer or carry out itself.
    public enum Shortcut: Sendable, Equatable {
        case commit, rollback
        case autocommit(Bool)
        /// SET NAMES alone, whose words are the text's only change.
        case names
        case kill(queryOnly: Bool, id: UInt64)
    }

    public var flags: Flags = []
    public var pins: PinReasons = []
    public var changes: [Change] = []
    public var shortcut: Shortcut?

    public init() {}

    /// It outranks an UNLOCK TABLES before it in the text.
    mutating func lockTables() {
        pins.insert(.tableLock)
        flags.remove(.unlocksTables)
    }

    /// Nothing to remember or to find out when it is done.
    public var isPlain: Bool { flags.isEmpty && pins.isEmpty && changes.isEmpty }
}
