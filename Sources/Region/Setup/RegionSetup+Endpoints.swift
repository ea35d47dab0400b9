// SPDX-License-Identifier: Apache-2.0

internal import Endpoints

/// The endpoint process, and the addresses that it listens on.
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
        for kind in EndpointRecord.standard {
            let id = EndpointRecord.id(kind, of: cluster.id)
            guard !known.contains(id) else { continue }
            let host = kind == .writer ? cluster.host : try chooseEndpointHost(id, port: cluster.port)
            try metadata.save(EndpointRecord(id: id, cluster: cluster.id, kind: kind, host: host))
        }
    }

    func chooseEndpointHost(_ id: String, port: Int) throws -> String {
        let taken = Set(try metadata.endpoints().map(\.host))
        return try LoopbackNetwork.endpoints.choose(for: id, region: directory.path, port: port, except: taken)
    }
}
