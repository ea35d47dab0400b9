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
    package var tags: [Tag]

    package init(id: String, description: String, subnets: [Subnet], tags: [Tag]) {
        self.id = id
        self.description = description
        self.subnets = subnets
        self.tags = tags
    }
}
