// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol

/// A metric alarm's configuration and current state.
package struct AlarmRecord: StateRecord {
    package static let kind = "metricAlarm"
    static let initialReason = "Unchecked: Initial alarm creation"

    package enum State: String, Codable, Sendable {
        case ok = "OK"
        case alarm = "ALARM"
        case insufficientData = "INSUFFICIENT_DATA"
    }

    package struct Dimension: Codable, Equatable, Sendable {
        package var name: String
        package var value: String
    }

    /// The topics to notify when the alarm enters each state, or the scaling policy that the alarm belongs to.
    package struct Actions: Codable, Equatable, Sendable {
        package var ok: [String] = []
        package var alarm: [String] = []
        package var insufficientData: [String] = []
    }

    /// Its name.
    package var id: String
    package var description: String?
    package var actions: Actions
    package var hasActions: Bool
    package var namespace: String
    package var metric: String
    package var dimensions: [Dimension]
    /// `Average`, `p99` and so on.
    package var statistic: String
    package var unit: String?
    /// In seconds, always a whole number of minutes.
    package var period: Int
    package var evaluationPeriods: Int
    /// Nil means `evaluationPeriods`.
    package var datapointsToAlarm: Int?
    package var threshold: Double
    package var comparison: AlarmRule.Comparison
    /// As given; nil means `.missing`.
    package var missingData: AlarmRule.MissingData?
    /// `EvaluateLowSampleCountPercentile`, stored as given. It has no effect.
    package var fewSamples: String?
    package var tags: [Tag]
    /// When the configuration was last set.
    package var configured: Timestamp
    package var state: State
    package var reason: String
    package var reasonData: String?
    /// When the state or reason was last set, and when the state last changed.
    package var updated: Timestamp
    package var changed: Timestamp
    /// True if the alarm has not been evaluated since it was configured, otherwise nil.
    package var isUnchecked: Bool?
}

/// An alarm's state transition. Serves as a history entry and tracks pending notifications.
package struct AlarmChangeRecord: StateRecord {
    package static let kind = "alarmChange"

    /// Sorts chronologically.
    package var id: String
    /// The alarm just after the transition.
    package var alarm: AlarmRecord
    package var old: AlarmRecord.State
    package var date: Timestamp
    /// The topics that have not been notified yet.
    package var undelivered: [String]
}

extension AlarmRecord {
    var rule: AlarmRule {
        AlarmRule(
            comparison: comparison, threshold: threshold, evaluationPeriods: evaluationPeriods,
            datapointsToAlarm: datapointsToAlarm ?? evaluationPeriods, missingData: missingData ?? .missing)
    }

    /// The actions for the current state.
    var topics: [String] {
        guard hasActions else { return [] }
        switch state {
        case .ok: return actions.ok
        case .alarm: return actions.alarm
        case .insufficientData: return actions.insufficientData
        }
    }

    func arn(_ account: Account) -> String { Self.arnPrefix(account) + id }

    static func arnPrefix(_ account: Account) -> String { account.arn(in: "cloudwatch", "alarm:") }
}

extension DesiredState {
    /// The maximum number of transitions kept. They also expire at the same age as events.
    private static let alarmChangesMax = 1000

    /// Sets an alarm's state. If the state changes, records the transition and queues it for the alarm's topics.
    mutating func set(
        _ state: AlarmRecord.State, of alarm: String, reason: String, data: String? = nil, now: Timestamp
    ) {
        guard var record = alarms[alarm] else { return }
        let old = record.state
        record.state = state
        record.reason = reason
        record.reasonData = data
        record.updated = now
        if state != old { record.changed = now }
        alarms[alarm] = record
        guard state != old else { return }
        let last = alarmChanges.keys.max().flatMap { Int64($0) } ?? 0
        let id = EventRecord.id(number: max(last + 1, now.milliseconds * 1000))
        var topics: [String] = []
        for topic in record.topics where Topics.isTopic(topic) && !topics.contains(topic) { topics.append(topic) }
        alarmChanges[id] = AlarmChangeRecord(id: id, alarm: record, old: old, date: now, undelivered: topics)
        let oldest = now.seconds - Self.eventSeconds
        for change in alarmChanges.values where change.date.seconds < oldest { alarmChanges[change.id] = nil }
        if alarmChanges.count > Self.alarmChangesMax, let first = alarmChanges.keys.min() { alarmChanges[first] = nil }
    }
}
