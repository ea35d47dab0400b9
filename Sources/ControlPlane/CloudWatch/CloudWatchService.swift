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
