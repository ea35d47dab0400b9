// SPDX-License-Identifier: Apache-2.0

internal import NetworkModel

/// The subnets of 127.0.0.0/8 from which a region assigns addresses. All of these are local, so each cluster can use
/// its engine's standard port.
enum LoopbackNetwork: Int {
    case clusters = 66
    case instances = 67
    case endpoints = 68

    /// Chooses an unassigned address without a listener, which its owner keeps permanently.
    ///
    /// - Parameter taken: addresses that are already assigned, with or without a listener
    func choose(for owner: String, region: String, port: Int, except taken: Set<String>) throws -> String {
        // A listener on all addresses would cost 65,000 attempts.
        var attemptsLeft = 256
        let host = AddressRange("127.\(rawValue).0.0/16")?.choose(for: owner, region: region, except: taken) {
            attemptsLeft -= 1
            return attemptsLeft >= 0 && Ports.isFree(port, host: $0)
        }
        guard let host else {
            throw RegionError("port \(port) is in use on every loopback address", remedy: "choose another port")
        }
        return host
    }
}
