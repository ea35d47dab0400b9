// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Glibc
internal import NIOCore
internal import PostgresWire

/// Probes a PostgreSQL server as pg_isready does: sends a startup packet and inspects the first reply.
///
/// Format: postgresql.org/docs/15/protocol-message-formats.html (StartupMessage, ErrorResponse).
package enum PostgresProbe {
    /// Blocks for at most the timeout.
    package static func knock(socket path: String, user: String, majorVersion: Int?, timeoutMilliseconds: Int)
        -> EngineReadiness
    {
        guard let fd = EngineFile.connect(path, timeoutMilliseconds: timeoutMilliseconds) else {
            return .silent(Errno.text(errno))
        }
        let stream = BlockingStream(owning: fd)
        var answer = ByteBuffer()
        guard stream.write(PostgresLink.startupMessage(user: user, majorVersion: majorVersion)),
            stream.read(into: &answer)
        else { return .silent("no answer to the startup packet") }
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
