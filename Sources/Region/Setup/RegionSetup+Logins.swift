// SPDX-License-Identifier: Apache-2.0

internal import Crypto
internal import Engines
internal import Foundation
internal import Keyring

/// IAM token logins. The keys that sign the tokens are sealed like passwords.
extension RegionSetup {
    func setLogins(_ logins: TokenLogins?, of cluster: String) throws {
        let wrapped = try logins.map { logins in
            try keyring.wrap(
                SymmetricKey(data: JSONEncoder().encode(logins)), context: WrapContext.logins(of: cluster))
        }
        try metadata.set(logins: wrapped, of: cluster)
    }

    /// The login settings for one instance, with the addresses at which clients reach it.
    func logins(at instance: InstanceRecord, in cluster: ClusterRecord) throws -> TokenLogins? {
        guard let wrapped = cluster.logins else { return nil }
        let document = try keyring.unwrap(wrapped, context: WrapContext.logins(of: cluster.id))
        var logins = try document.withUnsafeBytes { try JSONDecoder().decode(TokenLogins.self, from: Data($0)) }
        let shared = try endpointHosts(of: cluster.id).map { "\($0):\(cluster.port)" }
        logins.hosts = Set(shared + ["\(instance.host):\(instance.port ?? cluster.port)"]).sorted()
        return logins
    }

    /// Where the endpoints of a cluster listen, here and on the network.
    func endpointHosts(of cluster: String) throws -> [String] {
        let networkHosts = try metadata.networkHosts()
        let endpoints = try metadata.endpoints().filter { $0.cluster == cluster }.flatMap { endpoint in
            [endpoint.host] + (networkHosts[endpoint.id].map { [$0] } ?? [])
        }
        return endpoints + (try machineEndpoints()[cluster] ?? []).map(\.host)
    }
}
