// SPDX-License-Identifier: Apache-2.0

internal import NetworkModel

/// The parts of 127.0.0.0/8 that addresses of a region are of. Every one of them is this machine, so each cluster can have its
/// engine's usual port.
enum LoopbackNetwork: Int {
    case clusters = 66
    case instances = 67
    case endpoints = 68

    /// An address that nobody has and nobody listens on. It is its owner's for life.
    ///
    /// - Parameter taken: addresses that are given already, whether or not somebody listens there
    func choose(for owner: String, region: String, port: Int, except taken: Set<String>) throws -> String {
        let host = AddressRange("127.\(rawValue).0.0/16")?.choose(for: owner, region: region, except: taken) {
            Ports.isFree(port, host: $0)
        }
        guard let host else {
            throw RegionError("port \(port) is in use on every loopback address", remedy: "choose another port")
        }
        return host
    }
}
