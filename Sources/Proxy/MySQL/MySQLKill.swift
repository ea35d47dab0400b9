// SPDX-License-Identifier: Apache-2.0

import MySQLWire
import NIOCore
import ProxyCore

/// Runs one KILL over a dedicated connection, then closes it.
///
/// The victim's connection is busy with the statement to be killed. `done` is called on the loop, even if the server is
/// unreachable. It gets the error, if any, or `timedOut` if the server does not respond.
final class MySQLKill: BackendOwner {
    typealias Backend = MySQLBackendConnection

    static let timedOut = "the server did not answer"
    private static let answerSeconds: Int64 = 5

    private let statement: String
    private var done: ((String?) -> Void)?
    private var connection: MySQLBackendConnection?

    private init(_ statement: String, done: @escaping (String?) -> Void) {
        self.statement = statement
        self.done = done
    }

    static func send(
        _ statement: String, to target: ProxyConfiguration.Address, as credentials: BackendCredentials,
        group: GroupContext, done: @escaping (String?) -> Void
    ) {
        let kill = MySQLKill(statement, done: done)
        let connection = MySQLBackendConnection(
            id: 0, target: target, group: group, owner: kill,
            key: PoolKey(role: .readWrite, credentials: credentials, database: ""))
        kill.connection = connection
        connection.open(on: group.loop.eventLoop)
        group.loop.eventLoop.assumeIsolated().scheduleTask(in: .seconds(answerSeconds)) { kill.finish(timedOut) }
    }

    private func finish(_ error: String?) {
        guard let done else { return }
        self.done = nil
        done(error)
        connection?.close()
        connection = nil
    }

    func backendOpened(_ connection: MySQLBackendConnection) { connection.run(statement) }

    func backendFailed(_ connection: MySQLBackendConnection, _ error: MySQLServerError) { finish(error.message) }

    func backendQuiet(_ connection: MySQLBackendConnection) { finish(connection.ownError) }

    func backendClosed(_ connection: MySQLBackendConnection) { finish("the connection was lost") }
}
