// SPDX-License-Identifier: Apache-2.0

/// A machine's IPv4 address and the first of the ports that the region uses on it.
///
/// The host receives the supervisor's commands on the first port. The next three are for the zones' storage processes,
/// and engines use the ports after those.
package struct MachineAddress: Codable, Hashable, Sendable, CustomStringConvertible {
    /// Below Linux's ephemeral port range, and below the range that a single-machine region chooses from.
    package static let standardPort = 14500
    private static let lastPort = 65_000

    package var host: String
    package var port: Int

    /// Reads `10.0.2.10` or `10.0.2.10:14500`.
    package init?(argument text: String) {
        let parts = text.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        let numbers = parts[0].split(separator: ".", omittingEmptySubsequences: false).map { UInt8($0) }
        guard parts.count <= 2, numbers.count == 4, numbers.allSatisfy({ $0 != nil }),
            let port = parts.count == 2 ? Int(parts[1]) : Self.standardPort, (1...Self.lastPort).contains(port)
        else { return nil }
        host = parts[0]
        self.port = port
    }

    package var description: String { "\(host):\(port)" }

    /// The port of a zone's storage process.
    package func storagePort(ofZone zone: String) -> Int {
        port + 1 + (RegionDefaults.zones.firstIndex(of: zone) ?? 0)
    }

    /// Engines use this port and those above it.
    package var firstEnginePort: Int { port + 1 + RegionDefaults.zones.count }
}
