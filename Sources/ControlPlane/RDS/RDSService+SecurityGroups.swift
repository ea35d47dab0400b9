// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Which security groups clusters and proxies are in. `EC2Service` has what can be done with these.
extension RDSService {
    /// Those that a member of a request names; the VPC's default one if it names none.
    func securityGroups(
        _ input: Input, _ name: String, of vpc: String, in state: DesiredState
    ) throws(AWSError) -> [String] {
        let ids = input.strings(name) ?? []
        try checkSecurityGroups(ids, of: vpc, in: state)
        return ids.isEmpty ? [SecurityGroupRecord.defaultID(of: vpc)] : ids
    }

    func checkSecurityGroups(_ ids: [String], of vpc: String, in state: DesiredState) throws(AWSError) {
        for id in ids {
            guard let group = state.securityGroup(id) else {
                throw .invalidValue(
                    "Invalid security group, groupId= \(id.prefix(100)): this region has none of that identifier.")
            }
            guard group.vpc == vpc else {
                throw .invalidCombination(
                    "The DB instance and EC2 security group are in different VPCs. The subnets are in \(vpc) and the EC2 "
                        + "security group \(id) is in \(group.vpc).")
            }
        }
    }
}
