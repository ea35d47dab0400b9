// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol

/// A cluster whose reader count is managed by Application Auto Scaling.
package struct ScalableTargetRecord: StateRecord {
    package static let kind = "scalableTarget"
    /// Marks the readers that auto scaling created. It removes no others.
    static let tagKey = "application-autoscaling:resourceId"
    /// How the names of those readers begin.
    static let readerPrefix = "application-autoscaling-"

    /// Keeps a metric's average across the readers near a target value.
    package struct Policy: Codable, Equatable, Sendable {
        package enum Metric: String, Codable, Sendable {
            case processors = "RDSReaderAverageCPUUtilization"
            case connections = "RDSReaderAverageDatabaseConnections"
        }

        package var name: String
        /// Part of the policy's ARN and of its alarm names.
        package var token: String
        package var metric: Metric
        package var target: Double
        /// The cooldowns as given; nil means 300.
        package var outCooldownSeconds: Int?
        package var inCooldownSeconds: Int?
        package var disablesScaleIn: Bool?
        package var created: Timestamp
    }

    /// A change of the number of readers.
    package struct Activity: Codable, Equatable, Sendable {
        package var id: String
        package var readers: Int
        package var cause: String
        package var began: Timestamp
        /// Nil while the activity is in progress.
        package var ended: Timestamp?
        package var failure: String?
    }

    /// The cluster's name.
    package var id: String
    /// Part of the target's ARN.
    package var token: String
    package var readers: ClosedRange<Int>
    /// Stored as given. It has no effect.
    package var role: String
    /// The members of `SuspendedState` that are true.
    package var suspended: Set<String> = []
    package var created: Timestamp
    package var tags: [Tag]
    package var policies: [Policy] = []
    /// The newest first.
    package var activities: [Activity] = []
}

extension ScalableTargetRecord {
    var resourceID: String { "cluster:\(id)" }

    func arn(_ account: Account) -> String { account.scalableTargetARN(token) }

    func arn(of policy: Policy, _ account: Account) -> String {
        account.arn(in: "autoscaling", "scalingPolicy:\(policy.token):resource/rds/\(resourceID)")
            + ":policyName/\(policy.name)"
    }

    func metric(of policy: Policy) -> MetricName {
        MetricName(policy.metric == .processors ? "CPUUtilization" : "DatabaseConnections", .role("READER", of: id))
    }

    func alarmName(of policy: Policy, isHigh: Bool) -> String {
        "TargetTracking-\(resourceID)-Alarm\(isHigh ? "High" : "Low")-\(policy.token)"
    }

    /// As on AWS, the alarms fire after three minutes above the target and after fifteen minutes below 90% of it.
    func alarms(of policy: Policy, _ account: Account) -> [AlarmRecord] {
        let metric = metric(of: policy)
        return (policy.disablesScaleIn == true ? [true] : [true, false]).map { isHigh in
            AlarmRecord(
                id: alarmName(of: policy, isHigh: isHigh),
                description: "DO NOT EDIT OR DELETE. For TargetTrackingScaling policy \(arn(of: policy, account)).",
                actions: AlarmRecord.Actions(alarm: [arn(of: policy, account)]), hasActions: true,
                namespace: MetricName.namespace, metric: metric.name,
                dimensions: metric.dimensions.map { AlarmRecord.Dimension(name: $0.name, value: $0.value) },
                statistic: "Average", period: 60, evaluationPeriods: isHigh ? 3 : 15,
                threshold: isHigh ? policy.target : 0.9 * policy.target, comparison: isHigh ? .greater : .less,
                tags: [],
                configured: .now, state: .insufficientData, reason: AlarmRecord.initialReason, updated: .now,
                changed: .now, isUnchecked: true)
        }
    }
}

extension Account {
    func scalableTargetARN(_ token: String) -> String {
        arn(in: "application-autoscaling", "scalable-target/\(token)")
    }
}

extension InstanceRecord {
    /// The tag alone is not enough, or the permission to tag an instance would suffice to have it deleted.
    var isAutoScaled: Bool {
        id.hasPrefix(ScalableTargetRecord.readerPrefix) && tags.contains { $0.key == ScalableTargetRecord.tagKey }
    }
}

extension DesiredState {
    /// Also removes the policies' alarms.
    mutating func removePolicies(of target: String, where isRemoved: (ScalableTargetRecord.Policy) -> Bool) {
        guard let record = scalableTargets[target] else { return }
        for policy in record.policies.filter(isRemoved) {
            for isHigh in [true, false] { alarms[record.alarmName(of: policy, isHigh: isHigh)] = nil }
        }
        scalableTargets[target]?.policies.removeAll(where: isRemoved)
    }

    /// Follows a cluster's new name. The alarms are named after it and watch its metrics, so they are recreated.
    mutating func renameScalableTarget(_ old: String, to new: String, _ account: Account) {
        guard var target = scalableTargets[old] else { return }
        removeScalableTarget(old)
        target.id = new
        scalableTargets[new] = target
        for alarm in target.policies.flatMap({ target.alarms(of: $0, account) }) { alarms[alarm.id] = alarm }
    }

    /// Leaves the cluster's readers in place.
    mutating func removeScalableTarget(_ id: String) {
        removePolicies(of: id) { _ in true }
        scalableTargets[id] = nil
    }
}
