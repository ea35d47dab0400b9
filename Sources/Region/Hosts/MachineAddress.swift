// SPDX-License-Identifier: Apache-2.0

/// Where a machine of a region is reached: its IPv4 address, and the first of the ports that the region has there.
///
/// That one is the host's own, on which it takes the supervisor's orders. The next three are for the storage processes of the
/// zones, and engines have those that follow.
package struct MachineAddress: Codable, Hashable, Sendable, CustomStringConvertible {
    /// Below Linux's range for outgoing connections, and below the one that a region on one machine chooses from.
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

    /// Of a zone's storage process.
    package func storagePort(ofZone zone: String) -> Int {
        port + 1 + (RegionDefaults.zones.firstIndex(of: zone) ?? 0)
    }

    /// Engines have this one and those that follow.
    package var firstEnginePort: Int { port + 1 + RegionDefaults.zones.count }
}
