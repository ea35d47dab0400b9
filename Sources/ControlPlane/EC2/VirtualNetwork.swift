// SPDX-License-Identifier: Apache-2.0

internal import NetworkModel

/// The one VPC of a region, as EC2 has them, with a subnet in each zone. Nobody can make another one, or change it.
///
/// Its names are the same in every region. Addresses belong to no zone, so each subnet has all of them.
struct VirtualNetwork: Sendable {
    static let id = "vpc-00000000000000000"

    let account: Account
    /// Where endpoints are, in CIDR's form.
    let range: String

    /// - Parameter addresses: those of the region's network; nil: it has none, and is on loopback
    init(account: Account, addresses: AddressRange? = nil) {
        self.account = account
        range = addresses.map { "\($0)" } ?? "127.0.0.0/8"
    }

    var subnets: [SubnetGroupRecord.Subnet] {
        account.zones.map { SubnetGroupRecord.Subnet(id: "subnet-0000000000000000\($0.suffix(1))", zone: $0) }
    }
}

extension Account {
    /// What EC2 calls a zone in every account, whichever letter it has there.
    func id(ofZone name: String) -> String { "use1-az\((zones.firstIndex(of: name) ?? 0) + 1)" }
}
