// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation

/// The subset of Kinesis that consumers of activity streams need. Each activity stream has a single shard.
///
/// <https://docs.aws.amazon.com/kinesis/latest/APIReference/API_Operations.html>
struct KinesisService: AWSService {
    private static let shard = "shardId-000000000000"
    private static let recordsMax = 10_000
    private static let iteratorSeconds: Int64 = 300

    let model = ServiceModel.kinesis
    let keeper: StateKeeper
    let account: Account
    let store: StreamStore
    let box: SecretBox

    func perform(_ operation: String, _ input: Input, caller: SignatureV4.Signer) async throws -> AWSValue {
        switch operation {
        case "ListStreams": return try listStreams(input)
        case "DescribeStream":
            var fields = try summary(input)
            fields["Shards"] = .list([try shard(of: cluster(input))])
            fields["HasMoreShards"] = false
            return ["StreamDescription": .structure(fields)]
        case "DescribeStreamSummary":
            var fields = try summary(input)
            fields["OpenShardCount"] = 1
            fields["ConsumerCount"] = 0
            return ["StreamDescriptionSummary": .structure(fields)]
        case "ListShards":
            let isAfter = input.string("ExclusiveStartShardId").map { $0 >= Self.shard } ?? false
            return ["Shards": isAfter ? [] : .list([try shard(of: cluster(input))])]
        case "GetShardIterator": return try await iterator(input)
        case "GetRecords": return try await records(input)
        default: throw AWSError.unavailable(operation)
        }
    }

    func resources(of operation: String, _ input: Input) async throws -> [CallResource] {
        guard operation != "ListStreams" else { return [] }
        // A request with a shard iterator need not name the stream.
        let name = input.string("ShardIterator").flatMap { Iterator($0, box)?.stream } ?? streamName(input) ?? "*"
        return [CallResource(arn: arn(name), tags: keeper.state.cluster(ofStream: name)?.tags ?? [])]
    }

    // MARK: - Streams

    private func arn(_ name: String) -> String { account.arn(in: "kinesis", "stream/\(name)") }

    private func streamName(_ input: Input) -> String? {
        input.string("StreamName")
            ?? input.string("StreamARN").flatMap { $0.split(separator: "/").last.map(String.init) }
    }

    private func cluster(_ input: Input) throws(AWSError) -> ClusterRecord {
        try cluster(ofStream: streamName(input) ?? "")
    }

    private func cluster(ofStream name: String) throws(AWSError) -> ClusterRecord {
        guard let found = keeper.state.cluster(ofStream: name) else {
            throw fault(
                "ResourceNotFoundException", "Stream \(name.prefix(200)) under account \(account.id) not found.")
        }
        return found
    }

    private func listStreams(_ input: Input) throws -> AWSValue {
        let after = input.string("NextToken") ?? input.string("ExclusiveStartStreamName") ?? ""
        let clusters = keeper.state.clusters.values.filter { $0.activity != nil && $0.streamName > after }
            .sorted { $0.streamName < $1.streamName }
        let page = clusters.prefix(max(1, input.integer("Limit") ?? 100))
        var answer: [String: AWSValue] = [
            "StreamNames": AWSValue(page.map(\.streamName)), "HasMoreStreams": .boolean(page.count < clusters.count),
            "StreamSummaries": .list(page.map { .structure(named($0)) }),
        ]
        if page.count < clusters.count, let last = page.last { answer["NextToken"] = .string(last.streamName) }
        return .structure(answer)
    }

    private func named(_ cluster: ClusterRecord) -> [String: AWSValue] {
        [
            "StreamName": .string(cluster.streamName), "StreamARN": .string(arn(cluster.streamName)),
            "StreamStatus": "ACTIVE", "StreamModeDetails": ["StreamMode": "ON_DEMAND"],
            "StreamCreationTimestamp": .timestamp(cluster.activity?.created ?? .now),
        ]
    }

    private func summary(_ input: Input) throws(AWSError) -> [String: AWSValue] {
        var fields = named(try cluster(input))
        fields["RetentionPeriodHours"] = .integer(Int64(StreamStore.hoursKept))
        fields["EnhancedMonitoring"] = [["ShardLevelMetrics": []]]
        // The records are sealed, the stream is not.
        fields["EncryptionType"] = "NONE"
        return fields
    }

    private func shard(of cluster: ClusterRecord) throws -> AWSValue {
        [
            "ShardId": .string(Self.shard),
            "HashKeyRange": [
                "StartingHashKey": "0", "EndingHashKey": "340282366920938463463374607431768211455",
            ],
            "SequenceNumberRange": [
                "StartingSequenceNumber": .string("\(try store.range(of: cluster.streamName).lowerBound)")
            ],
        ]
    }

    // MARK: - Records

    /// A read position in a stream, and its expiry time. It is sealed, because the audit trail records only the call
    /// that issues the first iterator.
    private struct Iterator {
        private static let context = "shard iterator"

        var stream: String
        var number: Int
        var end: Int64

        init(stream: String, number: Int) {
            self.stream = stream
            self.number = number
            end = Timestamp.now.seconds + KinesisService.iteratorSeconds
        }

        /// Parses the format of `text`.
        init?(_ text: String, _ box: SecretBox) {
            let plain = Data(base64Encoded: text).flatMap { try? box.open($0, context: Self.context) }
            let parts = plain?.split(separator: " ") ?? []
            guard parts.count == 3, let number = Int(parts[1]), let end = Int64(parts[2]) else { return nil }
            (stream, self.number, self.end) = (String(parts[0]), number, end)
        }

        func text(_ box: SecretBox) throws -> String {
            try box.seal("\(stream) \(number) \(end)", context: Self.context).base64EncodedString()
        }
    }

    private func iterator(_ input: Input) async throws -> AWSValue {
        let name = try cluster(input).streamName
        guard input.string("ShardId") == Self.shard else {
            throw fault("ResourceNotFoundException", "Stream \(name) has one shard, \(Self.shard).")
        }
        let store = store
        let range = try store.range(of: name)
        let number: Int
        switch input.string("ShardIteratorType") {
        case "TRIM_HORIZON": number = range.lowerBound
        case "LATEST": number = range.upperBound
        case "AT_TIMESTAMP":
            guard let moment = input.timestamp("Timestamp") else {
                throw fault("InvalidArgumentException", "AT_TIMESTAMP needs a Timestamp.")
            }
            number = try await Blocking.run { try store.number(at: moment.date, in: name) }
        case "AT_SEQUENCE_NUMBER", "AFTER_SEQUENCE_NUMBER":
            // The number may be from a machine that had the stream before.
            let highest = max(range.upperBound, StreamStore.numberNow)
            guard let given = input.string("StartingSequenceNumber").flatMap({ Int($0) }), given <= highest else {
                throw fault("InvalidArgumentException", "StartingSequenceNumber is not valid for this stream.")
            }
            let isAfter = input.string("ShardIteratorType") == "AFTER_SEQUENCE_NUMBER"
            number = isAfter ? try await Blocking.run { try store.number(after: given, in: name) } : given
        default: throw fault("InvalidArgumentException", "The ShardIteratorType is not valid.")
        }
        return ["ShardIterator": .string(try Iterator(stream: name, number: number).text(box))]
    }

    private func records(_ input: Input) async throws -> AWSValue {
        guard let place = Iterator(input.string("ShardIterator") ?? "", box) else {
            throw fault("InvalidArgumentException", "The ShardIterator was not issued by this region.")
        }
        let name = try cluster(ofStream: place.stream).streamName
        guard place.end > Timestamp.now.seconds else {
            throw fault("ExpiredIteratorException", "The ShardIterator is older than 5 minutes.")
        }
        let count = input.integer("Limit") ?? Self.recordsMax
        guard (1...Self.recordsMax).contains(count) else {
            throw fault("InvalidArgumentException", "Limit must be between 1 and \(Self.recordsMax).")
        }
        let store = store
        let page = try await Blocking.run { try store.read(name, from: place.number, count: count) }
        return [
            "Records": .list(
                page.records.map { record in
                    [
                        "SequenceNumber": .string("\(record.number)"), "PartitionKey": .string(record.key),
                        "ApproximateArrivalTimestamp": .timestamp(record.time), "Data": .blob(Array(record.data)),
                    ]
                }),
            "NextShardIterator": .string(try Iterator(stream: name, number: page.next).text(box)),
            "MillisBehindLatest": .integer(page.lag),
        ]
    }
}
