// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// PrivateLink interface endpoints. `VPCEndpointListener` opens them, and `Authorization` enforces their policies.
extension EC2Service {
    static let endpointHandlers: [String: Handler] = [
        "CreateVpcEndpoint": { try await $0.createEndpoint($1) },
        "ModifyVpcEndpoint": { try await $0.modifyEndpoint($1) },
        "DeleteVpcEndpoints": { try await $0.deleteEndpoints($1) },
        "DescribeVpcEndpoints": { try $0.describeEndpoints($1) },
        "DescribeVpcEndpointServices": { try $0.describeServices($1) },
    ]

    private static let noEndpoint = "InvalidVpcEndpointId.NotFound"
    private static let noService = "InvalidServiceName"
    private static let endpointType = "Interface"
    private static let policyBytesMax = 20_480

    // MARK: - Creating and modifying

    private func createEndpoint(_ input: Input) async throws -> AWSValue {
        let name = try input.required("ServiceName")
        guard let service = account.endpointServices[name] else {
            throw AWSError(
                Self.noService,
                "The Vpc Endpoint Service '\(name.prefix(200))' does not exist: DescribeVpcEndpointServices lists those that do."
            )
        }
        guard input.string("VpcEndpointType") == Self.endpointType else {
            throw AWSError("InvalidParameter", "The VpcEndpointType of \(name) must be \(Self.endpointType).")
        }
        try input.refuse("ServiceRegion", otherThan: account.region)
        let (token, tags) = (input.string("ClientToken"), try tags(for: .endpoint, input))
        return try await keeper.update { state in
            let vpc = try vpc(input, in: state).id
            if let token, let made = state.vpcEndpoints.values.first(where: { $0.token == token }) {
                guard made.vpc == vpc, made.service == service else {
                    throw AWSError(
                        "IdempotentParameterMismatch",
                        "The ClientToken was already used for another endpoint, \(made.id).")
                }
                return ["VpcEndpoint": describe(made, in: state)]
            }
            guard state.vpcEndpoints.count < Quota.vpcEndpoints,
                let port = ports.freePort(except: Set(state.vpcEndpoints.values.map(\.port)))
            else {
                throw AWSError("VpcEndpointLimitExceeded", "The maximum number of VPC endpoints has been reached.")
            }
            var record = VPCEndpointRecord(
                id: EC2Resource.endpoint.newID(), vpc: vpc, service: service, port: port, created: .now, token: token,
                tags: tags)
            let groups = input.strings("SecurityGroupIds") ?? []
            record.securityGroups = groups.isEmpty ? [SecurityGroupRecord.defaultID(of: vpc)] : groups
            record.subnets = input.strings("SubnetIds") ?? []
            try change(&record, input)
            try check(record, in: state)
            state.vpcEndpoints[record.id] = record
            return ["VpcEndpoint": describe(record, in: state)]
        }
    }

    private func modifyEndpoint(_ input: Input) async throws -> AWSValue {
        let id = try input.required("VpcEndpointId")
        return try await keeper.update { state in
            guard var record = state.vpcEndpoints[id] else { throw Self.missing(id) }
            func changed(_ ids: [String], _ member: String) -> [String] {
                let (added, removed) = (input.strings("Add\(member)") ?? [], input.strings("Remove\(member)") ?? [])
                return ids.filter { !removed.contains($0) && !added.contains($0) } + added
            }
            record.subnets = changed(record.subnets, "SubnetIds")
            record.securityGroups = changed(record.securityGroups, "SecurityGroupIds")
            if input.boolean("ResetPolicy") == true { record.policy = VPCEndpointRecord.fullAccess }
            try change(&record, input)
            try check(record, in: state)
            state.vpcEndpoints[id] = record
            return ["Return": true]
        }
    }

    /// Applies the parameters that the create and modify calls share.
    private func change(_ record: inout VPCEndpointRecord, _ input: Input) throws(AWSError) {
        try input.refuse(["RouteTableIds", "AddRouteTableIds", "SubnetConfigurations"])
        try input.refuse("IpAddressType", otherThan: "ipv4")
        try input.structure("DnsOptions")?.refuse("DnsRecordIpType", otherThan: "ipv4")
        record.hasPrivateDNS = input.boolean("PrivateDnsEnabled") ?? record.hasPrivateDNS
        guard let text = input.nonEmpty("PolicyDocument") else { return }
        let invalid = "InvalidPolicyDocument"
        guard text.utf8.count <= Self.policyBytesMax else {
            throw AWSError(invalid, "The policy has more than \(Self.policyBytesMax) bytes.")
        }
        do { record.policy = try IAMPolicy(text, kind: .resource).text } catch {
            throw AWSError(invalid, "The policy is not valid: \(error).")
        }
    }

    /// An endpoint's subnets and security groups must belong to its VPC.
    private func check(_ record: VPCEndpointRecord, in state: DesiredState) throws(AWSError) {
        let known = (state.vpcs[record.vpc] ?? defaultVPC).subnets
        if let id = record.subnets.first(where: { id in !known.contains { $0.id == id } }) {
            throw AWSError(Self.noSubnet, "The subnet ID '\(id.prefix(100))' does not exist in \(record.vpc)")
        }
        guard Set(known.filter { record.subnets.contains($0.id) }.map(\.zone)).count == record.subnets.count else {
            throw AWSError("DuplicateSubnetsInSameZone", "A VPC endpoint can have at most one subnet per zone.")
        }
        if let id = record.securityGroups.first(where: { state.securityGroup($0)?.vpc != record.vpc }) {
            throw AWSError(
                "InvalidSecurityGroupId.NotFound",
                "The security group '\(id.prefix(100))' does not exist in \(record.vpc)")
        }
        guard !record.securityGroups.isEmpty else {
            throw AWSError("InvalidParameter", "A VPC endpoint must have at least one security group.")
        }
    }

    /// Unknown endpoints are listed in the response and do not fail the call.
    private func deleteEndpoints(_ input: Input) async throws -> AWSValue {
        try await keeper.update { state in
            let unknown = try input.strings("VpcEndpointIds", countMax: 100).filter {
                state.vpcEndpoints.removeValue(forKey: $0) == nil
            }
            let failures = unknown.map { id -> AWSValue in
                [
                    "ResourceId": .string(id),
                    "Error": ["Code": "InvalidVpcEndpoint.NotFound", "Message": .string(Self.missing(id).message)],
                ]
            }
            return ["Unsuccessful": .list(failures)]
        }
    }

    private static func missing(_ id: String) -> AWSError {
        AWSError(noEndpoint, "The Vpc Endpoint Id '\(id.prefix(100))' does not exist")
    }

    // MARK: - Describing

    private func serviceName(of record: VPCEndpointRecord) -> String {
        account.endpointServices.first { $0.value == record.service }?.key ?? record.service
    }

    private func status(of record: VPCEndpointRecord) -> String {
        ports.state(of: record.id).isOpen ? "available" : "pending"
    }

    private func describeEndpoints(_ input: Input) throws -> AWSValue {
        let state = keeper.state
        let all = state.vpcEndpoints.values.sorted { $0.id < $1.id }
        let found = try named("VpcEndpointIds", input, among: all, id: \.id, else: Self.noEndpoint)
        let filters = try EC2Filters<VPCEndpointRecord>(
            input,
            [
                "vpc-endpoint-id": { [$0.id] }, "vpc-id": { [$0.vpc] }, "service-name": { [serviceName(of: $0)] },
                "vpc-endpoint-state": { [status(of: $0)] }, "vpc-endpoint-type": { _ in [Self.endpointType] },
            ], tags: \.tags)
        return try page(found.filter(filters.admits), as: "VpcEndpoints", input, id: \.id) { describe($0, in: state) }
    }

    private func describe(_ record: VPCEndpointRecord, in state: DesiredState) -> AWSValue {
        let groups = record.securityGroups.compactMap(state.securityGroup).map { group -> AWSValue in
            ["GroupId": .string(group.id), "GroupName": .string(group.name)]
        }
        var fields: [String: AWSValue] = [
            "VpcEndpointId": .string(record.id), "VpcEndpointType": .string(Self.endpointType),
            "VpcId": .string(record.vpc),
            "ServiceName": .string(serviceName(of: record)), "ServiceRegion": .string(account.region),
            "State": .string(status(of: record)), "PolicyDocument": .string(record.policy),
            "SubnetIds": AWSValue(record.subnets), "Groups": .list(groups), "RouteTableIds": [],
            "NetworkInterfaceIds": [],
            "DnsEntries": .list(ports.hosts.map { ["DnsName": .string("\($0):\(record.port)")] }),
            "IpAddressType": "ipv4", "DnsOptions": ["DnsRecordIpType": "ipv4"],
            "PrivateDnsEnabled": .boolean(record.hasPrivateDNS), "RequesterManaged": false,
            "CreationTimestamp": .timestamp(record.created), "OwnerId": .string(account.id),
            "Tags": AWSValue(tags: record.tags),
        ]
        fields["LastError"] = ports.state(of: record.id).failure.map {
            ["Code": "CannotListen", "Message": .string($0)]
        }
        return .structure(fields)
    }

    private func describeServices(_ input: Input) throws -> AWSValue {
        let all = account.endpointServices.keys.sorted()
        let filters = try EC2Filters<String>(
            input,
            ["service-name": { [$0] }, "service-type": { _ in [Self.endpointType] }, "owner": { _ in ["amazon"] }]
        ) { _ in [] }
        let names = try named("ServiceNames", input, among: all, id: { $0 }, else: Self.noService).filter(
            filters.admits)
        let details = names.map { name -> AWSValue in
            [
                "ServiceName": .string(name), "ServiceId": .string("vpce-svc-\(account.endpointServices[name] ?? "")"),
                "ServiceType": [["ServiceType": .string(Self.endpointType)]], "ServiceRegion": .string(account.region),
                "AvailabilityZones": AWSValue(account.zones), "Owner": "amazon", "VpcEndpointPolicySupported": true,
                "AcceptanceRequired": false, "ManagesVpcEndpoints": false, "SupportedIpAddressTypes": ["ipv4"],
            ]
        }
        return ["ServiceNames": AWSValue(names), "ServiceDetails": .list(details)]
    }
}
