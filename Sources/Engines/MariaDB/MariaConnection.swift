// SPDX-License-Identifier: Apache-2.0

internal import MySQLWire
internal import NIOCore

/// The packets of one connection to a MariaDB or MySQL server, and the steps of its login. One thread uses it.
///
/// A call returns nil or false if the server has disconnected, timed out or broken the protocol.
///
/// Format: mariadb.com/kb/en/connection.
final class MariaConnection {
    /// No response to our queries has longer packets.
    private static let packetBytesMax = 1 << 20

    private let stream: BlockingStream
    private var received = ByteBuffer()
    private var reader = MySQLPayloadReader(limit: packetBytesMax)
    /// The number of the next packet that is sent.
    private var sequence: UInt8 = 0

    init(owning descriptor: Int32) { stream = BlockingStream(owning: descriptor) }

    func setReadTimeout(milliseconds: Int) { stream.setReadTimeout(milliseconds: milliseconds) }

    func receive() -> ByteBuffer? {
        repeat {
            do {
                guard let (payload, number) = try reader.read(from: &received) else { continue }
                sequence = number &+ 1
                return payload
            } catch { return nil }
        } while stream.read(into: &received)
        return nil
    }

    private func send(_ write: (inout ByteBuffer) -> Void) -> Bool {
        stream.write(MySQLPacket.make(sequence: &sequence, write))
    }

    func send(_ command: MySQLCommand, _ text: String = "") -> Bool {
        sequence = 0
        return send { $0.writeBytes([command.rawValue] + text.utf8) }
    }

    /// Without this, the server logs an aborted connection.
    func leave() { _ = send(.quit) }

    // MARK: - Login

    static func response(to greeting: MySQLHandshake, user: String, password: String) -> MySQLHandshakeResponse {
        MySQLHandshakeResponse(
            capabilities: [.longPassword, .protocol41, .secureConnection, .pluginAuthentication], user: user,
            authentication: MySQLScrambles.native(password: Array(password.utf8), challenge: greeting.challenge),
            database: nil, plugin: MySQLScrambles.native)
    }

    /// Sends the start of the response, without the user name. The whole response follows once TLS has started.
    func requestTLS(with response: inout MySQLHandshakeResponse) -> Bool {
        response.capabilities.insert(.tls)
        return send(response.writeTLSRequest)
    }

    /// - Parameter authority: the path of the certificate of the CA that must have issued the server's
    func startTLS(host: String, authority: String) -> Bool {
        // Bytes that are already here would pass for encrypted ones.
        received.readableBytes == 0 && stream.startTLS(host: host, authority: authority)
    }

    /// Returns the server's verdict.
    ///
    /// - Parameter password: given only on a Unix socket, because MySQL may ask for it in plaintext
    func logIn(_ response: MySQLHandshakeResponse, revealing password: String?) -> ByteBuffer? {
        guard send(response.write), let verdict = receive() else { return nil }
        // MySQL asks an unknown user for any of its plugins. That request is then the verdict.
        guard let password, let request = try? MySQLAuthSwitch(reading: verdict),
            request.plugin == MySQLScrambles.cachingSHA2
        else { return verdict }
        return switchPlugin(request, password: Array(password.utf8))
    }

    /// MySQL's accounts use caching_sha2_password. Its fast path works once the server has cached the password.
    private func switchPlugin(_ request: MySQLAuthSwitch, password: [UInt8]) -> ByteBuffer? {
        guard send({ $0.writeBytes(MySQLScrambles.cachingSHA2(password: password, challenge: request.challenge)) }),
            let next = receive()
        else { return nil }
        switch Array(next.readableBytesView) {
        case [1, 3]: return receive()
        case [1, 4]: return send { $0.writeBytes(password + [0]) } ? receive() : nil
        default: return next
        }
    }
}
