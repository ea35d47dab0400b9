// SPDX-License-Identifier: Apache-2.0

internal import Glibc

/// Probes a PostgreSQL server as pg_isready does: sends a startup packet and inspects the first reply.
///
/// Format: postgresql.org/docs/15/protocol-message-formats.html (StartupMessage, ErrorResponse).
package enum PostgresProbe {
    /// Blocks for at most the timeout.
    package static func knock(socket path: String, user: String, majorVersion: Int?, timeoutMilliseconds: Int)
        -> EngineReadiness
    {
        guard let fd = EngineFile.connect(path, timeoutMilliseconds: timeoutMilliseconds) else {
            return .silent(String(cString: strerror(errno)))
        }
        defer { close(fd) }
        let packet = PostgresLink.startupMessage(user: user, majorVersion: majorVersion)
        guard send(fd, packet, packet.count, Int32(MSG_NOSIGNAL)) == packet.count else {
            return .silent("cannot send the startup packet")
        }
        var answer = [UInt8](repeating: 0, count: 1024)
        let count = recv(fd, &answer, answer.count, 0)
        guard count > 0 else { return .silent("no answer to the startup packet") }
        return judge(answer[..<count])
    }

    /// An authentication request means that connections are accepted, and so does any error but `cannot_connect_now`.
    static func judge(_ answer: ArraySlice<UInt8>) -> EngineReadiness {
        switch answer.first {
        case UInt8(ascii: "R"): return .ready
        case UInt8(ascii: "E"):
            let body = Array(answer.dropFirst(5))
            guard PostgresLink.field(UInt8(ascii: "C"), in: body) == "57P03" else { return .ready }
            return .notYet(PostgresLink.field(UInt8(ascii: "M"), in: body) ?? "starting")
        default: return .silent("invalid PostgreSQL response")
        }
    }
}
