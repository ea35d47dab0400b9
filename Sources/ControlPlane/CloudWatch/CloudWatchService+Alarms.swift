// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation

/// Alarms. `MetricWatch` evaluates them, and `TopicDelivery` notifies their topics.
extension CloudWatchService {
    static let alarmHandlers: [String: Handler] = [
        "PutMetricAlarm": { try await $0.putAlarm($1) },
        "DescribeAlarms": { try $0.describeAlarms($1) },
        "DescribeAlarmsForMetric": { try $0.describeAlarmsForMetric($1) },
        "DescribeAlarmHistory": { try $0.describeHistory($1) },
        "DeleteAlarms": { try await $0.deleteAlarms($1) },
        "SetAlarmState": { try await $0.setState($1) },
        "EnableAlarmActions": { try await $0.setActions($1, isEnabled: true) },
        "DisableAlarmActions": { try await $0.setActions($1, isEnabled: false) },
    ]

    private static let usualPageSize = 50
    private static let topicsMax = 5

    // MARK: - Setting up

    private func putAlarm(_ input: Input) async throws -> AWSValue {
        try input.refuse(["Metrics", "ThresholdMetricId", "EvaluationCriteria", "EvaluationInterval"])
        let wanted = try alarm(input)
        try await keeper.update { state in
            var alarm = wanted
            if let old = state.alarms[alarm.id] {
                // An updated alarm keeps its tags, and keeps its state until the next evaluation.
                (alarm.state, alarm.reason, alarm.reasonData) = (old.state, old.reason, old.reasonData)
                (alarm.updated, alarm.changed, alarm.tags) = (old.updated, old.changed, old.tags)
                // The request may have used an equivalent Unicode spelling.
                alarm.id = old.id
            } else if state.alarms.count >= Quota.alarms {
                throw fault("LimitExceededFault", "The quota of \(Quota.alarms) alarms has been reached.")
            }
            state.alarms[alarm.id] = alarm
        }
        return [:]
    }

    private func alarm(_ input: Input) throws(AWSError) -> AlarmRecord {
        let name = try input.required("AlarmName")
        try input.limit(["AlarmName": 255, "AlarmDescription": 1024, "Namespace": 255, "MetricName": 255, "Unit": 255])
        guard !name.utf8.contains(where: { $0 < 32 }) else {
            throw .invalidValue("AlarmName must not contain control characters.")
        }
        let statistic = try self.statistic(input)
        let period = try Self.period(input.integer("Period"))
        guard let threshold = input.double("Threshold"), threshold.isFinite else {
            throw .missingParameter("Threshold")
        }
        guard let comparison = AlarmRule.Comparison(rawValue: try input.required("ComparisonOperator")) else {
            throw .invalidValue(
                "ComparisonOperator must be a static threshold operator: anomaly detection is not supported.")
        }
        guard let periods = try input.integer("EvaluationPeriods", in: 1...1440) else {
            throw .missingParameter("EvaluationPeriods")
        }
        let days = period < 3600 ? 1 : 7
        guard periods * period <= days * 86400 else {
            throw .invalidValue(
                "Period times EvaluationPeriods must be at most a day, or a week if Period is an hour or more.")
        }
        let missingData = input.string("TreatMissingData").flatMap { AlarmRule.MissingData(rawValue: $0) }
        guard missingData != nil || !input.has("TreatMissingData") else {
            throw .invalidValue("TreatMissingData must be one of: missing, ignore, breaching or notBreaching.")
        }
        let fewSamples = input.string("EvaluateLowSampleCountPercentile")
        guard fewSamples == nil || fewSamples == "evaluate" else {
            throw .invalidValue("EvaluateLowSampleCountPercentile supports only the value `evaluate` in this region.")
        }
        let now = Timestamp.now
        return AlarmRecord(
            id: name, description: input.string("AlarmDescription"),
            actions: AlarmRecord.Actions(
                ok: try topics("OKActions", input), alarm: try topics("AlarmActions", input),
                insufficientData: try topics("InsufficientDataActions", input)),
            hasActions: input.boolean("ActionsEnabled") ?? true, namespace: try input.required("Namespace"),
            metric: try input.required("MetricName"),
            dimensions: try input.dimensions().sorted { $0.key < $1.key }.map {
                AlarmRecord.Dimension(name: $0.key, value: $0.value)
            },
            statistic: statistic, unit: input.string("Unit"), period: period, evaluationPeriods: periods,
            datapointsToAlarm: try input.integer("DatapointsToAlarm", in: 1...periods), threshold: threshold,
            comparison: comparison, missingData: missingData, fewSamples: fewSamples, tags: try input.tags(),
            configured: now,
            state: .insufficientData, reason: AlarmRecord.initialReason, reasonData: nil, updated: now, changed: now,
            isUnchecked: true)
    }

    private func statistic(_ input: Input) throws(AWSError) -> String {
        let names = [input.string("Statistic"), input.string("ExtendedStatistic")].compactMap { $0 }
        guard names.count == 1 else {
            throw .invalidCombination("Specify exactly one of Statistic and ExtendedStatistic.")
        }
        _ = try Self.statistic(names[0])
        return names[0]
    }

    private func topics(_ name: String, _ input: Input) throws(AWSError) -> [String] {
        let topics = input.strings(name) ?? []
        guard topics.count <= Self.topicsMax else {
            throw .invalidValue("\(name) can contain at most \(Self.topicsMax) topics.")
        }
        for topic in topics where !Topics.isTopic(topic) {
            throw .invalidValue("\(name): \(topic.prefix(200)) is not an SNS topic. Other actions are not supported.")
        }
        return topics
    }

    private func deleteAlarms(_ input: Input) async throws -> AWSValue {
        let names = try input.strings("AlarmNames", countMax: 100)
        try await keeper.update { state in
            for name in names {
                guard state.alarms.removeValue(forKey: name) != nil else { throw unknown(name) }
            }
        }
        return [:]
    }

    private func setState(_ input: Input) async throws -> AWSValue {
        let name = try input.required("AlarmName")
        guard let wanted = AlarmRecord.State(rawValue: try input.required("StateValue")) else {
            throw AWSError.invalidValue("StateValue must be OK, ALARM or INSUFFICIENT_DATA.")
        }
        try input.limit(["StateReason": 1023, "StateReasonData": 4000])
        let (reason, data) = (input.string("StateReason") ?? "", input.string("StateReasonData"))
        if let data, (try? JSONSerialization.jsonObject(with: Data(data.utf8))) == nil {
            throw fault("InvalidFormatFault", "StateReasonData is not JSON.")
        }
        try await keeper.update { state in
            guard state.alarms[name] != nil else { throw unknown(name) }
            state.set(wanted, of: name, reason: reason, data: data, now: .now)
        }
        return [:]
    }

    private func setActions(_ input: Input, isEnabled: Bool) async throws -> AWSValue {
        let names = try input.strings("AlarmNames", countMax: 100)
        try await keeper.update { state in
            for name in names { state.alarms[name]?.hasActions = isEnabled }
        }
        return [:]
    }

    private func unknown(_ name: String) -> AWSError {
        fault("ResourceNotFound", "There is no alarm \(name.prefix(255)).")
    }

    // MARK: - Describing

    private func describeAlarms(_ input: Input) throws -> AWSValue {
        try input.refuse(["ChildrenOfAlarmName", "ParentsOfAlarmName"])
        var answer: AWSValue = ["MetricAlarms": []]
        let types = input.strings("AlarmTypes") ?? []
        if types.isEmpty || types.contains("MetricAlarm") {
            let names = try input.strings("AlarmNames", countMax: 100)
            let (prefix, action) = (input.string("AlarmNamePrefix") ?? "", input.string("ActionPrefix"))
            let state = input.string("StateValue")
            let found = keeper.state.alarms.values.filter { alarm in
                guard names.isEmpty || names.contains(alarm.id), alarm.id.hasPrefix(prefix) else { return false }
                let topics = alarm.actions.ok + alarm.actions.alarm + alarm.actions.insufficientData
                guard action.map({ action in topics.contains { $0.hasPrefix(action) } }) ?? true else { return false }
                return state == nil || state == alarm.state.rawValue
            }
            answer = try page(input).answer(found, as: "MetricAlarms", key: \.id, describe)
        }
        return answer.with(["CompositeAlarms": []])
    }

    private func page(_ input: Input) throws(AWSError) -> Page {
        try Page(input, Self.pages(usualSize: Self.usualPageSize))
    }

    private func describeAlarmsForMetric(_ input: Input) throws -> AWSValue {
        let (name, space) = (try input.required("MetricName"), try input.required("Namespace"))
        let dimensions = try input.dimensions()
        let statistic = input.string("Statistic") ?? input.string("ExtendedStatistic")
        let found = keeper.state.alarms.values.filter { alarm in
            guard alarm.metric == name, alarm.namespace == space else { return false }
            guard Dictionary(alarm.dimensions.map { ($0.name, $0.value) }, uniquingKeysWith: { $1 }) == dimensions
            else {
                return false
            }
            return (statistic ?? alarm.statistic) == alarm.statistic
                && (input.integer("Period") ?? alarm.period) == alarm.period
                && (input.string("Unit") ?? alarm.unit) == alarm.unit
        }
        return ["MetricAlarms": .list(found.sorted { $0.id < $1.id }.map { describe($0) })]
    }

    private func describe(_ alarm: AlarmRecord) -> AWSValue {
        var fields: [String: AWSValue] = [
            "AlarmName": .string(alarm.id), "AlarmArn": .string(alarm.arn(account)),
            "AlarmConfigurationUpdatedTimestamp": .timestamp(alarm.configured),
            "ActionsEnabled": .boolean(alarm.hasActions), "OKActions": AWSValue(alarm.actions.ok),
            "AlarmActions": AWSValue(alarm.actions.alarm),
            "InsufficientDataActions": AWSValue(alarm.actions.insufficientData),
            "StateValue": .string(alarm.state.rawValue), "StateReason": .string(alarm.reason),
            "StateUpdatedTimestamp": .timestamp(alarm.updated),
            "StateTransitionedTimestamp": .timestamp(alarm.changed), "MetricName": .string(alarm.metric),
            "Namespace": .string(alarm.namespace),
            "Dimensions": MetricName.list(alarm.dimensions.map { (name: $0.name, value: $0.value) }),
            "Period": .integer(Int64(alarm.period)), "EvaluationPeriods": .integer(Int64(alarm.evaluationPeriods)),
            "Threshold": .double(alarm.threshold), "ComparisonOperator": .string(alarm.comparison.rawValue),
        ]
        fields[alarm.statistic.hasPrefix("p") ? "ExtendedStatistic" : "Statistic"] = .string(alarm.statistic)
        if let text = alarm.description { fields["AlarmDescription"] = .string(text) }
        if let unit = alarm.unit { fields["Unit"] = .string(unit) }
        if let count = alarm.datapointsToAlarm { fields["DatapointsToAlarm"] = .integer(Int64(count)) }
        if let treatment = alarm.missingData { fields["TreatMissingData"] = .string(treatment.rawValue) }
        if let text = alarm.fewSamples { fields["EvaluateLowSampleCountPercentile"] = .string(text) }
        if let data = alarm.reasonData { fields["StateReasonData"] = .string(data) }
        return .structure(fields)
    }

    /// Changes of state; there is no history of anything else.
    private func describeHistory(_ input: Input) throws -> AWSValue {
        guard ["StateUpdate", nil].contains(input.string("HistoryItemType")) else { return ["AlarmHistoryItems": []] }
        let (start, end) = (input.timestamp("StartDate"), input.timestamp("EndDate"))
        let name = input.string("AlarmName")
        let found = keeper.state.alarmChanges.values.filter { change in
            guard name == nil || name == change.alarm.id else { return false }
            return (start ?? change.date) <= change.date && change.date <= (end ?? change.date)
        }
        let isDescending = input.string("ScanBy") != "TimestampAscending"
        return try page(input).answer(found, as: "AlarmHistoryItems", isDescending: isDescending, key: \.id, describe)
    }

    private func describe(_ change: AlarmChangeRecord) throws -> AWSValue {
        let (old, new) = (change.old.rawValue, change.alarm.state.rawValue)
        let data: [String: Any] = [
            "version": "1.0", "oldState": ["stateValue": old],
            "newState": ["stateValue": new, "stateReason": change.alarm.reason],
        ]
        return [
            "AlarmName": .string(change.alarm.id), "AlarmType": "MetricAlarm", "Timestamp": .timestamp(change.date),
            "HistoryItemType": "StateUpdate", "HistorySummary": .string("Alarm updated from \(old) to \(new)"),
            "HistoryData": .string(try TopicMessage.json(data)),
        ]
    }
}
