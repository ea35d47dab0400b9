// SPDX-License-Identifier: Apache-2.0

public import NIOCore

/// OK, ERR, EOF and AuthSwitchRequest.
///
/// <https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_basic_response_packets.html>.
public struct MySQLOK: Equatable, Sendable {
    public var affectedRows: UInt64 = 0
    public var lastInsertID: UInt64 = 0
    public var status: MySQLStatus = .autocommit
    public var warnings: UInt16 = 0

    public init(status: MySQLStatus = .autocommit) { self.status = status }

    public init(reading payload: ByteBuffer) throws(MySQLWireError) {
        var rest = payload
        guard let first = rest.readInteger(as: UInt8.self), first == 0 || first == 0xfe,
            let rows = rest.readLengthEncoded(), let id = rest.readLengthEncoded(),
            let status = rest.readInteger(endianness: .little, as: UInt16.self),
            let warnings = rest.readInteger(endianness: .little, as: UInt16.self)
        else { throw .malformed }
        affectedRows = rows
        lastInsertID = id
        self.status = MySQLStatus(rawValue: status)
        self.warnings = warnings
    }

    public func write(to payload: inout ByteBuffer) {
        payload.writeInteger(UInt8(0))
        payload.writeLengthEncoded(affectedRows)
        payload.writeLengthEncoded(lastInsertID)
        payload.writeInteger(status.rawValue, endianness: .little)
        payload.writeInteger(warnings, endianness: .little)
    }
}

public struct MySQLServerError: Error, Equatable, Sendable {
    public var code: UInt16
    public var state: String
    public var message: String

    /// The codes for a wrong password (1045, 1698), an expired one (1820, 1862) and a locked account (3118 in MySQL,
    /// 4151 in MariaDB).
    public static let refusedLoginCodes: [UInt16] = [1045, 1698, 1820, 1862, 3118, 4151]
    /// ER_MALFORMED_PACKET.
    public static let malformedPacket = Self(code: 1835, state: "HY000", message: "Malformed communication packet")

    public init(code: UInt16, state: String, message: String) {
        self.code = code
        self.state = state
        self.message = message
    }

    public init(reading payload: ByteBuffer) throws(MySQLWireError) {
        var rest = payload
        guard rest.readInteger(as: UInt8.self) == 0xff,
            let code = rest.readInteger(endianness: .little, as: UInt16.self)
        else { throw .malformed }
        self.code = code
        state = "HY000"
        if rest.getInteger(at: rest.readerIndex, as: UInt8.self) == UInt8(ascii: "#") {
            guard let text = rest.readString(length: 6) else { throw .malformed }
            state = String(text.dropFirst())
        }
        message = String(buffer: rest)
    }

    public func write(to payload: inout ByteBuffer) {
        payload.writeInteger(UInt8(0xff))
        payload.writeInteger(code, endianness: .little)
        payload.writeString("#\(state)\(message)")
    }
}

/// The server asks for another authentication plugin.
public struct MySQLAuthSwitch: Equatable, Sendable {
    public var plugin: String
    public var challenge: [UInt8]

    public init(plugin: String, challenge: [UInt8]) {
        self.plugin = plugin
        self.challenge = challenge
    }

    public init(reading payload: ByteBuffer) throws(MySQLWireError) {
        var rest = payload
        guard rest.readInteger(as: UInt8.self) == 0xfe, let plugin = rest.readMySQLString() else { throw .malformed }
        self.plugin = plugin
        var bytes = Array(rest.readableBytesView)
        // A 20-byte challenge is zero-terminated. In a 32-byte challenge, a final zero is part of the random data.
        if bytes.last == 0, bytes.count != 32 { bytes.removeLast() }
        challenge = bytes
    }

    public func write(to payload: inout ByteBuffer) {
        payload.writeInteger(UInt8(0xfe))
        payload.writeNullTerminatedString(plugin)
        payload.writeBytes(challenge)
        payload.writeInteger(UInt8(0))
    }
}
