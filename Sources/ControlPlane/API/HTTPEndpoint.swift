// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Accepting
internal import ClientText
internal import Engines
internal import Foundation
internal import HTTPTypes
internal import Hummingbird
internal import HummingbirdCore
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
    /// Which clients the listener serves, and what it serves besides AWS calls.
    enum Role: Sendable {
        /// Serves this machine, and also metrics, which monitoring tools request unsigned.
        case local(any DataPlane)
        /// Serves other machines, and also messages from other regions.
        case network(RegionLink)
        /// Serves the VPC endpoint with this id: only AWS calls, from clients that its security groups admit.
        case vpcEndpoint(String, StateKeeper)
    }

    /// For each listener. Further clients wait in the kernel's queue.
    private static let connectionsMax = 2048

    let endpoint: APIEndpoint
    var role: Role
    let host: String
    var port: Int
    /// Provides the TLS certificate; nil for plain HTTP, on this machine only.
    var place: NetworkPlace?
    let logger: Logger

    /// Serves until the task is cancelled.
    func run(onListening: @escaping @Sendable () -> Void) async throws {
        let plain = HTTPServerBuilder.http1(
            configuration: .init(additionalChannelHandlers: filters(), idleTimeout: .minutes(2)))
        let budget = BodyBudget()
        try await Application(
            responder: CallbackResponder<CallContext> { try await respond(to: $0, from: $1.source, budget) },
            server: try place.map { try .tls(plain, tlsConfiguration: $0.tls()) } ?? plain,
            configuration: ApplicationConfiguration(
                address: .hostname(host, port: port), serverName: "borealis",
                availableConnectionsDelegate: MaximumAvailableConnections(Self.connectionsMax)),
            onServerRunning: { listener in
                try? await AcceptPause.install(in: listener).get()
                onListening()
            }, logger: logger
        ).run()
    }

    /// Like `run`, but retries while the address is unavailable, which an administrator may have to fix.
    ///
    /// - Parameter report: called with nil when listening starts, and with the reason when it fails
    func keepRunning(report: @escaping @Sendable (String?) -> Void = { _ in }) async {
        let address = "\(host):\(port)"
        var last = ""
        while !Task.isCancelled {
            do {
                guard LocalSocket.isFree(host: host, port: port) else {
                    throw ControlError(
                        "cannot listen on \(address)", remedy: "free the port, or see `borealis status`")
                }
                try await run {
                    logger.info("the API is listening", metadata: ["place": "\(address)"])
                    report(nil)
                }
            } catch {
                guard !Task.isCancelled else { return }
                if last != "\(error)" { logger.warning("cannot serve the API", metadata: ["error": "\(error)"]) }
                last = "\(error)"
                report(last)
            }
            try? await Task.sleep(for: .seconds(1))
        }
    }

    private func filters() -> [any RemovableChannelHandler] {
        guard case .vpcEndpoint(let id, let keeper) = role else { return [UnparsedLimit()] }
        let filter = ClientFilter { client in
            let state = keeper.state
            return state.vpcEndpoints[id]?.admits(client, in: state) ?? false
        }
        return [UnparsedLimit(), filter]
    }

    private func respond(to request: Request, from source: String, _ budget: BodyBudget) async throws -> Response {
        let texts = request.headers.map(\.value) + [request.head.path, request.head.authority].compactMap(\.self)
        guard !texts.contains(where: \.hasExcessiveMarks) else {
            let text = "a header or the URL has more than \(String.marksMax) combining marks in a row\n"
            return Response(status: .badRequest, text: text)
        }
        var origin = CallOrigin(address: source)
        // No AWS operation uses these paths.
        switch role {
        case .local(let plane) where request.method == .get && request.head.path == "/metrics":
            return await Self.metrics(of: plane, endpoint.audit)
        case .network(let regions) where request.method == .post && request.head.path == RegionMessage.path:
            return try await Self.tell(regions, request, budget.collect(request.body), from: source)
        case .network(let regions) where request.method == .get && request.head.path == RegionMessage.volumePath:
            return await volume(of: regions, request)
        case .vpcEndpoint(let id, let keeper):
            // A connection may outlast its endpoint for a moment.
            guard let record = keeper.state.vpcEndpoints[id] else { return Response(status: .gone) }
            origin.endpoint = record
        case .local, .network: break
        }
        return await call(request, from: origin, budget)
    }

    private static func metrics(of plane: any DataPlane, _ audit: AuditTrail) async -> Response {
        do {
            let text = try await plane.metrics() + audit.metrics
            return Response(status: .ok, text: text, type: "text/plain; version=0.0.4")
        } catch {
            return Response(status: .serviceUnavailable, text: "\(error)\n")
        }
    }

    private static func tell(_ regions: RegionLink, _ request: Request, _ body: [UInt8], from source: String)
        async throws -> Response
    {
        let answer = try await regions.answer(Data(body), request.headers[.authorization] ?? "", from: source)
        guard let answer else { return Response(status: .forbidden) }
        return Response(
            status: .ok, headers: [.contentType: "application/json"],
            body: ResponseBody(byteBuffer: ByteBuffer(bytes: answer)))
    }

    /// A failure in mid-stream closes the connection before the end of the body, so the client can detect it.
    private func volume(of regions: RegionLink, _ request: Request) async -> Response {
        do {
            guard let pieces = try await regions.volume(request.headers[.authorization] ?? "") else {
                return Response(status: .forbidden)
            }
            return Response(
                status: .ok, headers: [.contentType: "application/x-tar"],
                body: ResponseBody(asyncSequence: pieces.map { ByteBuffer(bytes: $0) }))
        } catch {
            logger.warning("cannot copy a cluster to another region", metadata: ["error": "\(error)"])
            return Response(status: .serviceUnavailable)
        }
    }

    private func call(_ request: Request, from origin: CallOrigin, _ budget: BodyBudget) async -> Response {
        let target = request.head.path ?? "/"
        let parts = target.split(separator: "?", maxSplits: 1, omittingEmptySubsequences: false)
        var headers = request.headers.map { (name: $0.name.canonicalName, value: $0.value) }
        if let authority = request.head.authority { headers.append(("host", authority)) }
        var message = HTTPRequestMessage(
            method: request.method.rawValue, path: String(parts[0]), query: parts.count > 1 ? String(parts[1]) : "",
            headers: headers, body: [])
        message.isSecure = place != nil
        let answer: HTTPResponseMessage
        do {
            message.body = try await budget.collect(request.body)
            answer = await endpoint.answer(message, from: origin)
        } catch {
            answer = endpoint.refuse(
                message, error as? AWSError ?? AWSError("IncompleteBody", "The request body is incomplete."),
                from: origin)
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

extension Response {
    fileprivate init(status: HTTPResponse.Status, text: String, type: String = "text/plain") {
        self.init(
            status: status, headers: [.contentType: type], body: ResponseBody(byteBuffer: ByteBuffer(string: text)))
    }
}
