// SPDX-License-Identifier: Apache-2.0

internal import ClientText
public import MySQLWire
public import NIOCore

/// The proxy logging in to a MySQL or MariaDB server: from the server's greeting to OK.
///
/// <https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_connection_phase.html>. Supports
/// mysql_native_password, caching_sha2_password (fast path, and full authentication over TLS or RSA), client_ed25519,
/// and mysql_clear_password over TLS. If the server must be verified, the password itself is sent only over TLS.
public struct MySQLBackendLogin {
    public enum Action {
        case more
        case send(ByteBuffer)
        /// Send the bytes, start TLS, then call `encryptedNow`.
        case startTLS(ByteBuffer)
        case ready(MySQLBackendSession, MySQLHandshake)
        case fail(MySQLServerError)
    }

    private enum State {
        case greeting
        case tls
        case authenticating
        case publicKey
        case finished
    }

    private var state = State.greeting
    private let credentials: BackendCredentials
    private let capabilities: MySQLCapabilities
    private let tls: BackendTLSMode
    private let verifiesServer: Bool
    private var reader = MySQLPayloadReader(limit: 1 << 20)
    private var handshake: MySQLHandshake?
    private var plugin = ""
    private var challenge: [UInt8] = []
    private var sequence: UInt8 = 0
    private var encrypted = false

    /// `flags`: those of `MySQLCapabilities.significant` that are wanted. `verifiesServer`: TLS checks the server's
    /// certificate.
    public init(
        credentials: BackendCredentials, tls: BackendTLSMode, flags: MySQLCapabilities,
        verifiesServer: Bool = false
    ) {
        self.credentials = credentials
        self.tls = tls
        self.verifiesServer = verifiesServer
        capabilities = MySQLCapabilities.wanted.union(flags.intersection(.significant))
    }

    public mutating func receive(_ buffer: inout ByteBuffer) throws(MySQLWireError) -> Action {
        if case .tls = state { return .more }
        guard let (payload, got) = try reader.read(from: &buffer) else { return .more }
        sequence = got &+ 1
        guard let first = payload.getInteger(at: payload.readerIndex, as: UInt8.self) else { throw .malformed }
        if first == 0xff {
            state = .finished
            return .fail(try MySQLServerError(reading: payload))
        }
        switch state {
        case .greeting:
            let action = try greeted(payload)
            // Bytes received before TLS could be injected, and would be mistaken for the login response.
            if case .startTLS = action, buffer.readableBytes > 0 { throw .malformed }
            return action
        case .authenticating, .publicKey:
            switch first {
            case 0: return try finished(payload)
            case 1: return try moreData(payload)
            case 0xfe: return try switched(payload)
            default: throw .malformed
            }
        case .tls, .finished: throw .malformed
        }
    }

    private mutating func greeted(_ payload: ByteBuffer) throws(MySQLWireError) -> Action {
        let handshake = try MySQLHandshake(reading: payload)
        guard handshake.capabilities.isSuperset(of: [.protocol41, .pluginAuthentication]) else {
            throw .authentication("the server is too old")
        }
        self.handshake = handshake
        challenge = handshake.challenge
        plugin = handshake.plugin
        guard tls != .disable else { return .send(try response()) }
        guard handshake.capabilities.contains(.tls) else {
            if tls == .prefer { return .send(try response()) }
            throw .authentication("the server does not offer TLS")
        }
        state = .tls
        let request = draft([])
        return .startTLS(packet { request.writeTLSRequest(to: &$0) })
    }

    /// The TLS handshake is done.
    public mutating func encryptedNow() throws(MySQLWireError) -> ByteBuffer {
        encrypted = true
        return try response()
    }

    private func draft(_ authentication: [UInt8]) -> MySQLHandshakeResponse {
        var flags = capabilities.intersection(
            handshake?.capabilities.union([.foundRows, .ignoreSpace, .localFiles]) ?? [])
        // MariaDB shows by the absence of this flag that it is not MySQL.
        flags.insert(.longPassword)
        if tls != .disable, handshake?.capabilities.contains(.tls) == true { flags.insert(.tls) }
        return MySQLHandshakeResponse(
            capabilities: flags, user: credentials.user, authentication: authentication, database: nil, plugin: plugin)
    }

    private mutating func response() throws(MySQLWireError) -> ByteBuffer {
        state = .authenticating
        // An unsupported plugin may just be the server's default: let the server switch to the user's plugin.
        let known = [MySQLScrambles.native, MySQLScrambles.cachingSHA2].contains(plugin)
        if !known { plugin = MySQLScrambles.native }
        let answer = try authentication()
        let whole = draft(answer)
        return packet { whole.write(to: &$0) }
    }

    private func authentication() throws(MySQLWireError) -> [UInt8] {
        let password = credentials.password?.bytes ?? []
        switch plugin {
        case MySQLScrambles.native:
            return MySQLScrambles.native(password: password, challenge: Array(challenge.prefix(20)))
        case MySQLScrambles.cachingSHA2:
            return MySQLScrambles.cachingSHA2(password: password, challenge: Array(challenge.prefix(20)))
        case MySQLScrambles.ed25519: return Ed25519.sign(challenge, password: password)
        case MySQLScrambles.clear where encrypted: return password + [0]
        case MySQLScrambles.clear:
            throw .authentication("the server asks for a cleartext password, which requires target_tls")
        default: throw .authentication("the server requires authentication plugin \(plugin), unsupported by the proxy")
        }
    }

    private mutating func switched(_ payload: ByteBuffer) throws(MySQLWireError) -> Action {
        let request = try MySQLAuthSwitch(reading: payload)
        plugin = request.plugin
        challenge = request.challenge
        let answer = try authentication()
        return .send(packet { $0.writeBytes(answer) })
    }

    private mutating func moreData(_ payload: ByteBuffer) throws(MySQLWireError) -> Action {
        let data = Array(payload.readableBytesView.dropFirst())
        let password = credentials.password?.bytes ?? []
        if case .publicKey = state {
            state = .authenticating
            let bytes = try PasswordEncryption.encrypt(
                password: password, challenge: Array(challenge.prefix(20)),
                publicKey: String(decoding: data, as: UTF8.self))
            return .send(packet { $0.writeBytes(bytes) })
        }
        guard plugin == MySQLScrambles.cachingSHA2 else { throw .malformed }
        switch data {
        case [3]: return .send(ByteBuffer())
        case [4]:
            if encrypted { return .send(packet { $0.writeBytes(password + [0]) }) }
            // The server's RSA key is not authenticated.
            guard !verifiesServer else {
                throw .authentication("the server asks for the password but cannot be verified without TLS")
            }
            state = .publicKey
            return .send(packet { $0.writeInteger(UInt8(2)) })
        default: throw .malformed
        }
    }

    private mutating func finished(_ payload: ByteBuffer) throws(MySQLWireError) -> Action {
        guard let handshake else { throw .malformed }
        let ok = try MySQLOK(reading: payload)
        state = .finished
        var status = ok.status
        status.remove(.sessionStateChanged)
        return .ready(
            MySQLBackendSession(
                connectionID: handshake.connectionID, status: status,
                tracks: handshake.capabilities.contains(.sessionTrack),
                isMariaDB: !handshake.capabilities.contains(.longPassword)
                    || handshake.serverVersion.contains("MariaDB")),
            handshake)
    }

    private mutating func packet(_ body: (inout ByteBuffer) -> Void) -> ByteBuffer {
        MySQLPacket.make(sequence: &sequence, body)
    }
}
