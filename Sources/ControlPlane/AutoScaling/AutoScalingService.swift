// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
internal import Foundation

/// Application Auto Scaling for cluster readers. `ReaderScaler` applies what is configured here.
///
/// The calls are those of <https://docs.aws.amazon.com/autoscaling/application/APIReference/API_Operations.html>.
package struct AutoScalingService: HandlerService {
    private typealias Target = ScalableTargetRecord

    private static let namespace = "rds"
    private static let dimension = "rds:cluster:ReadReplicaCount"
    private static let tracking = "TargetTrackingScaling"
    private static let suspensions = [
        "DynamicScalingInSuspended", "DynamicScalingOutSuspended", "ScheduledScalingSuspended",
    ]
    private static let pages = Page.Style(
        size: "MaxResults", sizes: 1...50, usualSize: 50, marker: "NextToken", markerError: "InvalidNextTokenException")

    let model = ServiceModel.autoScaling
    let keeper: StateKeeper
    let account: Account

    static let badInput: String? = "ValidationException"
    static let handlers: [String: Handler] = [
        "RegisterScalableTarget": { try await $0.register($1) },
        "DeregisterScalableTarget": { service, input in
            try await service.keeper.update { $0.removeScalableTarget(try service.target(input, in: $0).id) }
            return [:]
        },
        "DescribeScalableTargets": { try $0.describeTargets($1) },
        "PutScalingPolicy": { try await $0.putPolicy($1) },
        "DeleteScalingPolicy": { try await $0.deletePolicy($1) },
        "DescribeScalingPolicies": { try $0.describePolicies($1) },
        "DescribeScalingActivities": { try $0.describeActivities($1) },
        "ListTagsForResource": { ["Tags": AWSValue(map: try $0.target($1, in: $0.keeper.state).tags)] },
        "TagResource": { try await $0.retag($1, TagChange(added: $1.tags(inMap: "Tags"))) },
        "UntagResource": { try await $0.retag($1, TagChange(removed: Set($1.strings("TagKeys") ?? []))) },
    ]

    package init(keeper: StateKeeper, account: Account) {
        self.keeper = keeper
        self.account = account
    }

    /// Performs a call without a caller identity. Authorization happens earlier.
    package func perform(_ operation: String, _ input: AWSValue) async throws -> AWSValue {
        try await handle(operation, Input(input))
    }

    func resources(of operation: String, _ input: Input) async throws -> [CallResource] {
        guard !operation.hasPrefix("Describe") else { return [] }
        let target = try? target(input, in: keeper.state)
        var found = [CallResource(arn: account.scalableTargetARN(target?.token ?? "*"), tags: target?.tags ?? [])]
        // A caller who may not create instances must not be able to create them through auto scaling.
        if ["RegisterScalableTarget", "PutScalingPolicy"].contains(operation), let id = try? cluster(input) {
            var cluster = CallResource(arn: account.arn(.cluster, id), tags: keeper.state.clusters[id]?.tags ?? [])
            cluster.action = "rds:CreateDBInstance"
            found.append(cluster)
        }
        return found
    }

    // MARK: - Targets

    private func register(_ input: Input) async throws -> AWSValue {
        let (id, tags) = (try cluster(input), try input.tags(inMap: "Tags"))
        let range = 0...Quota.readersPerCluster
        let (least, most) = (try input.integer("MinCapacity", in: range), try input.integer("MaxCapacity", in: range))
        return try await keeper.update { state in
            guard let cluster = state.clusters[id], cluster.status != .deleting else {
                throw AWSError.invalidValue("There is no DB cluster \(id.prefix(100)).")
            }
            let old = state.scalableTargets[id]
            guard let least = least ?? old?.readers.lowerBound, let most = most ?? old?.readers.upperBound,
                least <= most
            else {
                throw AWSError.invalidValue(
                    "MinCapacity and MaxCapacity are required, and MinCapacity must not exceed MaxCapacity.")
            }
            guard old == nil || tags.isEmpty else {
                throw AWSError.invalidValue("The scalable target already exists: change its tags with TagResource.")
            }
            let role = account.iamARN(
                "role/aws-service-role/rds.application-autoscaling.amazonaws.com/"
                    + "AWSServiceRoleForApplicationAutoScaling_RDSCluster")
            var target =
                old
                ?? Target(
                    id: id, token: RandomText.hexadecimal(36), readers: range, role: role, created: .now, tags: tags)
            target.readers = least...most
            target.role = input.string("RoleARN") ?? target.role
            target.suspended = Set(
                Self.suspensions.filter {
                    input.structure("SuspendedState")?.boolean($0) ?? target.suspended.contains($0)
                })
            state.scalableTargets[id] = target
            return ["ScalableTargetARN": .string(target.arn(account))]
        }
    }

    private func describeTargets(_ input: Input) throws -> AWSValue {
        try Page(input, Self.pages).answer(targets(input), as: "ScalableTargets", key: \.id) { target in
            let suspended = Self.suspensions.map { ($0, AWSValue.boolean(target.suspended.contains($0))) }
            return describe(
                target,
                [
                    "MinCapacity": .integer(Int64(target.readers.lowerBound)),
                    "MaxCapacity": .integer(Int64(target.readers.upperBound)), "RoleARN": .string(target.role),
                    "CreationTime": .timestamp(target.created), "ScalableTargetARN": .string(target.arn(account)),
                    "SuspendedState": .structure(Dictionary(uniqueKeysWithValues: suspended)),
                ])
        }
    }

    private func retag(_ input: Input, _ change: TagChange) async throws -> AWSValue {
        try await keeper.update { state in
            let target = try target(input, in: state)
            state.scalableTargets[target.id]?.tags = try change.applied(to: target.tags) {
                fault("TooManyTagsException", $0)
            }
        }
        return [:]
    }

    private func describeActivities(_ input: Input) throws -> AWSValue {
        let all = targets(input).flatMap { target in
            target.activities.map { (key: "\($0.began.iso8601)/\($0.id)", target: target, activity: $0) }
        }
        return try Page(input, Self.pages).answer(
            all, as: "ScalingActivities", isDescending: true, key: \.key
        ) { _, target, activity in
            var fields: [String: AWSValue] = [
                "ActivityId": .string(activity.id), "Cause": .string(activity.cause),
                "Description": .string("Setting read replica count to \(activity.readers)."),
                "StartTime": .timestamp(activity.began),
                "StatusCode": activity.ended == nil ? "InProgress" : activity.failure == nil ? "Successful" : "Failed",
            ]
            fields["EndTime"] = activity.ended.map(AWSValue.timestamp)
            fields["StatusMessage"] = activity.failure.map(AWSValue.string)
            return describe(target, fields)
        }
    }

    // MARK: - Policies

    private func putPolicy(_ input: Input) async throws -> AWSValue {
        let wanted = try policy(input)
        return try await keeper.update { state in
            let target = try target(input, in: state)
            guard !target.policies.contains(where: { $0.metric == wanted.metric && $0.name != wanted.name }) else {
                throw AWSError.invalidValue("Only one \(Self.tracking) policy for a given metric is allowed.")
            }
            var policy = wanted
            if let old = target.policies.first(where: { $0.name == policy.name }) {
                (policy.token, policy.created) = (old.token, old.created)
            }
            state.removePolicies(of: target.id) { $0.name == wanted.name }
            state.scalableTargets[target.id]?.policies.append(policy)
            for alarm in target.alarms(of: policy, account) { state.alarms[alarm.id] = alarm }
            return ["PolicyARN": .string(target.arn(of: policy, account)), "Alarms": alarms(of: policy, target)]
        }
    }

    private func policy(_ input: Input) throws(AWSError) -> Target.Policy {
        let name = try input.required("PolicyName")
        try input.limit(["PolicyName": 256])
        try input.refuse("PolicyType", otherThan: Self.tracking)
        guard let wanted = input.structure("\(Self.tracking)PolicyConfiguration") else {
            throw .missingParameter("\(Self.tracking)PolicyConfiguration")
        }
        try wanted.refuse(["CustomizedMetricSpecification"])
        let type = wanted.structure("PredefinedMetricSpecification")?.string("PredefinedMetricType") ?? ""
        guard let metric = Target.Policy.Metric(rawValue: type) else {
            throw .invalidValue(
                "PredefinedMetricType must be RDSReaderAverageCPUUtilization or RDSReaderAverageDatabaseConnections.")
        }
        guard let value = wanted.double("TargetValue"), value > 0, value <= (metric == .processors ? 100 : 1e9) else {
            throw .invalidValue("TargetValue must be greater than 0, and at most 100 for a percentage.")
        }
        let cooldowns = 0...Int(Int32.max)
        return Target.Policy(
            name: name, token: UUID().uuidString.lowercased(), metric: metric, target: value,
            outCooldownSeconds: try wanted.integer("ScaleOutCooldown", in: cooldowns),
            inCooldownSeconds: try wanted.integer("ScaleInCooldown", in: cooldowns),
            disablesScaleIn: wanted.boolean("DisableScaleIn"), created: .now)
    }

    private func deletePolicy(_ input: Input) async throws -> AWSValue {
        let name = try input.required("PolicyName")
        try await keeper.update { state in
            let target = try target(input, in: state)
            guard target.policies.contains(where: { $0.name == name }) else {
                throw fault(
                    "ObjectNotFoundException", "No scaling policy \(name.prefix(256)) found for \(target.resourceID).")
            }
            state.removePolicies(of: target.id) { $0.name == name }
        }
        return [:]
    }

    private func describePolicies(_ input: Input) throws -> AWSValue {
        let names = input.strings("PolicyNames") ?? []
        let all = targets(input).flatMap { target in
            target.policies.filter { names.isEmpty || names.contains($0.name) }
                .map { (key: "\(target.id)/\($0.name)", target: target, policy: $0) }
        }
        return try Page(input, Self.pages).answer(all, as: "ScalingPolicies", key: \.key) {
            _, target, policy in
            var configuration: [String: AWSValue] = [
                "TargetValue": .double(policy.target),
                "PredefinedMetricSpecification": ["PredefinedMetricType": .string(policy.metric.rawValue)],
            ]
            configuration["ScaleOutCooldown"] = policy.outCooldownSeconds.map { .integer(Int64($0)) }
            configuration["ScaleInCooldown"] = policy.inCooldownSeconds.map { .integer(Int64($0)) }
            configuration["DisableScaleIn"] = policy.disablesScaleIn.map(AWSValue.boolean)
            return describe(
                target,
                [
                    "PolicyARN": .string(target.arn(of: policy, account)), "PolicyName": .string(policy.name),
                    "PolicyType": .string(Self.tracking),
                    "\(Self.tracking)PolicyConfiguration": .structure(configuration),
                    "Alarms": alarms(of: policy, target), "CreationTime": .timestamp(policy.created),
                ])
        }
    }

    private func alarms(of policy: Target.Policy, _ target: Target) -> AWSValue {
        .list(
            target.alarms(of: policy, account).map {
                ["AlarmName": .string($0.id), "AlarmARN": .string($0.arn(account))]
            })
    }

    // MARK: - Parameters

    /// Adds the fields that all descriptions share.
    private func describe(_ target: Target, _ fields: [String: AWSValue]) -> AWSValue {
        let common = [
            "ServiceNamespace": Self.namespace, "ResourceId": target.resourceID, "ScalableDimension": Self.dimension,
        ]
        return .structure(fields.merging(common.mapValues(AWSValue.string)) { $1 })
    }

    /// The cluster name in `ResourceId`.
    private func cluster(_ input: Input) throws(AWSError) -> String {
        try input.refuse("ServiceNamespace", otherThan: Self.namespace)
        try input.refuse("ScalableDimension", otherThan: Self.dimension)
        let resource = try input.required("ResourceId")
        guard resource.hasPrefix("cluster:") else {
            throw .invalidValue("ResourceId must have the form cluster:<cluster name>.")
        }
        return resource.trimmingPrefix("cluster:").lowercased()
    }

    private func target(_ input: Input, in state: DesiredState) throws(AWSError) -> Target {
        if let arn = input.string("ResourceARN") {
            guard let found = state.scalableTargets.values.first(where: { $0.arn(account) == arn }) else {
                throw fault("ResourceNotFoundException", "There is no scalable target \(arn.prefix(200)).")
            }
            return found
        }
        let id = try cluster(input)
        guard let found = state.scalableTargets[id] else {
            throw fault("ObjectNotFoundException", "No scalable target registered for cluster:\(id.prefix(100)).")
        }
        return found
    }

    /// The targets that a list request selects, sorted by name.
    private func targets(_ input: Input) -> [Target] {
        guard input.string("ServiceNamespace") == Self.namespace,
            [nil, Self.dimension].contains(input.string("ScalableDimension"))
        else { return [] }
        let named = input.strings("ResourceIds") ?? input.string("ResourceId").map { [$0] } ?? []
        return keeper.state.scalableTargets.values.filter { target in
            named.isEmpty || named.contains { $0.lowercased() == target.resourceID }
        }
    }
}
