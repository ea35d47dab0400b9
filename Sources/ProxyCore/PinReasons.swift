// SPDX-License-Identifier: Apache-2.0

/// Why a session keeps one backend connection to itself between transactions.
///
/// The set is small because settings, prepared statements and reset queries are tracked and replayed instead;
/// compare <https://docs.aws.amazon.com/AmazonRDS/latest/AuroraUserGuide/rds-proxy-pinning.html>.
public struct PinReasons: OptionSet, Sendable, Hashable, CustomStringConvertible {
    public let rawValue: UInt16

    public init(rawValue: UInt16) { self.rawValue = rawValue }

    /// A temporary table, view or sequence lives until the session ends.
    public static let temporaryObject = PinReasons(rawValue: 1)
    /// A session-level advisory lock (PostgreSQL) or GET_LOCK (MySQL).
    public static let advisoryLock = PinReasons(rawValue: 2)
    /// LISTEN: notifications arrive on one connection only.
    public static let listen = PinReasons(rawValue: 4)
    /// DECLARE ... WITH HOLD.
    public static let holdCursor = PinReasons(rawValue: 8)
    /// LOAD, SET insert_id, or a function known to keep state in the server process (dblink_connect).
    public static let processState = PinReasons(rawValue: 16)
    /// A statement text longer than the classifier reads, or more prepared statements than the proxy tracks.
    public static let largeStatement = PinReasons(rawValue: 32)
    /// LOCK TABLES, FLUSH TABLES WITH READ LOCK (MySQL).
    public static let tableLock = PinReasons(rawValue: 64)
    /// User variables that cannot be replayed (MySQL).
    public static let userVariable = PinReasons(rawValue: 128)
    /// nextval or currval, when the proxy is told to keep `lastval()` exact.
    public static let sequence = PinReasons(rawValue: 256)
    /// A SET whose effect the proxy does not know how to replay.
    public static let unknownSetting = PinReasons(rawValue: 512)

    /// From XA START until the transaction commits or rolls back (MySQL).
    public static let distributedTransaction = PinReasons(rawValue: 1024)
    /// An unnamed statement that is longer than the classifier reads, until the next one (PostgreSQL).
    public static let largeUnnamed = PinReasons(rawValue: 2048)
    /// The query for the session's state failed (PostgreSQL).
    public static let unknownState = PinReasons(rawValue: 4096)
    /// From SET TRANSACTION until a transaction begins or ends: the server does not report whether a single statement
    /// has consumed the setting (MySQL).
    public static let nextTransaction = PinReasons(rawValue: 8192)

    /// The pins caused by setting variables, which AWS's filter EXCLUDE_VARIABLE_SETS disables.
    public static let variableSets: PinReasons = [.userVariable, .unknownSetting]

    private static let names: [(PinReasons, String)] = [
        (.temporaryObject, "temporary object"), (.advisoryLock, "advisory lock"), (.listen, "listen"),
        (.holdCursor, "cursor with hold"), (.processState, "server process state"),
        (.largeStatement, "statement too large to keep"), (.tableLock, "table lock"),
        (.userVariable, "user variable"), (.sequence, "sequence value"), (.unknownSetting, "unknown setting"),
        (.distributedTransaction, "XA transaction"), (.largeUnnamed, "unnamed statement too large to read"),
        (.unknownState, "unknown state"), (.nextTransaction, "SET TRANSACTION"),
    ]

    public var description: String {
        PinReasons.names.filter { contains($0.0) }.map(\.1).joined(separator: ", ")
    }
}
