// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Glibc
package import MySQLWire
internal import NIOCore

/// Probes a MariaDB or MySQL server as a client does: a full login and a clean disconnect.
package enum MariaProbe {
    /// The timeout applies to each call on the socket.
    package static func knock(
        socket path: String, user: String, password: String, timeoutMilliseconds: Int
    ) -> EngineReadiness {
        guard let fd = EngineFile.connect(path, timeoutMilliseconds: timeoutMilliseconds) else {
            // The server creates its socket last, once its log is replayed.
            return errno == ENOENT || errno == ECONNREFUSED
                ? .silent("the engine is not listening yet") : .silent(Errno.text(errno))
        }
        let connection = MariaConnection(owning: fd)
        guard let first = connection.receive() else { return .silent("no greeting") }
        if let error = try? MySQLServerError(reading: first) { return judge(error) }
        guard let greeting = try? MySQLHandshake(reading: first) else { return .silent("invalid MariaDB greeting") }
        let response = MariaConnection.response(to: greeting, user: user, password: password)
        guard let verdict = connection.logIn(response, revealing: password) else {
            return .notYet("no answer to the login")
        }
        if let error = try? MySQLServerError(reading: verdict) { return judge(error) }
        connection.leave()
        return .ready
    }

    /// Any error but "shutdown in progress" means that the server is up, such as a changed password or too many
    /// connections.
    package static func judge(_ error: MySQLServerError) -> EngineReadiness {
        error.code == 1053 ? .stopping : .ready
    }
}
