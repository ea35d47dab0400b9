// SPDX-License-Identifier: Apache-2.0

internal import AsyncHTTPClient
internal import Dispatch
internal import NIOCore
internal import NIOHTTP1
internal import Synchronization

/// One HTTP request that may take as long as it makes progress. The client's own write timeout would not do: it is
/// suspended while the server reads nothing.
final class Transfer: HTTPClientResponseDelegate {
    typealias Response = HTTPClient.Response

    /// How long to wait until the next piece of a body has been sent or received.
    private static let patience = DispatchTimeInterval.seconds(60)

    private let answer: ResponseAccumulator
    private let deadline = Mutex<DispatchTime>(.now() + Transfer.patience)

    private init(_ request: HTTPClient.Request) { answer = ResponseAccumulator(request: request) }

    /// Blocks until the whole answer has arrived.
    static func run(_ request: HTTPClient.Request, on client: HTTPClient) throws -> Response {
        let (transfer, end) = (Transfer(request), DispatchSemaphore(value: 0))
        let task = client.execute(request: request, delegate: transfer)
        task.futureResult.whenComplete { _ in end.signal() }
        while transfer.deadline.withLock({ $0 }) > .now() {
            if end.wait(timeout: transfer.deadline.withLock { $0 }) == .success { return try task.wait() }
        }
        task.fail(reason: HTTPClientError.deadlineExceeded)
        return try task.wait()
    }

    private func noteProgress() { deadline.withLock { $0 = .now() + Self.patience } }

    func didSendRequestPart(task: HTTPClient.Task<Response>, _ part: IOData) { noteProgress() }

    func didReceiveHead(task: HTTPClient.Task<Response>, _ head: HTTPResponseHead) -> EventLoopFuture<Void> {
        answer.didReceiveHead(task: task, head)
    }

    func didReceiveBodyPart(task: HTTPClient.Task<Response>, _ buffer: ByteBuffer) -> EventLoopFuture<Void> {
        noteProgress()
        return answer.didReceiveBodyPart(task: task, buffer)
    }

    func didFinishRequest(task: HTTPClient.Task<Response>) throws -> Response {
        try answer.didFinishRequest(task: task)
    }
}
