// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// `ServerlessV2ScalingConfiguration`: what a cluster's instances of the class `db.serverless` may have, in units of 2 GiB.
///
/// Here an instance has the maximum or, while it is paused, nothing; nothing in between.
package struct ServerlessScaling: Codable, Equatable, Sendable {
    private static let unitsMax = 256.0
    private static let pauseRange = 300...86_400

    var minimum: Double
    var maximum: Double
    /// For how long nobody has used the instances when they are paused; nil with a minimum above 0: they never are.
    var pauseSeconds: Int?

    /// - Parameter old: what there was; it counts where nothing is said
    init(_ input: Input, changing old: ServerlessScaling?) throws(AWSError) {
        guard let minimum = input.double("MinCapacity") ?? old?.minimum,
            let maximum = input.double("MaxCapacity") ?? old?.maximum
        else {
            throw .invalidCombination("A Serverless v2 scaling configuration has both MinCapacity and MaxCapacity.")
        }
        try Self.check(minimum, "minimum", from: 0)
        try Self.check(maximum, "maximum", from: 1)
        guard minimum <= maximum else {
            throw .invalidValue(
                "Serverless v2 minimum capacity \(minimum) isn't valid. It is at most the maximum, \(maximum).")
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
                "Serverless v2 \(what) capacity \(units) isn't valid. It is at most \(unitsMax), in steps of 0.5.")
        }
    }

    /// What the region's engines can have.
    static let support: AWSValue = ["MinCapacity": .double(0), "MaxCapacity": .double(unitsMax)]

    var described: AWSValue {
        var fields: [String: AWSValue] = ["MinCapacity": .double(minimum), "MaxCapacity": .double(maximum)]
        if let pauseSeconds { fields["SecondsUntilAutoPause"] = .integer(Int64(pauseSeconds)) }
        return .structure(fields)
    }
}

extension ClusterRecord {
    /// For how long nobody has used it when it is paused; 0: never. As at AWS, instances of other classes keep it awake.
    func pauseSeconds(with members: [InstanceRecord]) -> Int {
        guard !members.isEmpty, members.allSatisfy({ $0.instanceClass == InstanceClass.serverless }) else { return 0 }
        return scaling?.pauseSeconds ?? 0
    }
}

extension DesiredState {
    /// What serverless instances have of what they may have, for CloudWatch; of a paused one there are no other metrics.
    package func capacities(of observed: [ObservedCluster]) -> [MetricReading] {
        observed.flatMap { found -> [MetricReading] in
            guard let cluster = clusters.values.first(where: { $0.planeID == found.id }), let scaling = cluster.scaling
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
