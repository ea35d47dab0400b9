// SPDX-License-Identifier: Apache-2.0

import Foundation
import NIOCore
import NIOHTTP1

/// Serves `GET /metrics` in Prometheus' text format, and `/pins`, `/clients`, `/pools` and `/targets` as JSON. One
/// request per connection.
///
/// The connection is closed after ten seconds, or if the request is malformed or its head exceeds 8 KiB.
final class MetricsEndpoint: ChannelInboundHandler {
    typealias InboundIn = HTTPServerRequestPart

    private let state: ProxyState
    private let prometheus: PrometheusMetrics
    private var isAnswered = false
    private static let longestHead = 8192
    private static let patience = TimeAmount.seconds(10)

    init(state: ProxyState, prometheus: PrometheusMetrics) {
        self.state = state
        self.prometheus = prometheus
    }

    /// Adds the HTTP codec and this handler to a new connection.
    func install(in pipeline: ChannelPipeline.SynchronousOperations) throws {
        var limits = NIOHTTPDecoderLimitConfiguration()
        limits.maxHeaderListSize = Self.longestHead
        try pipeline.addHandler(HTTPResponseEncoder())
        // Those limits do not count spaces.
        let decoder = HTTPRequestDecoder(limitConfiguration: limits)
        try pipeline.addHandler(ByteToMessageHandler(decoder, maximumBufferSize: 2 * Self.longestHead))
        try pipeline.addHandler(self)
    }

    func channelActive(context: ChannelHandlerContext) {
        let channel = context.channel
        let deadline = context.eventLoop.scheduleTask(in: Self.patience) { channel.close(promise: nil) }
        channel.closeFuture.whenComplete { _ in deadline.cancel() }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !isAnswered, case .head(let request) = unwrapInboundIn(data) else { return }
        isAnswered = true
        let channel = context.channel
        let (proxy, prometheus) = (state, prometheus)
        state.gather(on: context.eventLoop).whenSuccess { state in
            proxy.report(state)
            let found = MetricsEndpoint.content(for: request, state, prometheus)
            let (type, body) = found ?? ("text/plain", ByteBuffer(string: "not found\n"))
            let head = HTTPResponseHead(
                version: .http1_1, status: found == nil ? .notFound : .ok,
                headers: ["Content-Type": type, "Content-Length": "\(body.readableBytes)", "Connection": "close"])
            channel.write(HTTPServerResponsePart.head(head), promise: nil)
            channel.write(HTTPServerResponsePart.body(.byteBuffer(body)), promise: nil)
            channel.writeAndFlush(HTTPServerResponsePart.end(nil)).whenComplete { _ in channel.close(promise: nil) }
        }
    }

    /// The content type and body of the response; nil if there is no such route.
    private static func content(
        for request: HTTPRequestHead, _ state: ProxySnapshot, _ prometheus: PrometheusMetrics
    ) -> (String, ByteBuffer)? {
        guard request.method == .GET else { return nil }
        let subject = String(request.uri.dropFirst().prefix { $0 != "?" })
        if subject.isEmpty || subject == "metrics" {
            return ("text/plain; version=0.0.4", ByteBuffer(string: prometheus.text))
        }
        guard let (columns, rows) = AdminConsole.table(subject, state) else { return nil }
        let objects: [[String: String?]] = rows.map { Dictionary(uniqueKeysWithValues: zip(columns, $0)) }
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
        return try? ("application/json", ByteBuffer(bytes: encoder.encode(objects)))
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }
}
