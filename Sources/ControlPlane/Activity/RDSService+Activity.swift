// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines
internal import Keyring

/// Database activity streams: a record of who did what in a cluster, read through `KinesisService`.
extension RDSService {
    static let activityHandlers: [String: Handler] = [
        "StartActivityStream": { try await $0.startActivityStream($1) },
        "StopActivityStream": { try await $0.stopActivityStream($1) },
        "ModifyActivityStream": { service, _ in
            throw AWSError.invalidCombination(
                "ModifyActivityStream applies only to RDS for Oracle and SQL Server, which this region does not offer."
            )
        },
    ]

    private func startActivityStream(_ input: Input) async throws -> AWSValue {
        let name = try input.required("ResourceArn")
        _ = try cluster(ofActivity: name, in: state)
        switch input.string("Mode") {
        case "async": break
        case "sync":
            throw AWSError.invalidCombination(
                "This region does not support synchronous activity streams. Set Mode to async.")
        default: throw AWSError.invalidValue("The Mode of an activity stream must be async.")
        }
        try input.refuse(["EngineNativeAuditFieldsIncluded"])
        guard let key = try await masterKey(input) else { throw AWSError.missingParameter("KmsKeyId") }
        // Only the region may decrypt data that is sealed under the region's own key.
        guard try await keys.answer(.describe(key)).keys.first?.terms != nil else {
            throw fault("KMSKeyNotAccessibleFault", "An activity stream requires a customer managed KMS key.")
        }
        let now = Timestamp.now
        return try await update { state in
            var record = try cluster(ofActivity: name, in: state)
            try checkAvailable(record)
            guard record.activity == nil else {
                throw invalidCluster("DB cluster \(record.id) already has an activity stream.")
            }
            guard offers.offer(for: record)?.isMySQL != true else {
                throw AWSError.invalidCombination("Activity streams are not supported with MySQL; use MariaDB.")
            }
            if let offer = offers.offer(for: record),
                let missing = offer.kind.missingAuditLibrary(binaries: offer.binaries)
            {
                throw AWSError.invalidCombination(
                    "The audit library for activity streams is missing on the region's machine: install \(missing).")
            }
            let stream = ActivityStream(
                masterKey: key, keyAsNamed: input.string("KmsKeyId"), created: now,
                isUrgent: input.boolean("ApplyImmediately") == true)
            record.activity = stream
            state.clusters[record.id] = record
            var answer = described(stream, of: record)
            answer["Mode"] = "async"
            answer["EngineNativeAuditFieldsIncluded"] = false
            answer["ApplyImmediately"] = .boolean(stream.isUrgent)
            return .structure(answer)
        }
    }

    private func stopActivityStream(_ input: Input) async throws -> AWSValue {
        let name = try input.required("ResourceArn")
        return try await update { state in
            var record = try cluster(ofActivity: name, in: state)
            guard var stream = record.activity else {
                throw invalidCluster("DB cluster \(record.id) has no activity stream.")
            }
            stream.isWanted = false
            stream.isUrgent = input.boolean("ApplyImmediately") == true
            record.activity = stream
            state.clusters[record.id] = record
            return .structure(described(stream, of: record))
        }
    }

    private func cluster(ofActivity arn: String, in state: DesiredState) throws(AWSError) -> ClusterRecord {
        guard account.name(of: .cluster, inARN: arn) != nil else {
            throw fault(
                "ResourceNotFoundFault",
                "\(arn.prefix(200)) is not a DB cluster. Only DB clusters support activity streams in this region.")
        }
        return try cluster(arn, in: state)
    }

    private func described(_ stream: ActivityStream, of cluster: ClusterRecord) -> [String: AWSValue] {
        [
            "KmsKeyId": .string(stream.keyName),
            "KinesisStreamName": .string(cluster.streamName), "Status": .string(stream.status),
        ]
    }

    /// The activity stream fields of `DescribeDBClusters`.
    func activity(of cluster: ClusterRecord) -> [String: AWSValue] {
        guard let stream = cluster.activity else { return ["ActivityStreamStatus": "stopped"] }
        return [
            "ActivityStreamStatus": .string(stream.status), "ActivityStreamMode": "async",
            "ActivityStreamKmsKeyId": .string(stream.keyName),
            "ActivityStreamKinesisStreamName": .string(cluster.streamName),
        ]
    }
}
