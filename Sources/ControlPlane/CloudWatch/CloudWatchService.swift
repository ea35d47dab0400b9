// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// CloudWatch: metrics and alarms for the region's clusters, instances and proxies, in the namespace `AWS/RDS`.
///
/// The calls are those of <https://docs.aws.amazon.com/AmazonCloudWatch/latest/APIReference/API_Operations.html>.
struct CloudWatchService: HandlerService {
    let model = ServiceModel.cloudWatch
    let keeper: StateKeeper
    let account: Account
    let store: MetricStore

    static let handlers = joined(metricHandlers, alarmHandlers, alarmTagHandlers)

    static func pages(usualSize: Int) -> Page.Style {
        Page.Style(sizes: 1...100, usualSize: usualSize, marker: "NextToken", markerError: "InvalidNextToken")
    }
}

// MARK: - Authorization

extension CloudWatchService {
    /// The alarms that a call names. Metrics have no ARNs.
    func resources(of operation: String, _ input: Input) async throws -> [CallResource] {
        let alarms = keeper.state.alarms
        let prefix = AlarmRecord.arnPrefix(account)
        let tagged = input.string("ResourceARN").map { String($0.unicodeScalars.trimmingPrefix(prefix.unicodeScalars)) }
        let names = (input.strings("AlarmNames") ?? []) + [input.string("AlarmName"), tagged].compactMap(\.self)
        if names.isEmpty, ["DescribeAlarms", "DescribeAlarmHistory"].contains(operation) {
            return [CallResource(arn: prefix + "*")]
        }
        return names.map { CallResource(arn: prefix + $0, tags: alarms[$0]?.tags ?? []) }
    }
}
