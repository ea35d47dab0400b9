// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation

/// Listing metrics and reading their history.
extension CloudWatchService {
    static let metricHandlers: [String: Handler] = [
        "ListMetrics": { try await $0.listMetrics($1) },
        "GetMetricStatistics": { try await $0.metricStatistics($1) },
        "GetMetricData": { try await $0.metricData($1) },
    ]

    private static let metricsPerPage = 500
    private static let minutesListed: Int64 = 14 * 1440
    private static let minutesRecent: Int64 = 180
    private static let datapointsMax = 1440
    /// The limit across all queries of one `GetMetricData` call.
    private static let valuesMax = 100_800
    private static let queriesMax = 500

    private func listMetrics(_ input: Input) async throws -> AWSValue {
        let now = Timestamp.now.seconds / 60
        let minutes = input.string("RecentlyActive") == "PT3H" ? Self.minutesRecent : Self.minutesListed
        let filters = (input.structures("Dimensions") ?? []).map { ($0.string("Name") ?? "", $0.string("Value")) }
        let (namespace, name) = (input.string("Namespace"), input.string("MetricName"))
        guard namespace == nil || namespace == MetricName.namespace else { return ["Metrics": []] }
        let found = try await store.metrics(since: now - minutes).filter { metric in
            guard name == nil || name == metric.name else { return false }
            return filters.allSatisfy { filter in
                metric.dimensions.contains { $0.name == filter.0 && (filter.1 == nil || filter.1 == $0.value) }
            }
        }
        let items = found.map { metric -> (key: String, value: AWSValue) in
            let dimensions = metric.dimensions.map { "\($0.name)=\($0.value)" }.joined(separator: ",")
            return (key: "\(metric.name) \(dimensions)", value: Self.describe(metric))
        }
        let page = try Page(input, Self.pages(usualSize: Self.metricsPerPage))
        return page.answer(items, as: "Metrics", key: \.key, \.value)
    }

    private static func describe(_ metric: MetricName) -> AWSValue {
        [
            "Namespace": .string(MetricName.namespace), "MetricName": .string(metric.name),
            "Dimensions": MetricName.list(metric.dimensions),
        ]
    }

    // MARK: - Statistics

    /// A query for one metric.
    private struct Question {
        var metric: MetricName?
        /// Minutes.
        var period: Int64
        var unit: String?
        /// Minutes since 1970.
        var range: Range<Int64>

        var periods: Int { Int((range.upperBound - range.lowerBound + period - 1) / period) }
    }

    /// - Parameters:
    ///   - metric: supplies the name, namespace and dimensions
    ///   - input: supplies the time range
    private func question(
        _ metric: Input, period: Int?, unit: String?, _ input: Input
    ) throws(AWSError) -> Question {
        let period = Int64(try Self.period(period) / 60)
        guard let start = input.timestamp("StartTime"), let end = input.timestamp("EndTime"), start < end else {
            throw .invalidValue("The parameter StartTime must be less than the parameter EndTime.")
        }
        let name = try metric.required("MetricName")
        let first = start.seconds / 60
        return Question(
            metric: MetricName(
                name, namespace: try metric.required("Namespace"), dimensions: try metric.dimensions()),
            period: period, unit: unit, range: first..<max(first + 1, (end.seconds + 59) / 60))
    }

    /// Validates a period in seconds. Samples are taken once a minute.
    static func period(_ seconds: Int?) throws(AWSError) -> Int {
        guard let seconds, seconds > 0, seconds % 60 == 0, seconds <= 86400 * 7 else {
            throw .invalidValue("The parameter Period must be a multiple of 60, and at most 7 days.")
        }
        return seconds
    }

    static func statistic(_ name: String) throws(AWSError) -> MetricStatistic {
        guard let found = MetricStatistic(name) else {
            throw .invalidValue(
                "\(name.prefix(100)) is not one of SampleCount, Average, Sum, Minimum, Maximum and p0 to p100.")
        }
        return found
    }

    /// The periods that have samples, oldest first, and their unit.
    private func points(_ question: Question) async throws -> (points: [MetricPoints.Point], unit: String?) {
        guard let metric = question.metric else { return ([], nil) }
        let samples = try await store.samples(of: metric, in: question.range, unit: question.unit)
        let points = MetricPoints(samples, minutes: question.period, from: question.range.lowerBound).points
        return (points, samples.first?.unit)
    }

    private func metricStatistics(_ input: Input) async throws -> AWSValue {
        let question = try question(input, period: input.integer("Period"), unit: input.string("Unit"), input)
        let names = try input.strings("Statistics", countMax: 5) + input.strings("ExtendedStatistics", countMax: 10)
        try input.limit(["Statistics": 100, "ExtendedStatistics": 100])
        guard !names.isEmpty else {
            throw AWSError.missingParameter("Statistics or ExtendedStatistics")
        }
        guard question.periods <= Self.datapointsMax else {
            throw AWSError.invalidCombination(
                "You have requested up to \(question.periods) datapoints, which exceeds the limit of "
                    + "\(Self.datapointsMax). Increase the period or reduce the time range.")
        }
        let statistics = try names.map { ($0, try Self.statistic($0)) }
        let (points, unit) = try await points(question)
        let datapoints = points.map { point -> AWSValue in
            var fields: [String: AWSValue] = ["Timestamp": .timestamp(Timestamp(seconds: point.minute * 60))]
            if let unit { fields["Unit"] = .string(unit) }
            var extended: [String: AWSValue] = [:]
            for (name, statistic) in statistics {
                guard let value = statistic.value(of: point.samples) else { continue }
                if case .percentile = statistic {
                    extended[name] = .double(value)
                } else {
                    fields[name] = .double(value)
                }
            }
            if !extended.isEmpty { fields["ExtendedStatistics"] = .structure(extended) }
            return .structure(fields)
        }
        return ["Label": .string(try input.required("MetricName")), "Datapoints": .list(datapoints)]
    }

    private func metricData(_ input: Input) async throws -> AWSValue {
        let queries = input.structures("MetricDataQueries") ?? []
        guard (1...Self.queriesMax).contains(queries.count) else {
            throw AWSError.invalidValue("MetricDataQueries must contain 1 to \(Self.queriesMax) queries.")
        }
        var wanted: [(query: Input, question: Question, statistic: MetricStatistic)] = []
        for query in queries {
            guard let stat = query.structure("MetricStat"), let metric = stat.structure("Metric") else {
                throw AWSError.invalidValue(
                    "The query \(query.string("Id") ?? "") has no MetricStat. Expressions are not supported.")
            }
            let question = try question(metric, period: stat.integer("Period"), unit: stat.string("Unit"), input)
            wanted.append((query, question, try Self.statistic(try stat.required("Stat"))))
        }
        wanted = wanted.filter { $0.query.boolean("ReturnData") != false }
        let limit = min(input.integer("MaxDatapoints") ?? Self.valuesMax, Self.valuesMax)
        guard wanted.reduce(0, { $0 + $1.question.periods }) <= limit else {
            throw AWSError.invalidCombination(
                "The queries request more than \(limit) datapoints. Increase the periods or reduce the time range.")
        }
        var results: [AWSValue] = []
        for (query, question, statistic) in wanted {
            var values = try await points(question).points.compactMap { point in
                statistic.value(of: point.samples).map { (minute: point.minute, value: $0) }
            }
            if input.string("ScanBy") != "TimestampAscending" { values.reverse() }
            let times = values.map { AWSValue.timestamp(Timestamp(seconds: $0.minute * 60)) }
            results.append([
                "Id": .string(query.string("Id") ?? ""),
                "Label": .string(query.string("Label") ?? question.metric?.name ?? ""), "StatusCode": "Complete",
                "Timestamps": .list(times), "Values": .list(values.map { AWSValue.double($0.value) }),
            ])
        }
        return ["MetricDataResults": .list(results)]
    }
}
