// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol

/// An alarm on a metric, as somebody asked for it, and how it is.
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

    /// Topics that are told when it takes a state, or the scaling policy that it is for.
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
    /// Seconds, whole minutes.
    package var period: Int
    package var evaluationPeriods: Int
    /// Nil: all of them.
    package var datapointsToAlarm: Int?
    package var threshold: Double
    package var comparison: AlarmRule.Comparison
    /// As it was given; nil: missing.
    package var missingData: AlarmRule.MissingData?
    /// `EvaluateLowSampleCountPercentile`, as it was given; it means nothing here.
    package var fewSamples: String?
    package var tags: [Tag]
    /// When somebody set it up so.
    package var configured: Timestamp
    package var state: State
    package var reason: String
    package var reasonData: String?
    /// When state or reason were last set, and when the state was another one before.
    package var updated: Timestamp
    package var changed: Timestamp
    /// Whether it has not been compared since somebody set it up; nil: it has.
    package var isUnchecked: Bool?
}

/// An alarm that has taken another state: its history, and what its topics are still to be told.
package struct AlarmChangeRecord: StateRecord {
    package static let kind = "alarmChange"

    /// Sorts as they happened.
    package var id: String
    /// As it was then.
    package var alarm: AlarmRecord
    package var old: AlarmRecord.State
    package var date: Timestamp
    /// Topics that have not got its message.
    package var undelivered: [String]
}

extension AlarmRecord {
    var rule: AlarmRule {
        AlarmRule(
            comparison: comparison, threshold: threshold, evaluationPeriods: evaluationPeriods,
            datapointsToAlarm: datapointsToAlarm ?? evaluationPeriods, missingData: missingData ?? .missing)
    }

    /// Those of the state that it has.
    var topics: [String] {
        guard hasActions else { return [] }
        switch state {
        case .ok: return actions.ok
        case .alarm: return actions.alarm
        case .insufficientData: return actions.insufficientData
        }
    }

    func arn(_ account: Account) -> String { Self.arnPrefix(account) + id }

    static func arnPrefix(_ account: Account) -> String { "arn:aws:cloudwatch:\(account.region):\(account.id):alarm:" }
}

extension DesiredState {
    /// So many changes of alarms are kept, and none for longer than an event.
    private static let alarmChangesMax = 1000

    /// Sets an alarm's state; another one than before is noted, and goes to the topics that are to be told.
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
