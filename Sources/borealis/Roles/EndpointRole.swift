// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import ControlPlane
internal import Endpoints
internal import Glibc
internal import Logging
internal import Region

/// The endpoint process, started by the supervisor. It routes client connections to the instances.
struct EndpointRole: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "endpoint", abstract: "Run the region's endpoints from a configuration file.", shouldDisplay: false
    )

    @Option(help: ArgumentHelp("The process's configuration.", valueName: "file")) var config: String

    func run() throws {
        let signals = SignalWaiter()
        Terminal.bootstrapLogging()
        let configuration = try EndpointConfiguration.load(config)
        guard case .held(let lock) = try FileLock.acquire(configuration.lock, waitMilliseconds: 10_000) else {
            throw RegionError("another process is serving the endpoints", remedy: "stop it first")
        }
        var logger = Logger(label: "endpoint")
        logger.logLevel = Logger.Level(rawValue: configuration.logLevel) ?? .info
        let service = EndpointService(threads: configuration.threads, logger: logger)
        let client = AdminClient(path: configuration.regionSocket)
        Task { try await service.run { try await Self.ask(client, $0) } }
        _ = signals.wait()
        service.stopListening()
        // Clients notice when the process exits, so they need no cleanup here.
        withExtendedLifetime(lock) {}
    }

    private static func ask(_ client: AdminClient, _ report: EndpointReport) async throws -> EndpointTopology {
        try await Blocking.run {
            var request = AdminRequest(.endpoints)
            request.endpoints = report
            return try client.send(request, timeoutSeconds: 10).required(\.topology, "endpoints")
        }
    }
}
