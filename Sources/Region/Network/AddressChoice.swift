// SPDX-License-Identifier: Apache-2.0

package import NetworkModel

extension AddressRange {
    /// The maximum number of addresses to try.
    private static let searchMax = 1 << 16

    /// Chooses an unused address, which its owner keeps permanently.
    ///
    /// The search starts at a hash of the region's directory and the owner's name, so two regions rarely choose the
    /// same address even if only one of them is running.
    ///
    /// - Parameters:
    ///   - taken: addresses that are already assigned, with or without a listener
    ///   - isFree: whether the owner could listen at an address
    func choose(
        for owner: String, region: String, except taken: Set<String>, isFree: (String) -> Bool
    ) -> String? {
        let start = Int("\(region)\n\(owner)".stableHash)
        for step in 0..<min(count, Self.searchMax) {
            let host = address(at: (start + step) % count)
            // These look like network and broadcast addresses.
            guard count == 1 || !host.hasSuffix(".0") && !host.hasSuffix(".255") else { continue }
            if !taken.contains(host) && isFree(host) { return host }
        }
        return nil
    }

    /// Chooses from a range that may be small. If no address is unused, owners with different ports share one.
    ///
    /// - Parameters:
    ///   - others: the existing assignments
    ///   - reserved: addresses that must not be assigned
    package func choose(
        for owner: String, region: String, port: Int, besides others: [NetworkAddressRecord],
        except reserved: Set<String>, isFree: (String) -> Bool
    ) -> String? {
        let rivals = others.filter { $0.port == port }
        for taken in [others, rivals] {
            let hosts = reserved.union(taken.compactMap(\.host))
            if let host = choose(for: owner, region: region, except: hosts, isFree: isFree) { return host }
        }
        return nil
    }
}
