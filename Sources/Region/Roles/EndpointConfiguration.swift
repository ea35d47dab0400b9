// SPDX-License-Identifier: Apache-2.0

internal import Endpoints
internal import Foundation

/// The settings of the endpoint process, written by the supervisor. It receives its listen addresses at run time.
package struct EndpointConfiguration: Codable, Sendable {
    package static let role = "endpoint"

    /// Event loops.
    package var threads: Int
    /// The admin socket of the supervisor, or of the host that relays the supervisor's topology.
    package var regionSocket: String
    package var lock: String
    package var logLevel: String

    /// More event loops would not forward any faster, because the engines need the CPUs.
    private static let threadsMax = 4

    init(in directory: DataDirectory, logLevel: String) {
        threads = max(1, min(ProcessInfo.processInfo.activeProcessorCount / 2, Self.threadsMax))
        regionSocket = directory.regionSocket
        lock = directory.lock(of: Self.role)
        self.logLevel = logLevel
    }

    package static func load(_ path: String) throws -> EndpointConfiguration { try ConfigurationFile.load(path) }
}

extension RegionSetup {
    /// Writes the settings of the endpoint process, and gives every cluster its standard endpoints.
    func prepareEndpoints() throws {
        for cluster in try metadata.clusters() { try ensureStandardEndpoints(of: cluster) }
        try assignNetworkHosts()
        try ConfigurationFile.save(
            EndpointConfiguration(in: directory, logLevel: options.logLevel ?? "info"),
            to: directory.configuration(EndpointConfiguration.role))
    }

    func ensureStandardEndpoints(of cluster: ClusterRecord) throws {
        let known = Set(try metadata.endpoints().map(\.id))
        for kind in EndpointRecord.standard where !known.contains(EndpointRecord.id(kind, of: cluster.id)) {
            try metadata.save(
                EndpointRecord(
                    id: EndpointRecord.id(kind, of: cluster.id), cluster: cluster.id, kind: kind,
                    host: kind == .writer
                        ? cluster.host
                        : try chooseEndpointHost(EndpointRecord.id(kind, of: cluster.id), port: cluster.port)))
        }
    }

    func chooseEndpointHost(_ id: String, port: Int) throws -> String {
        let taken = Set(try metadata.endpoints().map(\.host))
        return try LoopbackNetwork.endpoints.choose(for: id, region: directory.path, port: port, except: taken)
    }
}
