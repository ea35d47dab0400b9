// SPDX-License-Identifier: Apache-2.0

internal import Glibc
internal import MySQLWire

/// Probes a MariaDB or MySQL server as a client does: a full login and a clean disconnect.
///
/// Format: mariadb.com/kb/en/connection (initial handshake packet, handshake response packet). A packet is its length
/// (3 bytes, little-endian), a sequence number (1 byte) and the payload.
package enum MariaProbe {
    /// Longer packets are not part of a login.
    static let packetBytesMax = 4096

    /// CLIENT_LONG_PASSWORD, PROTOCOL_41, SECURE_CONNECTION, PLUGIN_AUTH.
    private static let capabilities: UInt32 = 1 | 0x200 | 0x8000 | 0x80000

    /// The timeout applies to each call on the socket.
    package static func knock(
        socket path: String, user: String, password: String, timeoutMilliseconds: Int
    ) -> EngineReadiness {
        guard let fd = EngineFile.connect(path, timeoutMilliseconds: timeoutMilliseconds) else {
            // The server creates its socket last, once its log is replayed.
            return errno == ENOENT || errno == ECONNREFUSED
                ? .silent("the engine is not listening yet") : .silent(String(cString: strerror(errno)))
        }
        defer { close(fd) }
        let found = logIn(fd, user: user, password: password)
        if found == .ready { leave(fd) }
        return found
    }

    /// COM_QUIT: without it the server logs an aborted connection.
    private static func leave(_ fd: Int32) { _ = transmit(fd, [1], sequence: 0) }

    private static func logIn(_ fd: Int32, user: String, password: String) -> EngineReadiness {
        guard let greeting = receive(fd) else { return .silent("no greeting") }
        if greeting.first == 0xff { return judge(error: greeting) }
        guard let challenge = challenge(in: greeting) else { return .silent("invalid MariaDB greeting") }
        let answer = response(user: user, password: password, challenge: challenge)
        guard transmit(fd, answer, sequence: 1), let first = receive(fd),
            let verdict = first.first == 0xfe ? switchPlugin(fd, request: first, password: password) : first
        else { return .silent("no answer to the login") }
        guard verdict.first != 0xff else { return judge(error: verdict) }
        return .ready
    }

    /// Any error but "shutdown in progress" means that the server is up, such as a changed password or too many
    /// connections.
    package static func judge(error packet: [UInt8]) -> EngineReadiness {
        guard packet.count >= 3 else { return .silent("invalid MariaDB response") }
        let code = Int(packet[1]) | Int(packet[2]) << 8
        return code == 1053 ? .notYet("the engine is shutting down") : .ready
    }

    /// The 20 random bytes of an initial handshake of protocol version 10.
    package static func challenge(in greeting: [UInt8]) -> [UInt8]? {
        guard greeting.first == 10, let end = greeting.firstIndex(of: 0) else { return nil }
        // After the version: connection id (4), challenge (8), filler (1), capabilities, character set, status (7),
        // length of the challenge (1), reserved (10), the rest of the challenge (12).
        let first = end + 5
        let second = first + 27
        guard greeting.count >= second + 12 else { return nil }
        return Array(greeting[first..<first + 8]) + Array(greeting[second..<second + 12])
    }

    package static func response(user: String, password: String, challenge: [UInt8]) -> [UInt8] {
        let proof = MySQLScrambles.native(password: Array(password.utf8), challenge: challenge)
        var packet = (0..<4).map { UInt8(truncatingIfNeeded: capabilities >> (8 * UInt32($0))) }
        packet += [0, 0, 0, 1]  // longest packet: 16 MiB
        packet.append(45)  // utf8mb4_general_ci
        packet += [UInt8](repeating: 0, count: 23)
        packet += Array(user.utf8) + [0]
        packet += [UInt8(proof.count)] + proof
        packet += Array(MySQLScrambles.native.utf8) + [0]
        return packet
    }

    /// MySQL's accounts use a different plugin from the one in our first response. Its fast path works once the server
    /// has cached the password. Otherwise the password is sent in plaintext, which is allowed over a Unix socket.
    static func switchPlugin(_ fd: Int32, request: [UInt8], password: String) -> [UInt8]? {
        let text = Array(password.utf8)
        guard let challenge = challenge(inSwitch: request),
            transmit(fd, MySQLScrambles.cachingSHA2(password: text, challenge: challenge), sequence: 3),
            let next = receive(fd)
        else { return nil }
        switch (next.first, next.dropFirst().first) {
        case (1, 3): return receive(fd)
        case (1, 4): return transmit(fd, text + [0], sequence: 5) ? receive(fd) : nil
        default: return next
        }
    }

    /// The 20 random bytes of a request to switch to caching_sha2_password; nil if it names another plugin.
    package static func challenge(inSwitch packet: [UInt8]) -> [UInt8]? {
        let head = [0xfe] + Array(MySQLScrambles.cachingSHA2.utf8) + [0]
        let challenge = packet.dropFirst(head.count).prefix { $0 != 0 }
        return packet.starts(with: head) && challenge.count == 20 ? Array(challenge) : nil
    }

    /// - Parameter tls: the TLS session on the socket, if any
    static func transmit(_ fd: Int32, _ payload: [UInt8], sequence: UInt8, tls: TLSClient? = nil) -> Bool {
        let count = payload.count
        let packet = [UInt8(count & 0xff), UInt8(count >> 8 & 0xff), UInt8(count >> 16 & 0xff), sequence] + payload
        if let tls { return tls.write(packet) }
        return send(fd, packet, packet.count, Int32(MSG_NOSIGNAL)) == packet.count
    }

    static func receive(_ fd: Int32, bytesMax: Int = packetBytesMax, tls: TLSClient? = nil) -> [UInt8]? {
        guard let header = receive(fd, exactly: 4, tls) else { return nil }
        let count = Int(header[0]) | Int(header[1]) << 8 | Int(header[2]) << 16
        guard (1...bytesMax).contains(count) else { return nil }
        return receive(fd, exactly: count, tls)
    }

    private static func receive(_ fd: Int32, exactly count: Int, _ tls: TLSClient?) -> [UInt8]? {
        var bytes = [UInt8](repeating: 0, count: count)
        var done = 0
        while done < count {
            let got = bytes.withUnsafeMutableBytes { whole in
                let room = UnsafeMutableRawBufferPointer(rebasing: whole[done...])
                return tls?.read(into: room) ?? recv(fd, room.baseAddress, room.count, 0)
            }
            // A socket with a timeout is interrupted even by SIGSTOP and SIGCONT.
            if got < 0, errno == EINTR { continue }
            guard got > 0 else { return nil }
            done += got
        }
        return bytes
    }
}
