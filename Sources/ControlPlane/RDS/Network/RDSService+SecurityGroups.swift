// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// The security group membership of clusters and proxies. `EC2Service` manages the groups themselves.
extension RDSService {
    /// The groups listed in a request member, or the VPC's default group if there are none.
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
                    "Invalid security group, groupId= \(id.prefix(100)): no such group exists in this region.")
            }
            guard group.vpc == vpc else {
                throw .invalidCombination(
                    "The DB instance and EC2 security group are in different VPCs. The subnets are in \(vpc) and the EC2 "
                        + "security group \(id) is in \(group.vpc).")
            }
        }
    }
}
