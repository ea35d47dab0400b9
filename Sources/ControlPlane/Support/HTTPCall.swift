// SPDX-License-Identifier: Apache-2.0

internal import AsyncHTTPClient
internal import Foundation
internal import NIOCore
internal import NIOHTTP1
internal import NIOSSL
internal import Synchronization

/// One HTTP POST on a new connection. If a reused connection turned out to be broken, it would be unclear whether the
/// server had received the request.
struct HTTPCall: Sendable {
    private static let timeout = TimeAmount.seconds(5)

    /// Never retries: callers decide whether and where to retry.
    private static let client: HTTPClient = {
        var configuration = HTTPClient.Configuration()
        configuration.redirectConfiguration = .disallow
        configuration.httpVersion = .http1Only
        configuration.timeout.connect = timeout
        configuration.connectionPool.retryConnectionEstablishment = false
        return HTTPClient(configuration: configuration)
    }()

    var url: String
    /// For `https`; nil uses the system's trust store. The server's certificate must name the host or its IP address.
    var tls: TLSConfiguration?
    /// Longer answers are refused. If nil, the answer's body is discarded.
    var answerBytesMax: Int?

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

    private final class StatusReceiver: HTTPClientResponseDelegate {
        private let status = Atomic(0)

        func didReceiveHead(task: HTTPClient.Task<Answer>, _ head: HTTPResponseHead) -> EventLoopFuture<Void> {
            status.store(Int(head.status.code), ordering: .relaxed)
            return task.eventLoop.makeSucceededVoidFuture()
        }

        func didFinishRequest(task: HTTPClient.Task<Answer>) -> Answer {
            Answer(status: status.load(ordering: .relaxed), body: Data())
        }
    }

    /// - Parameter body: must not be empty, or the headers alone would form a complete request
    func post(headers: [(String, String)], body: Data) async throws -> Answer {
        let turn = Turn()
        let content = HTTPClient.Body.stream(contentLength: Int64(body.count)) { writer in
            guard turn.take() else { return Self.client.eventLoopGroup.any().makeFailedFuture(CancellationError()) }
            return writer.write(.byteBuffer(ByteBuffer(bytes: body)))
        }
        do {
            // SwiftNIO traps on a port that does not fit.
            guard UInt16(exactly: URLComponents(string: url)?.port ?? 0) != nil else {
                throw HTTPClientError.invalidURL
            }
            let request = try HTTPClient.Request(
                url: url, method: .POST, headers: HTTPHeaders(headers + [("connection", "close")]), body: content,
                tlsConfiguration: tls)
            guard let answerBytesMax else {
                return try await Self.client.execute(
                    request: request, delegate: StatusReceiver(), deadline: .now() + Self.timeout
                ).futureResult.get()
            }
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
