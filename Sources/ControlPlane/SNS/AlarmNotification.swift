// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation

/// An alarm's state change, in the format that CloudWatch publishes to SNS.
struct AlarmNotification {
    let change: AlarmChangeRecord
    let account: Account

    func message() throws -> TopicMessage {
        let subject = "\(change.alarm.state.rawValue): \"\(change.alarm.id)\" in \(region)"
        return TopicMessage(date: change.date, subject: subject, text: try TopicMessage.json(content))
    }

    private var region: String { account.region == "us-east-1" ? "US East (N. Virginia)" : account.region }

    private var content: [String: Any] {
        let alarm = change.alarm
        return [
            "AlarmName": alarm.id, "AlarmDescription": Self.orNull(alarm.description), "AlarmArn": alarm.arn(account),
            "AWSAccountId": account.id, "Region": region,
            "AlarmConfigurationUpdatedTimestamp": AlarmReason.long(alarm.configured),
            "NewStateValue": alarm.state.rawValue, "OldStateValue": change.old.rawValue,
            "NewStateReason": alarm.reason, "StateChangeTime": AlarmReason.long(change.date),
            "OKActions": alarm.actions.ok, "AlarmActions": alarm.actions.alarm,
            "InsufficientDataActions": alarm.actions.insufficientData, "Trigger": trigger,
        ]
    }

    private var trigger: [String: Any] {
        let alarm = change.alarm
        var fields: [String: Any] = [
            "MetricName": alarm.metric, "Namespace": alarm.namespace, "Unit": Self.orNull(alarm.unit),
            "Dimensions": alarm.dimensions.map { ["name": $0.name, "value": $0.value] }, "Period": alarm.period,
            "EvaluationPeriods": alarm.evaluationPeriods, "ComparisonOperator": alarm.comparison.rawValue,
            "Threshold": alarm.threshold, "TreatMissingData": alarm.missingData?.rawValue ?? "",
            "EvaluateLowSampleCountPercentile": alarm.fewSamples ?? "",
        ]
        if let count = alarm.datapointsToAlarm { fields["DatapointsToAlarm"] = count }
        if alarm.statistic.hasPrefix("p") {
            fields["StatisticType"] = "ExtendedStatistic"
            fields["ExtendedStatistic"] = alarm.statistic
        } else {
            fields["StatisticType"] = "Statistic"
            fields["Statistic"] = Self.capitals(alarm.statistic)
        }
        return fields
    }

    private static func orNull(_ text: String?) -> Any {
        guard let text else { return NSNull() }
        return text
    }

    /// `SAMPLE_COUNT`
    private static func capitals(_ name: String) -> String {
        name == "SampleCount" ? "SAMPLE_COUNT" : name.uppercased()
    }
}
