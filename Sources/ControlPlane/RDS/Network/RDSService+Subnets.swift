// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation

/// Subnet groups. Unknown subnet ids are assumed to be in the default VPC and are assigned to zones round-robin.
extension RDSService {
    static let subnetHandlers: [String: Handler] = [
        "CreateDBSubnetGroup": { try await $0.createSubnetGroup($1) },
        "ModifyDBSubnetGroup": { try await $0.modifySubnetGroup($1) },
        "DeleteDBSubnetGroup": { try await $0.deleteSubnetGroup($1) },
        "DescribeDBSubnetGroups": { try $0.describeSubnetGroups($1) },
    ]

    func subnetIDs(_ input: Input, _ name: String) throws(AWSError) -> [String] {
        let ids = input.strings(name) ?? []
        for id in ids where id.wholeMatch(of: /subnet-[0-9a-z]+/) == nil {
            throw fault("InvalidSubnet", "The subnet ID '\(id)' is not valid.")
        }
        return ids
    }

    /// The subnets' VPC. Throws unless they are all in the same one.
    func vpc(ofSubnets ids: [String], in state: DesiredState) throws(AWSError) -> String {
        guard Set(ids.map { state.vpc(withSubnet: $0)?.id }).count <= 1 else {
            throw fault("InvalidSubnet", "The subnets \(ids.joined(separator: ", ")) are not all in the same VPC.")
        }
        return state.vpcID(ofSubnets: ids)
    }

    private func subnets(_ input: Input, in state: DesiredState) throws -> [SubnetGroupRecord.Subnet] {
        let ids = try subnetIDs(input, "SubnetIds")
        guard Set(ids).count == ids.count else { throw fault("InvalidSubnet", "A subnet is listed more than once.") }
        guard ids.count <= Quota.subnetsPerGroup else {
            throw fault(
                "DBSubnetQuotaExceededFault", "A DB subnet group can have at most \(Quota.subnetsPerGroup) subnets.")
        }
        let known = (state.vpcs[try vpc(ofSubnets: ids, in: state)] ?? .standard(account)).subnets
        let subnets = ids.enumerated().map { index, id in
            SubnetGroupRecord.Subnet(
                id: id, zone: known.first { $0.id == id }?.zone ?? account.zones[index % account.zones.count])
        }
        guard Set(subnets.map(\.zone)).count >= 2 else {
            throw fault(
                "DBSubnetGroupDoesNotCoverEnoughAZs",
                "The DB subnet group doesn't meet Availability Zone (AZ) coverage requirement. Add subnets to cover at least 2 AZs."
            )
        }
        return subnets
    }

    /// Letters, digits, periods, underscores, spaces and hyphens, in lower case.
    private static func groupName(_ input: Input) throws(AWSError) -> String {
        let name = try input.required("DBSubnetGroupName").lowercased()
        guard name.utf8.count <= 255, name.wholeMatch(of: /[a-z0-9._ -]+/) != nil else {
            throw .invalidValue(
                "The parameter DBSubnetGroupName is not a valid name: use at most 255 letters, digits, periods, "
                    + "underscores, spaces and hyphens.")
        }
        return name
    }

    private func createSubnetGroup(_ input: Input) async throws -> AWSValue {
        try await update { state in
            let group = SubnetGroupRecord(
                id: try Self.groupName(input), description: try input.required("DBSubnetGroupDescription"),
                subnets: try subnets(input, in: state), tags: try input.tags())
            guard state.subnetGroup(group.id, account) == nil else {
                throw fault("DBSubnetGroupAlreadyExistsFault", "The DB subnet group '\(group.id)' already exists.")
            }
            guard state.subnetGroups.count < Quota.subnetGroups else {
                throw fault(
                    "DBSubnetGroupQuotaExceededFault", "The quota of \(Quota.subnetGroups) DB subnet groups is reached."
                )
            }
            state.subnetGroups[group.id] = group
            return ["DBSubnetGroup": describe(group)]
        }
    }

    private func modifySubnetGroup(_ input: Input) async throws -> AWSValue {
        let name = try input.required("DBSubnetGroupName")
        return try await update { state in
            var group = try subnetGroup(name, in: state)
            let vpc = state.vpcID(of: group)
            group.subnets = try subnets(input, in: state)
            guard state.vpcID(ofSubnets: group.subnets.map(\.id)) == vpc else {
                throw AWSError.invalidValue("The new subnets are not in the VPC of the subnet group, \(vpc).")
            }
            if let left = state.instances(outside: group).first {
                throw fault(
                    "SubnetAlreadyInUse",
                    "The subnet in \(left.zone) cannot be removed: the DB instance \(left.id) is in that zone.")
            }
            if let text = input.string("DBSubnetGroupDescription") { group.description = text }
            state.subnetGroups[group.id] = group
            return ["DBSubnetGroup": describe(group)]
        }
    }

    private func deleteSubnetGroup(_ input: Input) async throws -> AWSValue {
        let name = try input.required("DBSubnetGroupName")
        return try await update { state in
            let group = try subnetGroup(name, in: state)
            let user = state.clusters.values.first { $0.subnetGroup == group.id }
            guard user == nil, group.id != ClusterRecord.defaultSubnetGroup else {
                let reason = user.map { "at least one database cluster, \($0.id), is using it" } ?? "it is the default"
                throw fault(
                    "InvalidDBSubnetGroupStateFault",
                    "Cannot delete the subnet group '\(group.id)' because \(reason).")
            }
            state.subnetGroups[group.id] = nil
            return [:]
        }
    }

    private func describeSubnetGroups(_ input: Input) throws -> AWSValue {
        let state = state
        let fallback = state.subnetGroup(ClusterRecord.defaultSubnetGroup, account)
        var groups = Array(state.subnetGroups.values)
        if let fallback, state.subnetGroups[fallback.id] == nil { groups.append(fallback) }
        if let name = input.nonEmpty("DBSubnetGroupName") { groups = [try subnetGroup(name, in: state)] }
        try input.refuseFilters()
        return try Page(input).answer(groups, as: "DBSubnetGroups", key: \.id, describe)
    }

    func describe(_ group: SubnetGroupRecord) -> AWSValue {
        [
            "DBSubnetGroupName": .string(group.id), "DBSubnetGroupDescription": .string(group.description),
            "VpcId": .string(state.vpcID(of: group)), "SubnetGroupStatus": "Complete",
            "Subnets": .list(
                group.subnets.map {
                    [
                        "SubnetIdentifier": .string($0.id), "SubnetStatus": "Active",
                        "SubnetAvailabilityZone": ["Name": .string($0.zone)],
                    ]
                }),
            "DBSubnetGroupArn": .string(account.arn(.subnetGroup, group.id)), "SupportedNetworkTypes": ["IPV4"],
        ]
    }
}
