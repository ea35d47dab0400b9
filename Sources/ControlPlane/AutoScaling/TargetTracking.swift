// SPDX-License-Identifier: Apache-2.0

/// Computes how many readers a cluster needs for their load, spread evenly, to stay within every policy's target.
///
/// Any one policy can scale out, but all must agree to scale in:
/// <https://docs.aws.amazon.com/autoscaling/application/userguide/target-tracking-scaling-policy-overview.html>.
package struct TargetTracking: Sendable {
    /// The result of evaluating one policy.
    package struct Demand: Sendable {
        /// The readers' latest average divided by the target; nil if there is no sample since the reader count changed.
        package var ratio: Double?
        /// The causes for scaling out and in: each names an alarm that is firing and whose cooldown has elapsed.
        package var high: String?
        package var low: String?
        package var scalesIn: Bool

        package init(ratio: Double?, high: String? = nil, low: String? = nil, scalesIn: Bool = true) {
            self.ratio = ratio
            self.high = high
            self.low = low
            self.scalesIn = scalesIn
        }
    }

    package struct Change: Equatable, Sendable {
        package var readers: Int
        package var cause: String
    }

    private let readers: Int
    private let allowed: ClosedRange<Int>

    /// - Parameter removable: how many of the readers may be removed
    package init(readers: Int, removable: Int, allowed: ClosedRange<Int>) {
        self.readers = readers
        let least = max(allowed.lowerBound, readers - removable)
        self.allowed = least...max(least, allowed.upperBound)
    }

    /// Nil if the reader count should stay the same.
    package func change(for demands: [Demand]) -> Change? {
        if readers < allowed.lowerBound {
            return change(to: readers, "minimum capacity was set to \(allowed.lowerBound)")
        }
        if readers > allowed.upperBound { return change(to: readers, "maximum capacity was lowered") }
        let highs = demands.compactMap { demand in demand.high.flatMap { change(to: needed(by: demand), $0) } }
        if let most = highs.max(by: { $0.readers < $1.readers }), most.readers > readers { return most }
        let voters = demands.filter(\.scalesIn)
        guard let cause = voters.first?.low, voters.allSatisfy({ $0.low != nil }) else { return nil }
        // Keep one reader: with none, there would be no metric to trigger a scale-out.
        let fewer = demands.map(needed).reduce(1, max)
        return fewer < readers ? change(to: fewer, cause) : nil
    }

    private func needed(by demand: Demand) -> Int {
        Int(min(Double(Quota.readersPerCluster), Double(readers) * (demand.ratio ?? 1)).rounded(.up))
    }

    private func change(to wanted: Int, _ cause: String) -> Change? {
        let count = min(max(wanted, allowed.lowerBound), allowed.upperBound)
        return count == readers ? nil : Change(readers: count, cause: cause)
    }
}
