// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Synchronization

/// Tracks the addresses of VPC endpoints and whether they are listening.
package final class VPCEndpointPorts: Sendable {
    /// Above the ports that a region picks for its processes, and below Linux's ephemeral ports.
    private static let range = 30_000...32_000

    /// The API's addresses: the network address, if any, followed by the loopback address.
    let hosts: [String]
    /// The listen error by endpoint and host, or nil if listening. There is no entry before the first attempt.
    private let failures = Mutex<[String: [String: String?]]>([:])

    package init(network: String? = nil, loopback: String = "127.0.0.1") {
        hosts = (network.map { [$0] } ?? []) + [loopback]
    }

    /// Nil if no port is free.
    func freePort(except taken: Set<Int>) -> Int? { LocalSocket.freePort(in: Self.range, at: hosts, except: taken) }

    /// - Parameter failure: why the endpoint is not listening; nil if it is
    func note(_ id: String, at host: String, failure: String?) {
        failures.withLock { _ = $0[id, default: [:]].updateValue(failure, forKey: host) }
    }

    func forget(_ id: String) { failures.withLock { $0[id] = nil } }

    /// An endpoint is open once every address has been tried and it is listening on at least one.
    func state(of id: String) -> (isOpen: Bool, failure: String?) {
        let tried = failures.withLock { $0[id] ?? [:] }
        return (tried.count == hosts.count && tried.values.contains(nil), tried.values.compactMap { $0 }.min())
    }
}
