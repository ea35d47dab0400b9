// SPDX-License-Identifier: Apache-2.0

internal import AsyncHTTPClient
internal import Foundation
internal import NIOCore
internal import NIOHTTP1
internal import NIOSSL
internal import Synchronization

/// One HTTP POST, on a connection of its own: one that was kept and has broken would leave open whether the server has seen it.
struct HTTPCall: Sendable {
    private static let timeout = TimeAmount.seconds(5)

    /// Callers say whether and where they try again.
    private static let client: HTTPClient = {
        var configuration = HTTPClient.Configuration()
        configuration.redirectConfiguration = .disallow
        configuration.httpVersion = .http1Only
        configuration.timeout.connect = timeout
        configuration.connectionPool.retryConnectionEstablishment = false
        return HTTPClient(configuration: configuration)
    }()

    var url: String
    /// For `https`; nil: the system's authorities. The server's certificate has to name the host, or its IP address.
    var tls: TLSConfiguration?
    /// Longer answers are refused.
    var answerBytesMax: Int

    struct Answer: Sendable {
        var status: Int
        var body: Data
    }

    /// The server has seen nothing of the request's body, and never will.
    struct Unsent: Error, CustomStringConvertible {
        var cause: any Error
        var description: String { "\(cause)" }
    }

    /// Taken by whichever comes first: the sending of the body, or the call's failure.
    private final class Turn: Sendable {
        private let isTaken = Atomic(false)

        func take() -> Bool { !isTaken.exchange(true, ordering: .acquiringAndReleasing) }
    }

    /// - Parameter body: not empty, or the request is complete without it
    func post(headers: [(String, String)], body: Data) async throws -> Answer {
        let turn = Turn()
        let content = HTTPClient.Body.stream(contentLength: Int64(body.count)) { writer in
            guard turn.take() else { return Self.client.eventLoopGroup.any().makeFailedFuture(CancellationError()) }
            return writer.write(.byteBuffer(ByteBuffer(bytes: body)))
        }
        do {
            let request = try HTTPClient.Request(
                url: url, method: .POST, headers: HTTPHeaders(headers + [("connection", "close")]), body: content,
                tlsConfiguration: tls)
            let answer = try await Self.client.execute(
                request: request, delegate: ResponseAccumulator(request: request, maxBodySize: answerBytesMax),
                deadline: .now() + Self.timeout
            ).futureResult.get()
            return Answer(
                status: Int(answer.status.code), body: answer.body.map { Data($0.readableBytesView) } ?? Data())
        } catch {
            throw turn.take() ? Unsent(cause: error) : error
        }
    }
}
