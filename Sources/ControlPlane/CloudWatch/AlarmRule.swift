// SPDX-License-Identifier: Apache-2.0

/// When an alarm is what: M of the last N datapoints beyond a threshold, some of which may be missing.
///
/// More periods are looked at than are needed (`range`), and the newest datapoints that exist count. Only as many as are still
/// missing then are treated as the alarm says. The tables in
/// <https://docs.aws.amazon.com/AmazonCloudWatch/latest/monitoring/alarms-and-missing-data.html> are this rule's tests.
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

    /// What an evaluation has found.
    package struct Verdict: Equatable, Sendable {
        /// Nil: it stays as it is.
        package var state: AlarmRecord.State?
        /// How many datapoints are beyond the threshold, of those that count.
        package var breaching = 0
        /// The places of those that count, the newest first; 0 is the newest period.
        package var counted: [Int] = []
    }

    /// Periods that are looked at beside those that are needed.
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

    /// How many periods an evaluation wants to see.
    package var range: Int { evaluationPeriods + Self.spare }

    package func isBreaching(_ value: Double) -> Bool {
        switch comparison {
        case .greaterOrEqual: value >= threshold
        case .greater: value > threshold
        case .less: value < threshold
        case .lessOrEqual: value <= threshold
        }
    }

    /// - Parameter datapoints: of the newest periods, the newest first; nil is one that has none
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
            verdict.state = state(
                breaching, absent, oldest: counted.last?.0, isAllBreaching: breaching == counted.count)
        }
        return verdict
    }

    /// The state when what exists does not decide.
    private func state(_ breaching: Int, _ absent: Int, oldest: Int?, isAllBreaching: Bool) -> AlarmRecord.State? {
        switch missingData {
        case .breaching: return breaching + absent >= datapointsToAlarm ? .alarm : .ok
        case .notBreaching: return .ok
        case .missing, .ignore:
            guard isAllBreaching else { return .ok }
            guard missingData == .missing else { return nil }
            guard let oldest else { return .insufficientData }
            // A first bad datapoint is no alarm before M periods had the time to say otherwise.
            return oldest + 1 >= datapointsToAlarm ? .alarm : nil
        }
    }
}
