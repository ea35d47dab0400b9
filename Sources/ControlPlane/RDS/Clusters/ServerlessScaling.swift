// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// `ServerlessV2ScalingConfiguration`: the capacity range of a cluster's `db.serverless` instances, in units of 2 GiB.
///
/// Here an instance always has the maximum capacity, or zero while it is paused.
package struct ServerlessScaling: Codable, Equatable, Sendable {
    private static let unitsMax = 256.0
    private static let pauseRange = 300...86_400

    var minimum: Double
    var maximum: Double
    /// The idle time before the instances pause; nil if the minimum is above 0, which disables pausing.
    var pauseSeconds: Int?

    /// - Parameter old: the previous configuration, which supplies omitted values
    init(_ input: Input, changing old: ServerlessScaling?) throws(AWSError) {
        guard let minimum = input.double("MinCapacity") ?? old?.minimum,
            let maximum = input.double("MaxCapacity") ?? old?.maximum
        else {
            throw .invalidCombination("A Serverless v2 scaling configuration needs both MinCapacity and MaxCapacity.")
        }
        try Self.check(minimum, "minimum", from: 0)
        try Self.check(maximum, "maximum", from: 1)
        guard minimum <= maximum else {
            throw .invalidValue(
                "Serverless v2 minimum capacity \(minimum) isn't valid. It must not exceed the maximum, \(maximum).")
        }
        let seconds = try input.integer("SecondsUntilAutoPause", in: Self.pauseRange)
        guard seconds == nil || minimum == 0 else {
            throw .invalidValue("SecondsUntilAutoPause can only be specified when minimum capacity is 0.")
        }
        self.minimum = minimum
        self.maximum = maximum
        pauseSeconds = minimum == 0 ? seconds ?? old?.pauseSeconds ?? Self.pauseRange.lowerBound : nil
    }

    private static func check(_ units: Double, _ what: String, from least: Double) throws(AWSError) {
        guard units >= least else {
            throw .invalidValue(
                "Serverless v2 \(what) capacity \(units) isn't valid. The \(what) capacity must be at least \(least).")
        }
        guard units <= unitsMax, (units * 2).truncatingRemainder(dividingBy: 1) == 0 else {
            throw .invalidValue(
                "Serverless v2 \(what) capacity \(units) isn't valid. It must be at most \(unitsMax), in steps of 0.5.")
        }
    }

    /// The capacity range that the region's engines support.
    static let support: AWSValue = ["MinCapacity": .double(0), "MaxCapacity": .double(unitsMax)]

    var described: AWSValue {
        var fields: [String: AWSValue] = ["MinCapacity": .double(minimum), "MaxCapacity": .double(maximum)]
        if let pauseSeconds { fields["SecondsUntilAutoPause"] = .integer(Int64(pauseSeconds)) }
        return .structure(fields)
    }
}

extension ClusterRecord {
    /// The idle time before the cluster pauses, or 0 for never. As at AWS, any non-serverless instance keeps it awake.
    func pauseSeconds(with members: [InstanceRecord]) -> Int {
        guard !members.isEmpty, members.allSatisfy({ $0.instanceClass == InstanceClass.serverless }) else { return 0 }
        return scaling?.pauseSeconds ?? 0
    }
}

extension DesiredState {
    /// The CloudWatch capacity metrics of serverless instances. A paused instance has no other metrics.
    package func capacities(of observed: [ObservedCluster]) -> [MetricReading] {
        observed.flatMap { found -> [MetricReading] in
            guard let cluster = cluster(inPlane: found.id), let scaling = cluster.scaling
            else { return [] }
            let serverless = members(of: cluster.id).filter { $0.instanceClass == InstanceClass.serverless }
            return serverless.compactMap { found.instance($0.planeID) }.flatMap { instance -> [MetricReading] in
                guard instance.isAvailable || instance.isPaused else { return [] }
                let subject = MetricReading.Subject.instance(instance.id)
                let units = instance.isPaused ? 0 : scaling.maximum
                let idle = MetricReading(subject, "CPUUtilization", "Percent", 0)
                return [
                    MetricReading(subject, "ServerlessDatabaseCapacity", "Count", units),
                    MetricReading(subject, "ACUUtilization", "Percent", 100 * units / scaling.maximum),
                ] + (instance.isPaused ? [idle] : [])
            }
        }
    }
}
