// SPDX-License-Identifier: Apache-2.0

/// How many readers a cluster is to have: so many that their load, spread evenly, is at most what each policy aims at.
///
/// One policy is enough for more of them, and it takes all for fewer:
/// <https://docs.aws.amazon.com/autoscaling/application/userguide/target-tracking-scaling-policy-overview.html>.
package struct TargetTracking: Sendable {
    /// What a policy finds.
    package struct Demand: Sendable {
        /// The readers' newest average divided by the policy's value; nil: there is none since their number has changed.
        package var ratio: Double?
        /// What calls for more readers, and what for fewer: an alarm that is raised, whose cooldown is over.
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

    /// - Parameter removable: how many of the readers may go
    package init(readers: Int, removable: Int, allowed: ClosedRange<Int>) {
        self.readers = readers
        let least = max(allowed.lowerBound, readers - removable)
        self.allowed = least...max(least, allowed.upperBound)
    }

    /// Nil: there are as many as there are to be.
    package func change(for demands: [Demand]) -> Change? {
        if readers < allowed.lowerBound {
            return change(to: readers, "minimum capacity was set to \(allowed.lowerBound)")
        }
        if readers > allowed.upperBound { return change(to: readers, "maximum capacity was lowered") }
        let highs = demands.compactMap { demand in demand.high.flatMap { change(to: needed(by: demand), $0) } }
        if let most = highs.max(by: { $0.readers < $1.readers }), most.readers > readers { return most }
        let voters = demands.filter(\.scalesIn)
        guard let cause = voters.first?.low, voters.allSatisfy({ $0.low != nil }) else { return nil }
        // Without a reader there would be no metric that calls for one.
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
