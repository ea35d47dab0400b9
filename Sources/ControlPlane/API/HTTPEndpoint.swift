// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation
internal import HTTPTypes
internal import Hummingbird
internal import HummingbirdTLS
internal import Logging
internal import NIOCore
internal import NIOSSL
internal import ServiceLifecycle

/// What is known of a request besides its message.
private struct CallContext: RequestContext {
    var coreContext: CoreRequestContextStorage
    /// The client's IP address.
    let source: String

    init(source: ApplicationRequestContextSource) {
        coreContext = CoreRequestContextStorage(source: source)
        self.source = source.channel.remoteAddress?.ipAddress ?? "unknown"
    }
}

/// The HTTP side of the API: turns requests into messages and back, and decides nothing.
struct HTTPEndpoint: Sendable {
    let endpoint: APIEndpoint
    let plane: any DataPlane
    let host: String
    let port: Int
    /// Nil: in the clear, for this machine alone.
    var tls: TLSConfiguration?
    /// Hears what other regions say.
    var regions: RegionLink?
    let logger: Logger

    /// Serves until the task is cancelled.
    func run(onListening: @escaping @Sendable () -> Void) async throws {
        let (endpoint, plane, isSecure, regions) = (endpoint, plane, tls != nil, regions)
        let responder = CallbackResponder<CallContext> { request, context in
            // Monitoring signs nothing, so it has to be on this machine. No operation of AWS's has this path.
            if !isSecure, request.method == .get, request.head.path == "/metrics" {
                return await Self.metrics(of: plane, endpoint.audit)
            }
            // Nor has any this one.
            if let regions, request.method == .post, request.head.path == RegionMessage.path {
                return try await Self.tell(regions, request, from: context.source)
            }
            return try await Self.respond(to: request, from: context.source, isSecure: isSecure, endpoint)
        }
        let configuration = ApplicationConfiguration(address: .hostname(host, port: port), serverName: "borealis")
        let onServerRunning: @Sendable (any Channel) async -> Void = { _ in onListening() }
        guard let tls else {
            return try await Application(
                responder: responder, configuration: configuration, onServerRunning: onServerRunning, logger: logger
            ).run()
        }
        try await Application(
            responder: responder, server: .tls(tlsConfiguration: tls), configuration: configuration,
            onServerRunning: onServerRunning, logger: logger
        ).run()
    }

    private static func metrics(of plane: any DataPlane, _ audit: AuditTrail) async -> Response {
        do {
            let text = try await plane.metrics() + audit.metrics
            return Response(
                status: .ok, headers: [.contentType: "text/plain; version=0.0.4"],
                body: ResponseBody(byteBuffer: ByteBuffer(string: text)))
        } catch {
            return Response(
                status: .serviceUnavailable, headers: [.contentType: "text/plain"],
                body: ResponseBody(byteBuffer: ByteBuffer(string: "\(error)\n")))
        }
    }

    private static func tell(_ regions: RegionLink, _ request: Request, from source: String) async throws -> Response {
        let body = try await request.body.collect(upTo: APIEndpoint.bodyBytesMax)
        let answer = try await regions.answer(
            Data(body.readableBytesView), request.headers[.authorization] ?? "", from: source)
        guard let answer else { return Response(status: .forbidden) }
        return Response(
            status: .ok, headers: [.contentType: "application/json"],
            body: ResponseBody(byteBuffer: ByteBuffer(bytes: answer)))
    }

    private static func respond(
        to request: Request, from source: String, isSecure: Bool, _ endpoint: APIEndpoint
    ) async throws -> Response {
        let target = request.head.path ?? "/"
        let parts = target.split(separator: "?", maxSplits: 1, omittingEmptySubsequences: false)
        var headers = request.headers.map { (name: $0.name.canonicalName, value: $0.value) }
        if let authority = request.head.authority { headers.append(("host", authority)) }
        var message = HTTPRequestMessage(
            method: request.method.rawValue, path: String(parts[0]), query: parts.count > 1 ? String(parts[1]) : "",
            headers: headers, body: [])
        message.isSecure = isSecure
        let answer: HTTPResponseMessage
        do {
            message.body = Array(try await request.body.collect(upTo: APIEndpoint.bodyBytesMax).readableBytesView)
            answer = await endpoint.answer(message, from: source)
        } catch {
            answer = endpoint.refuse(message, .requestTooLarge, from: source)
        }
        var fields = HTTPFields()
        fields[.contentType] = answer.contentType
        for (name, value) in answer.headers {
            if let name = HTTPField.Name(name) { fields[name] = value }
        }
        return Response(
            status: HTTPResponse.Status(code: answer.status), headers: fields,
            body: ResponseBody(byteBuffer: ByteBuffer(bytes: answer.body)))
    }
}
