// SPDX-License-Identifier: Apache-2.0

package import NetworkModel

extension AddressRange {
    /// How many addresses are looked at.
    private static let searchMax = 1 << 16

    /// An address that nobody has. It is its owner's for life.
    ///
    /// The search starts where the region's directory and the owner's name say, so that two regions hardly ever choose the same one
    /// while only one of them runs.
    ///
    /// - Parameters:
    ///   - taken: addresses that are given already, whether or not somebody listens there
    ///   - isFree: whether its owner could listen at one
    func choose(
        for owner: String, region: String, except taken: Set<String>, isFree: (String) -> Bool
    ) -> String? {
        let start = Int("\(region)\n\(owner)".stableHash)
        for step in 0..<min(count, Self.searchMax) {
            let host = address(at: (start + step) % count)
            // These look like a network's own address and its broadcast.
            guard count == 1 || !host.hasSuffix(".0") && !host.hasSuffix(".255") else { continue }
            if !taken.contains(host) && isFree(host) { return host }
        }
        return nil
    }

    /// The same where addresses may be scarce: those who have different ports share one if there is no other.
    ///
    /// - Parameters:
    ///   - others: who has which already
    ///   - reserved: what nobody can have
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
