// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation

/// The reason for an alarm's state, in human-readable and machine-readable form.
struct AlarmReason {
    /// The statistic's value for one period.
    struct Datapoint: Sendable {
        var start: Timestamp
        var value: Double
    }

    /// Keeps `data` to a reasonable length.
    private static let datapointsMax = 100

    let text: String
    /// JSON, as `StateReasonData`.
    let data: String?

    /// - Parameter datapoints: the datapoints that the verdict is based on
    init(_ alarm: AlarmRecord, _ verdict: AlarmRule.Verdict, _ datapoints: [Datapoint?]) {
        let counted = verdict.counted.compactMap { datapoints[$0] }
        let rule = alarm.rule
        let title = verdict.state == .insufficientData ? "Insufficient Data" : "Threshold Crossed"
        let absent = rule.evaluationPeriods - counted.count
        var parts: [String] = []
        if !counted.isEmpty {
            let list = counted.map { "\($0.value) (\(Self.short($0.start)))" }.joined(separator: ", ")
            parts.append(
                "\(verdict.breaching) out of the last \(counted.count) datapoints [\(list)] were "
                    + "\(Self.phrase(rule.comparison)) the threshold (\(rule.threshold)), "
                    + "with \(rule.datapointsToAlarm) required for ALARM")
        }
        if absent > 0 { parts.append("\(absent) missing datapoints were treated as [\(rule.missingData.rawValue)]") }
        text = String("\(title): \(parts.joined(separator: "; ")).".prefix(1023))
        let facts: [String: Any] = [
            "version": "1.0", "queryDate": Self.long(.now), "statistic": alarm.statistic, "period": alarm.period,
            "threshold": alarm.threshold,
            "recentDatapoints": counted.prefix(Self.datapointsMax).reversed().map(\.value),
        ]
        data = (try? JSONSerialization.data(withJSONObject: facts, options: .sortedKeys)).map {
            String(decoding: $0, as: UTF8.self)
        }
    }

    private static func phrase(_ comparison: AlarmRule.Comparison) -> String {
        switch comparison {
        case .greaterOrEqual: "greater than or equal to"
        case .greater: "greater than"
        case .less: "less than"
        case .lessOrEqual: "less than or equal to"
        }
    }

    /// `20/12/26 14:03:00`
    private static func short(_ time: Timestamp) -> String {
        let text = Array(time.iso8601)
        return "\(String(text[8..<10]))/\(String(text[5..<7]))/\(String(text[2..<4])) \(String(text[11..<19]))"
    }

    /// `2026-12-20T14:03:00.000+0000`, the format that CloudWatch uses outside the API.
    static func long(_ time: Timestamp) -> String { "\(time.iso8601.dropLast())+0000" }
}
