// SPDX-License-Identifier: Apache-2.0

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
