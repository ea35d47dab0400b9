// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines
internal import Keyring

/// Performance Insights: what an instance's sessions were busy with, and what they waited for.
///
/// The calls are those of <https://docs.aws.amazon.com/performance-insights/latest/APIReference/API_Operations.html>.
struct InsightsService: HandlerService {
    /// A call's time range, aligned to whole periods.
    private struct Window {
        let seconds: Range<Int>
        let period: Int

        var aligned: [String: AWSValue] {
            [
                "AlignedStartTime": .timestamp(Timestamp(seconds: Int64(seconds.lowerBound))),
                "AlignedEndTime": .timestamp(Timestamp(seconds: Int64(seconds.upperBound))),
            ]
        }
    }

    /// A `DimensionGroup`.
    private struct Grouping {
        let dimensions: [LoadDimension]
        let limit: Int

        func top(of load: Load) -> [Load.Share] { Array(load.shares(by: dimensions).prefix(limit)) }

        func describe(_ share: Load.Share) -> AWSValue {
            let values = share.values.map { $0.isEmpty ? "Unknown" : String($0.prefix(valueLengthMax)) }
            return .structure(Dictionary(zip(dimensions.map(\.name), values.map(AWSValue.string))) { $1 })
        }
    }

    private static let metrics = ["db.load", "db.sampledload"]
    /// The operations that decrypt samples.
    private static let readingOperations = ["GetResourceMetrics", "DescribeDimensionKeys", "GetDimensionKeyDetails"]
    private static let periods = [1, 60, 300, 3600, 86400]
    /// The default period is the shortest one that yields at most this many points.
    private static let usualPointsMax = 350
    private static let pointsMax = 1500
    private static let valueLengthMax = 500
    private static let pages = Page.Style(size: "MaxResults", sizes: 1...25, usualSize: 25, marker: "NextToken")

    let model = ServiceModel.insights
    let keeper: StateKeeper
    let account: Account
    let recorder: LoadRecorder
    let keys: any KeyPlane

    static let badInput: String? = "InvalidArgumentException"
    static let handlers: [String: Handler] = [
        "GetResourceMetrics": { try await $0.getMetrics($1) },
        "DescribeDimensionKeys": { try await $0.describeKeys($1) },
        "GetDimensionKeyDetails": { try await $0.getDetails($1) },
        "GetResourceMetadata": { service, input in
            ["Identifier": .string(try service.instance(input).resourceID), "Features": [:]]
        },
        "ListAvailableResourceDimensions": { try $0.listDimensions($1) },
        "ListAvailableResourceMetrics": { try $0.listMetrics($1) },
    ]

    func resources(of operation: String, _ input: Input) async throws -> [CallResource] {
        let id = input.string("Identifier") ?? ""
        let instance = keeper.state.instances.values.first { $0.resourceID == id }
        let arn = account.arn(in: "pi", "metrics/rds/\(id)")
        let key = Self.readingOperations.contains(operation) ? instance?.monitoring?.insights?.masterKey : nil
        var found = [CallResource(arn: arn, tags: instance?.tags ?? [])]
        found += try await keys.resources(of: key, for: ["kms:Decrypt"], via: "rds", in: account)
        for index in found.indices { found[index].fault = "NotAuthorizedException" }
        return found
    }

    // MARK: - Load

    private func getMetrics(_ input: Input) async throws -> AWSValue {
        let (instance, window) = (try instance(input), try window(input))
        let queries = input.structures("MetricQueries") ?? []
        guard (1...15).contains(queries.count) else { throw AWSError.invalidValue("Specify 1 to 15 MetricQueries.") }
        let load = try await load(of: instance, window)
        let offset = input.string("PeriodAlignment") == "START_TIME" ? 0 : window.period
        func points(_ counts: Load.Counts) -> AWSValue {
            let starts = stride(from: window.seconds.lowerBound, to: window.seconds.upperBound, by: window.period)
            return .list(
                starts.map { start in
                    var point: [String: AWSValue] = ["Timestamp": .timestamp(Timestamp(seconds: Int64(start + offset)))]
                    point["Value"] = load.looks[start].map { .double(Double(counts[start] ?? 0) / Double($0)) }
                    return .structure(point)
                })
        }
        var list: [AWSValue] = []
        for query in queries {
            let (metric, some) = (try metric(query), try filtered(load, query))
            list.append(["Key": ["Metric": metric], "DataPoints": points(some.shares(by: []).first?.counts ?? [:])])
            guard let grouping = try grouping(query, "GroupBy") else { continue }
            for share in grouping.top(of: some) {
                let key: AWSValue = ["Metric": metric, "Dimensions": grouping.describe(share)]
                list.append(["Key": key, "DataPoints": points(share.counts)])
            }
        }
        return .structure(
            window.aligned.merging(["Identifier": .string(instance.resourceID), "MetricList": .list(list)]) { $1 })
    }

    private func describeKeys(_ input: Input) async throws -> AWSValue {
        let (instance, window) = (try instance(input), try window(input))
        _ = try metric(input)
        try input.refuse(["AdditionalMetrics"])
        guard let keys = try grouping(input, "GroupBy") else { throw AWSError.missingParameter("GroupBy") }
        let load = try filtered(try await load(of: instance, window), input)
        let partitioning = try grouping(input, "PartitionBy")
        let partitions = partitioning?.top(of: load) ?? []
        let both = partitioning.map { load.shares(by: keys.dimensions + $0.dimensions) } ?? []
        let totals = Dictionary(uniqueKeysWithValues: both.map { ($0.values, $0.total) })
        // Ranks with the same number of digits sort correctly as strings.
        let ranked = zip(100..., keys.top(of: load)).map { (rank: "\($0)", share: $1) }
        let page = try Page(input, Self.pages).answer(ranked, as: "Keys", key: \.rank) { _, share in
            var key = ["Dimensions": keys.describe(share), "Total": .double(load.average(share.total))]
            if partitioning != nil {
                key["Partitions"] = .list(
                    partitions.map { .double(load.average(totals[share.values + $0.values] ?? 0)) })
            }
            return .structure(key)
        }
        var answer = window.aligned.merging(page.structure ?? [:]) { $1 }
        if let partitioning {
            answer["PartitionKeys"] = .list(partitions.map { ["Dimensions": partitioning.describe($0)] })
        }
        return .structure(answer)
    }

    /// Returns a statement's full text, searching from the finest series to the one with the longest retention.
    private func getDetails(_ input: Input) async throws -> AWSValue {
        let (instance, id) = (try instance(input), try input.required("GroupIdentifier"))
        try input.refuse("Group", otherThan: LoadDimension.statement.group)
        var detail: [String: AWSValue] = ["Dimension": .string(LoadDimension.statement.name), "Status": "UNAVAILABLE"]
        let now = Int(Timestamp.now.seconds)
        for period in [1, 60, 3600, 86400] {
            let window = Window(seconds: now - Self.pointsMax * period..<now + 1, period: period)
            let sessions = try await load(of: instance, window).found.keys
            guard let found = sessions.first(where: { LoadDimension.statementID.value($0) == id }) else { continue }
            (detail["Value"], detail["Status"]) = (.string(found.statement), "AVAILABLE")
            break
        }
        return ["Dimensions": [.structure(detail)]]
    }

    private func load(of instance: InstanceRecord, _ window: Window) async throws -> Load {
        do {
            return try await recorder.load(of: instance, in: window.seconds, period: window.period)
        } catch let refusal as KeyRefusal {
            throw fault("NotAuthorizedException", "The Performance Insights KMS key cannot be used: \(refusal).")
        }
    }

    // MARK: - Available dimensions and metrics

    private func listDimensions(_ input: Input) throws -> AWSValue {
        _ = try instance(input)
        let groups = Dictionary(grouping: LoadDimension.all, by: \.group).sorted { $0.key < $1.key }.map {
            group, members -> AWSValue in
            ["Group": .string(group), "Dimensions": .list(members.map { ["Identifier": .string($0.name)] })]
        }
        let metrics = Self.metrics.filter { input.strings("Metrics")?.contains($0) == true }
        return ["MetricDimensions": .list(metrics.map { ["Metric": .string($0), "Groups": .list(groups)] })]
    }

    private func listMetrics(_ input: Input) throws -> AWSValue {
        _ = try instance(input)
        let metrics = input.strings("MetricTypes")?.contains("db") == true ? Self.metrics : []
        return [
            "Metrics": .list(
                metrics.map {
                    ["Metric": .string($0), "Description": "Active sessions", "Unit": "Average active sessions"]
                })
        ]
    }

    // MARK: - Parameters

    private func instance(_ input: Input) throws(AWSError) -> InstanceRecord {
        try input.refuse("ServiceType", otherThan: "RDS")
        let id = try input.required("Identifier")
        guard let found = keeper.state.instances.values.first(where: { $0.resourceID == id }) else {
            throw fault("NotAuthorizedException", "No instance has the DbiResourceId \(id.prefix(100)).")
        }
        guard found.monitoring?.insights != nil else {
            throw fault("NotAuthorizedException", "Performance Insights is not enabled for \(found.id).")
        }
        return found
    }

    private func window(_ input: Input) throws(AWSError) -> Window {
        guard let start = input.timestamp("StartTime"), let end = input.timestamp("EndTime"), start < end,
            start.seconds >= 0
        else { throw .invalidValue("StartTime must be in 1970 or later and before EndTime.") }
        let (first, last) = (Int(start.seconds), Int((end.milliseconds + 999) / 1000))
        let finest = LoadRecorder.finestPeriod(atAge: Int(Timestamp.now.seconds) - first)
        let fitting = Self.periods.first { $0 >= finest && (last - first) / $0 <= Self.usualPointsMax }
        let period = input.integer("PeriodInSeconds") ?? fitting ?? 86400
        guard Self.periods.contains(period) else {
            throw .invalidValue("PeriodInSeconds must be 1, 60, 300, 3600 or 86400.")
        }
        guard (last - first) / period <= Self.pointsMax else {
            throw .invalidValue(
                "The time range spans more than \(Self.pointsMax) periods: shorten it or increase PeriodInSeconds.")
        }
        return Window(seconds: first / period * period..<(last + period - 1) / period * period, period: period)
    }

    private func metric(_ input: Input) throws(AWSError) -> AWSValue {
        let name = try input.required("Metric")
        guard Self.metrics.contains(where: { name == "\($0).avg" }) else {
            throw .invalidValue("The metric \(name.prefix(100)) is not supported: use db.load.avg.")
        }
        return .string(name)
    }

    private func grouping(_ input: Input, _ member: String) throws(AWSError) -> Grouping? {
        guard let wanted = input.structure(member) else { return nil }
        let group = try wanted.required("Group")
        var dimensions = LoadDimension.all.filter { $0.group == group }
        guard !dimensions.isEmpty else { throw unknown("group", group) }
        if let names = wanted.strings("Dimensions") {
            if let other = names.first(where: { name in !dimensions.contains { $0.name == name } }) {
                throw unknown("dimension", other)
            }
            dimensions = dimensions.filter { names.contains($0.name) }
        }
        return Grouping(dimensions: dimensions, limit: try wanted.integer("Limit", in: 1...25) ?? 10)
    }

    private func filtered(_ load: Load, _ input: Input) throws(AWSError) -> Load {
        var some = load
        for (name, value) in input.texts("Filter") {
            guard let dimension = LoadDimension.all.first(where: { $0.name == name }) else {
                throw unknown("dimension", name)
            }
            some = some.filter { dimension.value($0) == value }
        }
        return some
    }

    private func unknown(_ what: String, _ name: String) -> AWSError {
        .invalidValue("The \(what) \(name.prefix(100)) is not supported: see ListAvailableResourceDimensions.")
    }
}
