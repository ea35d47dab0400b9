// SPDX-License-Identifier: Apache-2.0

package struct SubnetGroupRecord: StateRecord {
    package static let kind = "subnetGroup"

    package struct Subnet: Codable, Equatable, Sendable {
        package var id: String
        package var zone: String

        package init(id: String, zone: String) {
            self.id = id
            self.zone = zone
        }
    }

    package var id: String
    package var description: String
    package var subnets: [Subnet]
    /// Set once one of its subnets has been deleted, because none may remain to tell the VPC by.
    package var vpc: String?
    package var tags: [Tag]

    package init(id: String, description: String, subnets: [Subnet], tags: [Tag]) {
        self.id = id
        self.description = description
        self.subnets = subnets
        self.tags = tags
    }

    func covers(_ zone: String) -> Bool { subnets.contains { $0.zone == zone } }

    func without(_ subnet: String) -> Self {
        var group = self
        group.subnets.removeAll { $0.id == subnet }
        return group
    }
}
