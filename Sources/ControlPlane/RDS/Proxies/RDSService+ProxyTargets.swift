// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// DB proxy targets. Each proxy has one target group, `default`, which holds one cluster or one instance.
extension RDSService {
    static let proxyTargetHandlers: [String: Handler] = [
        "RegisterDBProxyTargets": { try await $0.registerTargets($1) },
        "DeregisterDBProxyTargets": { try await $0.deregisterTargets($1) },
        "DescribeDBProxyTargets": { try $0.describeTargets($1) },
        "DescribeDBProxyTargetGroups": { try $0.describeTargetGroups($1) },
        "ModifyDBProxyTargetGroup": { try await $0.modifyTargetGroup($1) },
    ]

    private func checkGroup(_ input: Input, _ proxy: ProxyRecord) throws(AWSError) {
        guard let name = input.string("TargetGroupName"), name != "default" else { return }
        throw fault(
            "DBProxyTargetGroupNotFoundFault",
            "The proxy \(proxy.id) has no target group \(name.prefix(100)): the only one is named default.")
    }

    // MARK: - Targets

    func target(_ input: Input, in state: DesiredState) throws(AWSError) -> ProxyRecord.Target {
        let clusters = input.strings("DBClusterIdentifiers") ?? []
        let instances = input.strings("DBInstanceIdentifiers") ?? []
        guard clusters.count + instances.count == 1 else {
            throw .invalidCombination(
                "Specify exactly one identifier, in either DBClusterIdentifiers or DBInstanceIdentifiers.")
        }
        if let name = clusters.first { return .cluster(try cluster(name, in: state).resourceID) }
        return .instance(try instance(instances[0], in: state).resourceID)
    }

    private func registerTargets(_ input: Input) async throws -> AWSValue {
        let name = try input.required("DBProxyName")
        return try await update { state in
            var record = try proxy(name, in: state)
            try checkGroup(input, record)
            guard record.status != .deleting else {
                throw fault("InvalidDBProxyStateFault", "The proxy \(record.id) is being deleted.")
            }
            let target = try target(input, in: state)
            // A deleted target no longer counts as registered.
            guard state.cluster(of: record) == nil else {
                throw fault(
                    "DBProxyTargetAlreadyRegisteredFault",
                    "The proxy \(record.id) already has a target; a proxy can have only one cluster or one instance.")
            }
            (record.target, record.registration) = (target, .asked)
            guard state.cluster(of: record)?.engine == record.family.engine else {
                throw AWSError.invalidCombination(
                    "The target's engine does not belong to the engine family \(record.family.rawValue) of \(record.id)."
                )
            }
            let vpc = state.vpcID(ofSubnets: record.subnets)
            guard state.cluster(of: record)?.vpcID == vpc else {
                throw AWSError.invalidValue("The target must be in the VPC of the proxy \(record.id), \(vpc).")
            }
            record.updated = .now
            state.proxies[record.id] = record
            return ["DBProxyTargets": .list(describeTargets(of: record, state))]
        }
    }

    private func deregisterTargets(_ input: Input) async throws -> AWSValue {
        let name = try input.required("DBProxyName")
        return try await update { state in
            var record = try proxy(name, in: state)
            try checkGroup(input, record)
            guard record.target == (try target(input, in: state)) else {
                throw fault("DBProxyTargetNotFoundFault", "The proxy \(record.id) does not have this target.")
            }
            record.target = nil
            record.updated = .now
            state.proxies[record.id] = record
            return [:]
        }
    }

    private func describeTargets(_ input: Input) throws -> AWSValue {
        let state = state
        let record = try proxy(try input.required("DBProxyName"), in: state)
        try checkGroup(input, record)
        let targets = describeTargets(of: record, state)
        return try Page(input).answer(targets, as: "Targets", key: { $0["RdsResourceId"]?.string ?? "" }, { $0 })
    }

    private func describeTargets(of proxy: ProxyRecord, _ state: DesiredState) -> [AWSValue] {
        guard let cluster = state.cluster(of: proxy) else { return [] }
        let hasUsers = proxy.allowedLogins.contains { state.user(of: $0, secrets, account) != .nobody }
        let isWritable = !state.isSecondary(cluster, in: account.region)
        let instances = state.targets(of: proxy).map { instance -> AWSValue in
            var fields: [String: AWSValue] = [
                "RdsResourceId": .string(instance.id), "Type": "RDS_INSTANCE",
                "Port": .integer(Int64(instance.port ?? cluster.port)),
                "TargetArn": .string(account.arn(.instance, instance.id)),
                "Role": .string(isWritable && state.isWriter(instance, of: cluster) ? "READ_WRITE" : "READ_ONLY"),
                "TargetHealth": Self.health(of: instance, proxy, hasUsers: hasUsers),
            ]
            if let host = instance.host { fields["Endpoint"] = .string(host) }
            if case .cluster = proxy.target { fields["TrackedClusterId"] = .string(cluster.id) }
            return .structure(fields)
        }
        guard case .cluster = proxy.target else { return instances }
        let tracked: AWSValue = [
            "RdsResourceId": .string(cluster.id), "Type": "TRACKED_CLUSTER", "Port": .integer(Int64(cluster.port)),
            "TargetArn": .string(account.arn(.cluster, cluster.id)), "Role": "UNKNOWN",
        ]
        return [tracked] + instances
    }

    private static func health(of instance: InstanceRecord, _ proxy: ProxyRecord, hasUsers: Bool) -> AWSValue {
        switch (proxy.status, instance.status) {
        case (.creating, _):
            [
                "State": "REGISTERING", "Reason": "PENDING_PROXY_CAPACITY",
                "Description": "The proxy is being created.",
            ]
        case (_, .available) where !hasUsers:
            [
                "State": "UNAVAILABLE", "Reason": "AUTH_FAILURE",
                "Description": "The proxy has no credentials: none of its secrets has a username and password.",
            ]
        case (_, .available) where proxy.registration != nil:
            ["State": "REGISTERING", "Description": "The target is being registered."]
        case (_, .available) where proxy.isDown == true:
            ["State": "UNAVAILABLE", "Reason": "UNREACHABLE", "Description": "The proxy's process is not running."]
        case (_, .available) where instance.isUsable: ["State": "AVAILABLE"]
        case (_, .creating): ["State": "REGISTERING", "Description": "The instance is being created."]
        default:
            [
                "State": "UNAVAILABLE", "Reason": "UNREACHABLE",
                "Description": .string("The instance is \(instance.condition)."),
            ]
        }
    }

    // MARK: - The target group

    private func describeTargetGroups(_ input: Input) throws -> AWSValue {
        let record = try proxy(try input.required("DBProxyName"), in: state)
        try checkGroup(input, record)
        return ["TargetGroups": .list([describeTargetGroup(of: record)])]
    }

    private func describeTargetGroup(of proxy: ProxyRecord) -> AWSValue {
        var pool: [String: AWSValue] = [
            "MaxConnectionsPercent": .integer(Int64(proxy.pool.connectionsPercent)),
            "MaxIdleConnectionsPercent": .integer(Int64(proxy.pool.idlePercent)),
            "ConnectionBorrowTimeout": .integer(Int64(proxy.pool.borrowSeconds)),
            "SessionPinningFilters": AWSValue(proxy.pool.pinningFilters),
        ]
        if let query = proxy.pool.initQuery { pool["InitQuery"] = .string(query) }
        return [
            "DBProxyName": .string(proxy.id), "TargetGroupName": "default", "IsDefault": true,
            "TargetGroupArn": .string(account.arn(.targetGroup, proxy.defaultID)),
            "Status": .string(proxy.status.rawValue), "ConnectionPoolConfig": .structure(pool),
            "CreatedDate": .timestamp(proxy.created), "UpdatedDate": .timestamp(proxy.pool.updated),
        ]
    }

    private func modifyTargetGroup(_ input: Input) async throws -> AWSValue {
        let name = try input.required("DBProxyName")
        guard !input.has("NewName") else {
            throw AWSError.invalidCombination("The default target group cannot be renamed.")
        }
        return try await update { state in
            var record = try proxy(name, in: state)
            try checkGroup(input, record)
            try check(record, is: .available, for: "modified")
            if let request = input.structure("ConnectionPoolConfig") {
                try change(&record.pool, request, record.family)
            }
            record.pool.updated = .now
            record.status = .modifying
            state.proxies[record.id] = record
            return ["DBProxyTargetGroup": describeTargetGroup(of: record)]
        }
    }

    private func change(_ pool: inout ProxyRecord.Pool, _ request: Input, _ family: ProxyRecord.Family) throws(AWSError)
    {
        let most = try request.integer("MaxConnectionsPercent", in: 1...100) ?? pool.connectionsPercent
        let idle = try request.integer("MaxIdleConnectionsPercent", in: 0...100)
        guard (idle ?? pool.idlePercent) <= most || (idle == nil && request.has("MaxConnectionsPercent")) else {
            throw .invalidCombination("MaxIdleConnectionsPercent cannot be above MaxConnectionsPercent.")
        }
        pool.connectionsPercent = most
        pool.idlePercent = idle ?? min(pool.idlePercent, most)
        pool.borrowSeconds = try request.integer("ConnectionBorrowTimeout", in: 0...300) ?? pool.borrowSeconds
        if let filters = request.strings("SessionPinningFilters") {
            guard filters.isEmpty || (family == .mysql && filters == ["EXCLUDE_VARIABLE_SETS"]) else {
                throw .invalidValue("SessionPinningFilters accepts only EXCLUDE_VARIABLE_SETS, and only for MYSQL.")
            }
            pool.pinningFilters = filters
        }
        if request.has("InitQuery") { pool.initQuery = request.nonEmpty("InitQuery") }
    }
}
