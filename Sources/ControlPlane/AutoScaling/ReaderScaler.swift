// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
internal import Engines
internal import Foundation
package import Logging

/// Adds and removes readers as `TargetTracking` decides, through ordinary RDS calls.
///
/// An activity is stored before work on it begins, so the control plane resumes it after a restart.
package struct ReaderScaler: Sendable {
    private typealias Target = ScalableTargetRecord

    private static let interval: Duration = .seconds(15)
    private static let cooldownSeconds = 300
    private static let retrySeconds = 60
    private static let activitiesMax = 50

    private let rds: RDSService
    private let metrics: MetricStore
    private let logger: Logger
    private var keeper: StateKeeper { rds.keeper }

    package init(rds: RDSService, metrics: MetricStore, logger: Logger) {
        self.rds = rds
        self.metrics = metrics
        self.logger = logger
    }

    /// Runs until the task is cancelled.
    func run() async {
        while !Task.isCancelled {
            let seen = keeper.version
            for id in keeper.state.scalableTargets.keys {
                do { try await step(id, now: .now) } catch {
                    logger.warning("cannot scale readers", metadata: ["cluster": "\(id)", "error": "\(error)"])
                }
            }
            await keeper.awaitChange(since: seen, for: Self.interval)
        }
    }

    /// Takes the next scaling step for a cluster, if any.
    package func step(_ id: String, now: Timestamp) async throws {
        let state = keeper.state
        guard let target = state.scalableTargets[id] else { return }
        guard let cluster = state.clusters[id], cluster.status != .deleting else {
            return try await keeper.update { $0.removeScalableTarget(id) }
        }
        let members = state.members(of: id)
        guard let writer = members.first(where: { state.isWriter($0, of: cluster) }) else { return }
        let readers = members.filter { $0.id != writer.id && $0.status != .deleting }
        let isSettled = cluster.status == .available && state.hasSettledMembers(cluster)
        let last = target.activities.first
        if let activity = last, activity.ended == nil {
            if let broken = readers.first(where: { $0.status == .incompatibleParameters }) {
                return try await end(
                    activity, of: id, failure: "\(broken.id) failed to start with its parameters.", now: now)
            }
            if readers.count < activity.readers, activity.readers > target.readers.upperBound {
                return try await end(activity, of: id, failure: "MaxCapacity has been lowered.", now: now)
            }
            if readers.count > activity.readers, !readers.allSatisfy(\.isUsable) {
                guard let lost = readers.first(where: { $0.isZoneDown == true }) else { return }
                return try await end(activity, of: id, failure: "The zone of \(lost.id) is down.", now: now)
            }
            do {
                guard try await !approach(activity.readers, from: readers, like: writer, cluster), isSettled else {
                    return
                }
                try await end(activity, of: id, failure: nil, now: now)
            } catch let refusal as AWSError {
                try await end(activity, of: id, failure: refusal.message, now: now)
            }
            return
        }
        // A clock that was set back must not prolong the cooldown.
        if let last, let ended = last.ended, ended > now {
            return try await end(last, of: id, failure: last.failure, now: now)
        }
        let restSeconds = last?.ended.map { Int(now.seconds - $0.seconds) } ?? .max
        guard isSettled, last?.failure == nil || restSeconds >= Self.retrySeconds else { return }
        var demands: [TargetTracking.Demand] = []
        for policy in target.policies { demands.append(await demand(of: policy, target, restSeconds, now: now)) }
        // A reader in a lost zone takes none of the load, so the one that would be removed may be the last that does.
        let removable = readers.allSatisfy(\.isUsable) ? readers.count(where: \.isAutoScaled) : 0
        let tracking = TargetTracking(readers: readers.count, removable: removable, allowed: target.readers)
        guard let change = tracking.change(for: demands) else { return }
        let activity = Target.Activity(
            id: UUID().uuidString.lowercased(), readers: change.readers, cause: change.cause, began: now)
        try await keeper.update { state in
            state.scalableTargets[id]?.activities = [activity] + target.activities.prefix(Self.activitiesMax - 1)
        }
    }

    /// - Parameter restSeconds: the time since the last activity ended
    private func demand(
        of policy: Target.Policy, _ target: Target, _ restSeconds: Int, now: Timestamp
    ) async -> TargetTracking.Demand {
        func cause(isHigh: Bool, _ cooldown: Int?, _ suspension: String) -> String? {
            guard let alarm = keeper.state.alarms[target.alarmName(of: policy, isHigh: isHigh)], alarm.hasActions,
                alarm.state == .alarm, restSeconds >= cooldown ?? Self.cooldownSeconds,
                !target.suspended.contains(suspension)
            else { return nil }
            return "monitor alarm \(alarm.id) in state ALARM triggered policy \(policy.name)"
        }
        // Using a sample from before the last activity ended would scale twice for the same load.
        let minute = now.seconds / 60
        let first = max(minute - 2, target.activities.first?.ended.map { $0.seconds / 60 + 1 } ?? 0)
        // The limits on the number of readers apply even without metrics. The alarms report that.
        let samples = try? await metrics.samples(of: target.metric(of: policy), in: first..<max(first, minute + 1))
        let newest = MetricPoints(samples ?? [], minutes: 1, from: first).points.last
        return TargetTracking.Demand(
            ratio: newest.flatMap { MetricStatistic.average.value(of: $0.samples) }.map { $0 / policy.target },
            high: cause(isHigh: true, policy.outCooldownSeconds, "DynamicScalingOutSuspended"),
            low: cause(isHigh: false, policy.inCooldownSeconds, "DynamicScalingInSuspended"),
            scalesIn: policy.disablesScaleIn != true)
    }

    /// Requests one more reader, or deletion of the newest auto-scaled one. Returns false if there is nothing to do.
    private func approach(
        _ count: Int, from readers: [InstanceRecord], like writer: InstanceRecord, _ cluster: ClusterRecord
    ) async throws -> Bool {
        if readers.count < count {
            let tag = Tag(key: Target.tagKey, value: "cluster:\(cluster.id)")
            _ = try await rds.perform(
                "CreateDBInstance",
                [
                    "DBInstanceIdentifier": .string(Target.readerPrefix + UUID().uuidString.lowercased()),
                    "DBClusterIdentifier": .string(cluster.id), "Engine": .string(cluster.engine.awsName),
                    "DBInstanceClass": .string(writer.instanceClass),
                    "DBParameterGroupName": .string(writer.parameterGroup), "PromotionTier": 15,
                    "Tags": AWSValue(tags: [tag]),
                ])
            return true
        }
        guard readers.count > count, let newest = readers.filter(\.isAutoScaled).max(by: { $0.isOlder(than: $1) })
        else { return false }
        _ = try await rds.perform("DeleteDBInstance", ["DBInstanceIdentifier": .string(newest.id)])
        return true
    }

    private func end(_ activity: Target.Activity, of id: String, failure: String?, now: Timestamp) async throws {
        try await keeper.update { state in
            guard state.scalableTargets[id]?.activities.first?.id == activity.id else { return }
            state.scalableTargets[id]?.activities[0].ended = now
            state.scalableTargets[id]?.activities[0].failure = failure
        }
    }
}
