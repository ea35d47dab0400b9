// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// The default and additional endpoints of DB proxies.
extension RDSService {
    static let proxyEndpointHandlers: [String: Handler] = [
        "CreateDBProxyEndpoint": { try await $0.createProxyEndpoint($1) },
        "ModifyDBProxyEndpoint": { try await $0.modifyProxyEndpoint($1) },
        "DeleteDBProxyEndpoint": { try await $0.deleteProxyEndpoint($1) },
        "DescribeDBProxyEndpoints": { try $0.describeProxyEndpoints($1) },
    ]

    private static let proxyEndpointsMax = 20
    private static let defaultProxyEndpoint = "default"

    private func createProxyEndpoint(_ input: Input) async throws -> AWSValue {
        let id = try input.identifier("DBProxyEndpointName")
        let proxyName = try input.required("DBProxyName")
        let subnets = try proxySubnets(input)
        try input.refuse("EndpointNetworkType", otherThan: "IPV4")
        let role = input.string("TargetRole") ?? "READ_WRITE"
        guard ["READ_WRITE", "READ_ONLY"].contains(role) else {
            throw AWSError.invalidValue("Invalid TargetRole. It must be READ_WRITE or READ_ONLY.")
        }
        let tags = try input.tags()
        return try await update { state in
            let proxy = try proxy(proxyName, in: state)
            // Terraform changes the target group and makes endpoints at the same time.
            try check(proxy, is: .available, .modifying, for: "given an endpoint")
            try checkIsFree(id, in: state)
            guard state.endpoints(of: proxy).count < Self.proxyEndpointsMax else {
                throw fault(
                    "DBProxyEndpointQuotaExceededFault",
                    "The proxy \(proxy.id) already has the maximum of \(Self.proxyEndpointsMax) endpoints.")
            }
            let record = ProxyEndpointRecord(
                id: id, resourceID: ResourceID.make("prx-endpoint").lowercased(), proxy: proxy.id,
                isReadOnly: role == "READ_ONLY", created: .now, subnets: subnets,
                securityGroups: try securityGroups(
                    input, "VpcSecurityGroupIds", of: vpc(ofSubnets: subnets, in: state), in: state), tags: tags)
            state.proxyEndpoints[id] = record
            state.note(.proxyEndpointCreated, proxy: proxy, account: account)
            return ["DBProxyEndpoint": describe(record)]
        }
    }

    private func modifyProxyEndpoint(_ input: Input) async throws -> AWSValue {
        let name = try input.required("DBProxyEndpointName")
        let newName = input.has("NewDBProxyEndpointName") ? try input.identifier("NewDBProxyEndpointName") : nil
        return try await update { state in
            var record = try proxyEndpoint(name, in: state)
            try check(record, for: "modified")
            if input.has("VpcSecurityGroupIds") {
                record.securityGroups = try securityGroups(
                    input, "VpcSecurityGroupIds", of: state.vpcID(ofSubnets: record.subnets), in: state)
            }
            if let newName, newName != record.id {
                try checkIsFree(newName, in: state)
                state.proxyEndpoints[record.id] = nil
                record.id = newName
            }
            state.proxyEndpoints[record.id] = record
            if let proxy = state.proxies[record.proxy] {
                state.note(.proxyEndpointModified, proxy: proxy, account: account)
            }
            return ["DBProxyEndpoint": describe(record)]
        }
    }

    private func deleteProxyEndpoint(_ input: Input) async throws -> AWSValue {
        let name = try input.required("DBProxyEndpointName")
        return try await update { state in
            var record = try proxyEndpoint(name, in: state)
            guard record.status != .deleting else {
                throw fault(
                    "InvalidDBProxyEndpointStateFault", "The endpoint \(record.id) is already being deleted.")
            }
            record.status = .deleting
            state.proxyEndpoints[record.id] = record
            return ["DBProxyEndpoint": describe(record)]
        }
    }

    private func checkIsFree(_ name: String, in state: DesiredState) throws(AWSError) {
        guard name != Self.defaultProxyEndpoint, state.proxyEndpoints[name] == nil else {
            throw fault("DBProxyEndpointAlreadyExistsFault", "DB Proxy Endpoint \(name) already exists.")
        }
    }

    private func check(_ record: ProxyEndpointRecord, for purpose: String) throws(AWSError) {
        guard record.status == .available else {
            throw fault(
                "InvalidDBProxyEndpointStateFault",
                "The endpoint \(record.id) cannot be \(purpose) while it is \(record.status.rawValue).")
        }
    }

    private func proxyEndpoint(_ name: String, in state: DesiredState) throws(AWSError) -> ProxyEndpointRecord {
        guard let found = state.proxyEndpoints[name.lowercased()] else {
            throw fault("DBProxyEndpointNotFoundFault", "DB Proxy Endpoint \(name.prefix(100)) not found.")
        }
        return found
    }

    private func describeProxyEndpoints(_ input: Input) throws -> AWSValue {
        let state = state
        var proxies = Array(state.proxies.values)
        if let name = input.nonEmpty("DBProxyName") { proxies = [try proxy(name, in: state)] }
        var listed = proxies.flatMap { proxy in
            [(key: proxy.id, value: describeDefaultEndpoint(of: proxy))]
                + state.endpoints(of: proxy).map { (key: "\(proxy.id)/\($0.id)", value: describe($0)) }
        }
        if let name = input.nonEmpty("DBProxyEndpointName") {
            listed = listed.filter { $0.value["DBProxyEndpointName"]?.string == name.lowercased() }
            if listed.isEmpty { _ = try proxyEndpoint(name, in: state) }
        }
        return try Page(input).answer(listed, as: "DBProxyEndpoints", key: \.key, \.value)
    }

    private func describeDefaultEndpoint(of proxy: ProxyRecord) -> AWSValue {
        var record = ProxyEndpointRecord(
            id: Self.defaultProxyEndpoint, resourceID: proxy.defaultID, proxy: proxy.id,
            isReadOnly: false, created: proxy.created, subnets: proxy.subnets, securityGroups: proxy.securityGroups,
            tags: [])
        (record.status, record.host, record.networkHost) = (proxy.status, proxy.host, proxy.networkHost)
        return describe(record, isDefault: true)
    }

    private func describe(_ record: ProxyEndpointRecord, isDefault: Bool = false) -> AWSValue {
        var fields: [String: AWSValue] = [
            "DBProxyEndpointName": .string(record.id), "DBProxyName": .string(record.proxy),
            "IsDefault": .boolean(isDefault),
            "DBProxyEndpointArn": .string(account.arn(.proxyEndpoint, record.resourceID)),
            "Status": .string(record.status.rawValue), "VpcId": .string(state.vpcID(ofSubnets: record.subnets)),
            "TargetRole": .string(record.isReadOnly ? "READ_ONLY" : "READ_WRITE"),
            "VpcSecurityGroupIds": AWSValue(record.securityGroups), "VpcSubnetIds": AWSValue(record.subnets),
            "CreatedDate": .timestamp(record.created), "EndpointNetworkType": "IPV4",
        ]
        if let host = record.networkHost ?? record.host { fields["Endpoint"] = .string(host) }
        return .structure(fields)
    }
}
