// SPDX-License-Identifier: Apache-2.0

/// How much a cluster has used of something that Aurora charges for: <https://aws.amazon.com/rds/aurora/pricing/>.
package struct Usage: Encodable, Equatable, Sendable {
    package var cluster: String
    /// An instance class, `storage`, `reads` or `writes`.
    package var item: String
    package var amount: Double
    /// `hours`, `ACU-hours`, `GiB-months` (of 730 hours) or `GiB`.
    package var unit: String

    package init(_ cluster: String, _ item: String, _ amount: Double, _ unit: String) {
        self.cluster = cluster
        self.item = item
        self.amount = amount
        self.unit = unit
    }
}

extension DesiredState {
    /// One minute's usage. An instance accrues none while it is stopped or paused.
    ///
    /// - Parameters:
    ///   - samples: that minute's samples
    ///   - seconds: the interval over which their rates were measured
    package func usage(_ samples: [MetricStore.Sample], over seconds: Double, of observed: [ObservedCluster]) -> [Usage]
    {
        let gibibyte = Double(1 << 30)
        var used = samples.compactMap { sample -> Usage? in
            let (cluster, value) = (sample.cluster, sample.value)
            return switch sample.name {
            case "ServerlessDatabaseCapacity": Usage(cluster, InstanceClass.serverless, value / 60, "ACU-hours")
            case "VolumeBytesUsed": Usage(cluster, "storage", value / gibibyte / (730 * 60), "GiB-months")
            case "ReadThroughput": Usage(cluster, "reads", value * seconds / gibibyte, "GiB")
            case "WriteThroughput": Usage(cluster, "writes", value * seconds / gibibyte, "GiB")
            default: nil
            }
        }
        let running = Set(observed.flatMap(\.instances).filter(\.isAvailable).map(\.id))
        for instance in instances.values
        where running.contains(instance.planeID) && instance.instanceClass != InstanceClass.serverless {
            used.append(Usage(instance.cluster, instance.instanceClass, 1 / 60, "hours"))
        }
        return used.filter { $0.amount > 0 }
    }
}
