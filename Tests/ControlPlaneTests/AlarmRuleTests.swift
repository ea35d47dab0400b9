// SPDX-License-Identifier: Apache-2.0

import ControlPlane
import Testing

/// The tables of AWS's guide: `0` is within the threshold, `X` beyond it, `-` missing; the newest is on the right.
@Suite struct AlarmRuleTests {
    private static let treatments: [AlarmRule.MissingData] = [.missing, .ignore, .breaching, .notBreaching]

    private static func evaluate(_ points: String, _ count: Int, _ missing: AlarmRule.MissingData) -> AlarmRule.Verdict
    {
        let rule = AlarmRule(
            comparison: .greater, threshold: 5, evaluationPeriods: 3, datapointsToAlarm: count, missingData: missing)
        let values = points.split(separator: " ").map { point -> Double? in point == "-" ? nil : point == "X" ? 6 : 5 }
        return rule.evaluate(values.reversed())
    }

    /// Datapoints, and what each treatment of missing ones leads to, in the order of `treatments`; nil: the state stays.
    private static let threeOfThree: [(String, [AlarmRecord.State?])] = [
        ("0 - X - X", [.ok, .ok, .ok, .ok]), ("0 - - - -", [.ok, .ok, .ok, .ok]),
        ("- - - - -", [.insufficientData, nil, .alarm, .ok]), ("0 X X - X", [.alarm, .alarm, .alarm, .alarm]),
        ("- - X - -", [.alarm, nil, .alarm, .ok]), ("- - - - X", [nil, nil, .alarm, .ok]),
    ]

    @Test(arguments: threeOfThree)
    func `a three-of-three alarm treats missing data as AWS does`(points: String, expected: [AlarmRecord.State?]) {
        #expect(Self.treatments.map { Self.evaluate(points, 3, $0).state } == expected)
    }

    private static let twoOfThree: [(String, [AlarmRecord.State?])] = [
        ("0 - X - X", [.alarm, .alarm, .alarm, .alarm]), ("0 0 X 0 X", [.alarm, .alarm, .alarm, .alarm]),
        ("0 - X - -", [.ok, .ok, .alarm, .ok]), ("- - - - 0", [.ok, .ok, .alarm, .ok]),
        ("- - - X -", [.alarm, nil, .alarm, .ok]), ("X X 0 0 X", [.ok, .ok, .ok, .ok]),
    ]

    @Test(arguments: twoOfThree)
    func `a two-of-three alarm treats missing data as AWS does`(points: String, expected: [AlarmRecord.State?]) {
        #expect(Self.treatments.map { Self.evaluate(points, 2, $0).state } == expected)
    }

    @Test func `the newest available datapoints are counted`() {
        let verdict = Self.evaluate("X 0 - X -", 2, .missing)
        #expect(verdict.state == .alarm && verdict.breaching == 2 && verdict.counted == [1, 3, 4])
    }

    private static let comparisons: [(AlarmRule.Comparison, [Bool])] = [
        (.greater, [false, false, true]), (.greaterOrEqual, [false, true, true]),
        (.less, [true, false, false]), (.lessOrEqual, [true, true, false]),
    ]

    @Test(arguments: comparisons)
    func `comparisons include or exclude the threshold`(comparison: AlarmRule.Comparison, expected: [Bool]) {
        let rule = AlarmRule(
            comparison: comparison, threshold: 5, evaluationPeriods: 1, datapointsToAlarm: 1, missingData: .missing)
        #expect([4, 5, 6].map { rule.isBreaching($0) } == expected)
    }
}
