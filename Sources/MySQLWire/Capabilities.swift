// SPDX-License-Identifier: Apache-2.0

/// Capability flags (<https://dev.mysql.com/doc/dev/mysql-server/latest/group__group__cs__capabilities__flags.html>).
public struct MySQLCapabilities: OptionSet, Sendable, Hashable {
    public let rawValue: UInt32

    public init(rawValue: UInt32) { self.rawValue = rawValue }

    public static let longPassword = MySQLCapabilities(rawValue: 1)
    public static let foundRows = MySQLCapabilities(rawValue: 1 << 1)
    public static let longFlag = MySQLCapabilities(rawValue: 1 << 2)
    public static let connectWithDatabase = MySQLCapabilities(rawValue: 1 << 3)
    public static let compress = MySQLCapabilities(rawValue: 1 << 5)
    public static let localFiles = MySQLCapabilities(rawValue: 1 << 7)
    public static let ignoreSpace = MySQLCapabilities(rawValue: 1 << 8)
    public static let protocol41 = MySQLCapabilities(rawValue: 1 << 9)
    public static let tls = MySQLCapabilities(rawValue: 1 << 11)
    public static let transactions = MySQLCapabilities(rawValue: 1 << 13)
    public static let secureConnection = MySQLCapabilities(rawValue: 1 << 15)
    public static let multiStatements = MySQLCapabilities(rawValue: 1 << 16)
    public static let multiResults = MySQLCapabilities(rawValue: 1 << 17)
    public static let preparedMultiResults = MySQLCapabilities(rawValue: 1 << 18)
    public static let pluginAuthentication = MySQLCapabilities(rawValue: 1 << 19)
    public static let connectAttributes = MySQLCapabilities(rawValue: 1 << 20)
    public static let lengthEncodedAuthentication = MySQLCapabilities(rawValue: 1 << 21)
    public static let sessionTrack = MySQLCapabilities(rawValue: 1 << 23)
    public static let zstd = MySQLCapabilities(rawValue: 1 << 26)

    /// The capabilities that the proxy offers to clients. Compression is omitted so that no client requests it.
    public static let offered: MySQLCapabilities = [
        .longPassword, .foundRows, .longFlag, .connectWithDatabase, .localFiles, .protocol41, .transactions,
        .secureConnection, .multiStatements, .multiResults, .preparedMultiResults, .pluginAuthentication,
        .connectAttributes, .lengthEncodedAuthentication, .ignoreSpace,
    ]

    /// The capabilities that the proxy always requests from servers. Client-specific flags are added to these.
    public static let wanted: MySQLCapabilities = [
        .longPassword, .longFlag, .protocol41, .transactions, .secureConnection, .multiStatements, .multiResults,
        .pluginAuthentication, .lengthEncodedAuthentication, .sessionTrack,
    ]

    /// Client flags that change the server's responses. Clients that differ in them cannot share a connection.
    public static let significant: MySQLCapabilities = [.foundRows, .ignoreSpace, .localFiles, .preparedMultiResults]
}

/// Status flags of OK and EOF packets.
public struct MySQLStatus: OptionSet, Sendable, Hashable {
    public let rawValue: UInt16

    public init(rawValue: UInt16) { self.rawValue = rawValue }

    public static let inTransaction = MySQLStatus(rawValue: 1)
    public static let autocommit = MySQLStatus(rawValue: 2)
    public static let moreResults = MySQLStatus(rawValue: 8)
    public static let cursorExists = MySQLStatus(rawValue: 64)
    public static let lastRowSent = MySQLStatus(rawValue: 128)
    public static let noBackslashEscapes = MySQLStatus(rawValue: 1 << 9)
    /// The result set holds a procedure's OUT parameters.
    public static let outParameters = MySQLStatus(rawValue: 1 << 12)
    public static let sessionStateChanged = MySQLStatus(rawValue: 1 << 14)
    public static let ansiQuotes = MySQLStatus(rawValue: 1 << 15)
}

/// First byte of a client's packet
/// (<https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_command_phase.html>).
public enum MySQLCommand: UInt8, Sendable {
    case quit = 0x01
    case initDatabase = 0x02
    case query = 0x03
    case fieldList = 0x04
    case statistics = 0x09
    case processKill = 0x0c
    case ping = 0x0e
    case changeUser = 0x11
    case prepare = 0x16
    case execute = 0x17
    case sendLongData = 0x18
    case closeStatement = 0x19
    case resetStatement = 0x1a
    case setOption = 0x1b
    case fetch = 0x1c
    case resetConnection = 0x1f
}
