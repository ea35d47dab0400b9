// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation

/// CloudWatch, with the metrics of the region's clusters, instances and proxies in the namespace `AWS/RDS`, and alarms on them.
///
/// The calls are those of <https://docs.aws.amazon.com/AmazonCloudWatch/latest/APIReference/API_Operations.html>.
struct CloudWatchService: AWSService {
    typealias Handler = @Sendable (CloudWatchService, Input) async throws -> AWSValue

    let model = ServiceModel.cloudWatch
    let keeper: StateKeeper
    let account: Account
    let store: MetricStore

    private static let handlers: [String: Handler] = [metricHandlers, alarmHandlers, alarmTagHandlers]
        .reduce(into: [:]) { all, some in all.merge(some) { $1 } }

    func perform(_ operation: String, _ input: Input, caller: SignatureV4.Signer) async throws -> AWSValue {
        guard let handler = Self.handlers[operation] else {
            throw AWSError.notImplemented("The operation \(operation) is not available in this region yet.")
        }
        return try await handler(self, input)
    }

    func fault(_ shape: String, _ message: String) -> AWSError { AWSError(model, shape, message) }

    /// One page of a list: `NextToken` names the last item of the one before.
    ///
    /// - Parameter items: each after a text that tells it from the others; in the order of these
    func page(
        _ items: [(key: String, value: AWSValue)], as name: String, size: Int, _ input: Input,
        isDescending: Bool = false
    ) throws(AWSError) -> [String: AWSValue] {
        var rest = items[...]
        if let token = input.string("NextToken"), !token.isEmpty {
            guard let data = Data(base64Encoded: token), let last = String(data: data, encoding: .utf8) else {
                throw fault("InvalidNextToken", "NextToken is not from an answer of this region.")
            }
            rest = rest.drop { isDescending ? $0.key >= last : $0.key <= last }
        }
        let page = rest.prefix(size)
        var answer: [String: AWSValue] = [name: .list(page.map(\.value))]
        if page.count < rest.count, let last = page.last {
            answer["NextToken"] = .string(Data(last.key.utf8).base64EncodedString())
        }
        return answer
    }
}
