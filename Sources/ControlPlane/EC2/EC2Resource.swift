// SPDX-License-Identifier: Apache-2.0

/// The supported EC2 resource types, named as in ARNs and `TagSpecifications`.
enum EC2Resource: String, CaseIterable {
    case group = "security-group"
    case rule = "security-group-rule"
    case vpc, subnet
    case endpoint = "vpc-endpoint"

    /// Infers the type from an identifier's prefix, defaulting to a security group.
    init(id: String) { self = Self.allCases.first { id.hasPrefix($0.prefix) } ?? .group }

    private var prefix: String {
        switch self {
        case .group: "sg-"
        case .rule: "sgr-"
        case .vpc: "vpc-"
        case .subnet: "subnet-"
        case .endpoint: "vpce-"
        }
    }

    func newID() -> String { prefix + RandomText.hexadecimal(17) }
}

extension DesiredState {
    /// The tags of each taggable resource, by identifier. Only the default VPC and its subnets are not taggable.
    var ec2Tags: [String: [Tag]] {
        var tags = vpcEndpoints.mapValues(\.tags)
        for group in allSecurityGroups {
            tags[group.id] = group.tags
            for rule in group.rules { tags[rule.id] = rule.tags }
        }
        for vpc in vpcs.values {
            tags[vpc.id] = vpc.tags
            for subnet in vpc.subnets { tags[subnet.id] = subnet.tags }
        }
        return tags
    }

    mutating func setEC2Tags(_ tags: [Tag], of id: String) {
        switch EC2Resource(id: id) {
        case .group:
            securityGroups[id] = securityGroup(id)
            securityGroups[id]?.tags = tags
        case .rule:
            for var group in allSecurityGroups {
                guard let index = group.rules.firstIndex(where: { $0.id == id }) else { continue }
                group.rules[index].tags = tags
                securityGroups[group.id] = group
            }
        case .vpc: vpcs[id]?.tags = tags
        case .subnet:
            for vpc in vpcs.values {
                guard let index = vpc.subnets.firstIndex(where: { $0.id == id }) else { continue }
                vpcs[vpc.id]?.subnets[index].tags = tags
            }
        case .endpoint: vpcEndpoints[id]?.tags = tags
        }
    }
}
