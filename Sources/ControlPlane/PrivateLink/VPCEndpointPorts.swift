// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Synchronization

/// Where VPC endpoints are reached, and whether they listen there now.
package final class VPCEndpointPorts: Sendable {
    /// Above those that a region chooses for its processes, below those of Linux's outgoing connections.
    private static let range = 30_000...32_000

    /// The API's addresses: the one for other machines first, if there is one, and that on loopback last.
    let hosts: [String]
    /// By endpoint and host: nil where it listens, else why it does not. Nothing until it has been tried.
    private let failures = Mutex<[String: [String: String?]]>([:])

    package init(network: String? = nil, loopback: String = "127.0.0.1") {
        hosts = (network.map { [$0] } ?? []) + [loopback]
    }

    /// Nil: none is left.
    func freePort(except taken: Set<Int>) -> Int? { LocalSocket.freePort(in: Self.range, at: hosts, except: taken) }

    /// - Parameter failure: why it does not listen; nil: it does
    func note(_ id: String, at host: String, failure: String?) {
        failures.withLock { _ = $0[id, default: [:]].updateValue(failure, forKey: host) }
    }

    func forget(_ id: String) { failures.withLock { $0[id] = nil } }

    /// It is open once every address has been tried, if it listens at one of them.
    func state(of id: String) -> (isOpen: Bool, failure: String?) {
        let tried = failures.withLock { $0[id] ?? [:] }
        return (tried.count == hosts.count && tried.values.contains(nil), tried.values.compactMap { $0 }.min())
    }
}
