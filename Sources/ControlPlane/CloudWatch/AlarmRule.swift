// SPDX-License-Identifier: Apache-2.0

/// Decides an alarm's state: whether M of the last N datapoints, some of which may be missing, breach a threshold.
///
/// The rule examines more than N periods (`range`) and counts the newest datapoints that exist. The alarm's
/// missing-data treatment applies only to the remaining shortfall. The tests come from the tables in
/// <https://docs.aws.amazon.com/AmazonCloudWatch/latest/monitoring/alarms-and-missing-data.html>.
package struct AlarmRule: Sendable {
    package enum Comparison: String, Codable, Sendable {
        case greaterOrEqual = "GreaterThanOrEqualToThreshold"
        case greater = "GreaterThanThreshold"
        case less = "LessThanThreshold"
        case lessOrEqual = "LessThanOrEqualToThreshold"
    }

    package enum MissingData: String, Codable, Sendable {
        case missing, ignore, breaching, notBreaching
    }

    /// The result of an evaluation.
    package struct Verdict: Equatable, Sendable {
        /// Nil if the alarm keeps its state.
        package var state: AlarmRecord.State?
        /// How many of the counted datapoints breach the threshold.
        package var breaching = 0
        /// The indices of the counted datapoints, newest first; 0 is the newest period.
        package var counted: [Int] = []
        /// Whether the treatment of missing data has decided.
        package var isAssumed = false
    }

    /// How many periods are examined beyond `evaluationPeriods`.
    private static let spare = 2

    package var comparison: Comparison
    package var threshold: Double
    /// N
    package var evaluationPeriods: Int
    /// M
    package var datapointsToAlarm: Int
    package var missingData: MissingData

    package init(
        comparison: Comparison, threshold: Double, evaluationPeriods: Int, datapointsToAlarm: Int,
        missingData: MissingData
    ) {
        self.comparison = comparison
        self.threshold = threshold
        self.evaluationPeriods = evaluationPeriods
        self.datapointsToAlarm = datapointsToAlarm
        self.missingData = missingData
    }

    /// How many periods an evaluation examines.
    package var range: Int { evaluationPeriods + Self.spare }

    package func isBreaching(_ value: Double) -> Bool {
        switch comparison {
        case .greaterOrEqual: value >= threshold
        case .greater: value > threshold
        case .less: value < threshold
        case .lessOrEqual: value <= threshold
        }
    }

    /// - Parameter datapoints: one per period, newest first; nil for a period without data
    package func evaluate(_ datapoints: [Double?]) -> Verdict {
        let existing = datapoints.enumerated().compactMap { place, value in value.map { (place, isBreaching($0)) } }
        let counted = existing.prefix(evaluationPeriods)
        let breaching = counted.filter { $0.1 }.count
        let absent = evaluationPeriods - counted.count
        var verdict = Verdict(state: nil, breaching: breaching, counted: counted.map { $0.0 })
        if breaching >= datapointsToAlarm {
            verdict.state = .alarm
        } else if absent == 0 {
            verdict.state = .ok
        } else {
            verdict.isAssumed = true
            verdict.state = state(
                breaching, absent, oldest: counted.last?.0, isAllBreaching: breaching == counted.count)
        }
        return verdict
    }

    /// The state when the existing datapoints are inconclusive.
    private func state(_ breaching: Int, _ absent: Int, oldest: Int?, isAllBreaching: Bool) -> AlarmRecord.State? {
        switch missingData {
        case .breaching: return breaching + absent >= datapointsToAlarm ? .alarm : .ok
        case .notBreaching: return .ok
        case .missing, .ignore:
            guard isAllBreaching else { return .ok }
            guard missingData == .missing else { return nil }
            guard let oldest else { return .insufficientData }
            // The first breaching datapoint does not raise the alarm until it is M periods old.
            return oldest + 1 >= datapointsToAlarm ? .alarm : nil
        }
    }
}
