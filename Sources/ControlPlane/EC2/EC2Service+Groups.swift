// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Security groups.
extension EC2Service {
    static let groupHandlers: [String: Handler] = [
        "CreateSecurityGroup": { try await $0.createGroup($1) },
        "DeleteSecurityGroup": { try await $0.deleteGroup($1) },
        "DescribeSecurityGroups": { try $0.describeGroups($1) },
    ]

    /// The group that a call specifies by identifier or name.
    func group(_ input: Input, in state: DesiredState) throws(AWSError) -> SecurityGroupRecord {
        if let id = input.nonEmpty("GroupId") { return try group(id, in: state) }
        guard let name = input.nonEmpty("GroupName") else {
            throw .missingParameter("GroupId or GroupName")
        }
        guard let found = state.defaultVPCGroup(named: name) else { throw Self.noGroup(name) }
        return found
    }

    func group(_ id: String, in state: DesiredState) throws(AWSError) -> SecurityGroupRecord {
        guard let found = state.securityGroup(id) else { throw Self.noGroup(id) }
        return found
    }

    private static let notFound = "InvalidGroup.NotFound"

    private static func noGroup(_ name: String) -> AWSError {
        AWSError(notFound, "The security group '\(name.prefix(300))' does not exist")
    }

    /// Reads and validates a name or description.
    func text(_ input: Input, _ name: String) throws(AWSError) -> String {
        let text = input.string(name) ?? ""
        guard text.wholeMatch(of: /[A-Za-z0-9 ._\-:\/()#,@\[\]+=&;{}!$*]{0,255}/) != nil else {
            throw .invalidValue(
                "Invalid \(name): use at most 255 letters, digits, spaces and the characters ._-:/()#,@[]+=&;{}!$*")
        }
        return text
    }

    private func createGroup(_ input: Input) async throws -> AWSValue {
        let (name, description) = (try text(input, "GroupName"), try text(input, "Description"))
        guard !name.isEmpty, !name.hasPrefix("sg-"), name.lowercased() != SecurityGroupRecord.defaultName else {
            throw AWSError.invalidValue(
                "A security group cannot be named '\(name)': the name is empty, is reserved or begins with sg-.")
        }
        let tags = try tags(for: .group, input)
        return try await keeper.update { state in
            let vpc = try vpc(input, in: state).id
            guard
                !state.securityGroups.values.contains(where: {
                    $0.vpc == vpc && $0.name.lowercased() == name.lowercased()
                })
            else {
                throw AWSError("InvalidGroup.Duplicate", "The security group '\(name)' already exists for VPC '\(vpc)'")
            }
            guard state.securityGroups.count < Quota.securityGroups else {
                throw AWSError(
                    "SecurityGroupLimitExceeded",
                    "The maximum number of security groups, \(Quota.securityGroups), has been reached.")
            }
            let group = SecurityGroupRecord(
                id: EC2Resource.group.newID(), vpc: vpc, name: name, description: description,
                rules: [.make(.all(isEgress: true))], tags: tags)
            state.securityGroups[group.id] = group
            return [
                "GroupId": .string(group.id), "SecurityGroupArn": .string(arn(of: group.id)),
                "Tags": AWSValue(tags: group.tags),
            ]
        }
    }

    private func deleteGroup(_ input: Input) async throws -> AWSValue {
        try await keeper.update { state in
            let group = try group(input, in: state)
            guard !group.isDefault else {
                throw AWSError(
                    "CannotDelete",
                    "the specified group: \"\(group.id)\" name: \"\(group.name)\" cannot be deleted by a user")
            }
            try checkUnused(group.id, by: state.user(ofSecurityGroup: group.id))
            state.securityGroups[group.id] = nil
            return ["Return": true, "GroupId": .string(group.id)]
        }
    }

    private func describeGroups(_ input: Input) throws -> AWSValue {
        var groups = keeper.state.allSecurityGroups
        groups = try named("GroupIds", input, among: groups, id: \.id, else: Self.notFound)
        if input.strings("GroupNames")?.isEmpty == false { groups.removeAll { $0.vpc != VPCRecord.defaultID } }
        groups = try named("GroupNames", input, among: groups, id: \.name, else: Self.notFound)
        let filters = try EC2Filters<SecurityGroupRecord>(
            input,
            [
                "group-id": { [$0.id] }, "group-name": { [$0.name] }, "description": { [$0.description] },
                "vpc-id": { [$0.vpc] }, "owner-id": { _ in [account.id] },
            ], tags: \.tags)
        return try page(groups.filter(filters.admits), as: "SecurityGroups", input, id: \.id, describe)
    }

    private func describe(_ group: SecurityGroupRecord) -> AWSValue {
        [
            "GroupId": .string(group.id), "GroupName": .string(group.name), "Description": .string(group.description),
            "VpcId": .string(group.vpc), "OwnerId": .string(account.id),
            "SecurityGroupArn": .string(arn(of: group.id)), "Tags": AWSValue(tags: group.tags),
            "IpPermissions": permissions(group.rules.filter { !$0.traffic.isEgress }),
            "IpPermissionsEgress": permissions(group.rules.filter(\.traffic.isEgress)),
        ]
    }
}
