// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Glibc
internal import NIOCore
internal import PostgresWire

/// Probes a PostgreSQL server as pg_isready does: sends a startup packet and inspects the first reply.
///
/// That reply can wait for a client's lock on a catalog. The refusal of TLS cannot, so it is asked for first.
///
/// Format: postgresql.org/docs/15/protocol-message-formats.html (SSLRequest, StartupMessage, ErrorResponse).
package enum PostgresProbe {
    /// The timeout applies to each reply.
    package static func knock(socket path: String, user: String, majorVersion: Int?, timeoutMilliseconds: Int)
        -> EngineReadiness
    {
        guard let fd = EngineFile.connect(path, timeoutMilliseconds: timeoutMilliseconds) else {
            return .silent(Errno.text(errno))
        }
        let stream = BlockingStream(owning: fd)
        var (request, answer) = (ByteBuffer(), ByteBuffer())
        StartupPacket.writeSSLRequest(to: &request)
        guard stream.write(request), stream.read(into: &answer) else { return .silent("no greeting") }
        guard answer.readableBytesView.first == UInt8(ascii: "N") else { return judge(answer) }
        answer.clear()
        guard stream.write(PostgresLink.startupMessage(user: user, majorVersion: majorVersion)),
            stream.read(into: &answer)
        else { return .notYet("no answer to the login") }
        return judge(answer)
    }

    /// An authentication request means that connections are accepted, and so does any error but `cannot_connect_now`.
    private static func judge(_ answer: ByteBuffer) -> EngineReadiness {
        switch answer.readableBytesView.first {
        case BackendMessage.authentication: return .ready
        case BackendMessage.error:
            guard let error = try? ServerError(body: answer, from: 5, limit: answer.writerIndex), error.code == "57P03"
            else { return .ready }
            return .notYet(error.message)
        default: return .silent("invalid PostgreSQL response")
        }
    }
}
