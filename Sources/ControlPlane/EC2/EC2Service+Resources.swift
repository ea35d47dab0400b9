// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// The resources that EC2 calls are authorized against.
extension EC2Service {
    private static let creations: [String: EC2Resource] = [
        "CreateSecurityGroup": .group, "CreateVpc": .vpc, "CreateSubnet": .subnet, "CreateVpcEndpoint": .endpoint,
    ]
    private static let listsOfIDs = [
        "Resources", "SecurityGroupRuleIds", "VpcEndpointIds", "SubnetIds", "AddSubnetIds", "RemoveSubnetIds",
        "SecurityGroupIds", "AddSecurityGroupIds", "RemoveSecurityGroupIds",
    ]

    /// The resources that a call creates, modifies or adds to. As on AWS, list calls have no specific resource.
    func resources(of operation: String, _ input: Input) async throws -> [CallResource] {
        guard !operation.hasPrefix("Describe") else { return [] }
        let state = keeper.state
        let made = Self.creations[operation]
        var ids = Self.listsOfIDs.flatMap { input.strings($0) ?? [] }
        ids += ["VpcId", "SubnetId", "VpcEndpointId", "GroupId"].compactMap(input.string)
        for member in ["SecurityGroupRules", "SecurityGroupRuleDescriptions"] {
            ids += (input.structures(member) ?? []).compactMap { $0.string("SecurityGroupRuleId") }
        }
        if made == nil, let named = input.string("GroupName").flatMap(state.defaultVPCGroup(named:)) {
            ids.append(named.id)
        }
        if made == .group, !input.has("VpcId") { ids.append(VPCRecord.defaultID) }
        let tags = state.ec2Tags
        let isRuleTagged = operation.hasPrefix("Authorize") && input.has("TagSpecifications")
        var named = ids.map { CallResource(arn: arn(of: $0), tags: tags[$0] ?? []) }
        guard let new = isRuleTagged ? .rule : made else { return named }
        for index in named.indices { named[index].takesTags = false }
        return [CallResource(arn: account.ec2ARN("\(new.rawValue)/*"))] + named
    }
}
