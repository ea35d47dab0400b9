// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Keyring

/// The subset of CloudWatch Logs needed to read what `LogExport` writes, and to set its retention and KMS key.
///
/// The calls are those of <https://docs.aws.amazon.com/AmazonCloudWatchLogs/latest/APIReference/API_Operations.html>.
struct LogsService: HandlerService {
    static let pages = Page.Style(size: "limit", sizes: 1...50, usualSize: 50, marker: "nextToken")
    private static let retentions = [
        1, 3, 5, 7, 14, 30, 60, 90, 120, 150, 180, 365, 400, 545, 731, 1096, 1827, 2192, 2557, 2922, 3288, 3653,
    ]

    let model = ServiceModel.logs
    let keeper: StateKeeper
    let account: Account
    let store: SealedStore
    let keys: any KeyPlane

    static let badInput: String? = "InvalidParameterException"
    static let handlers = joined(groupHandlers, eventHandlers)

    private static let groupHandlers: [String: Handler] = [
        "CreateLogGroup": { try await $0.createGroup($1) },
        "DescribeLogGroups": { try $0.describeGroups($1) },
        "DeleteLogGroup": { service, input in try await service.change(input) { $0 = nil } },
        "PutRetentionPolicy": { service, input in
            let days = input.integer("retentionInDays") ?? 0
            guard retentions.contains(days) else {
                throw AWSError.invalidValue("Invalid retention value. Valid values are: \(retentions)")
            }
            return try await service.change(input) { $0?.retentionDays = days }
        },
        "DeleteRetentionPolicy": { service, input in try await service.change(input) { $0?.retentionDays = nil } },
        "AssociateKmsKey": { service, input in
            // Removing the key takes another permission.
            guard let key = try await service.masterKey(input) else {
                throw AWSError.invalidValue("kmsKeyId must name a customer managed key.")
            }
            return try await service.change(input) { $0?.masterKey = key }
        },
        "DisassociateKmsKey": { service, input in try await service.change(input) { $0?.masterKey = nil } },
        "ListTagsForResource": { ["tags": AWSValue(map: try $0.group($1, in: $0.keeper.state).tags)] },
        "TagResource": { try await $0.retag($1, TagChange(added: $1.tags(inMap: "tags"))) },
        "UntagResource": { try await $0.retag($1, TagChange(removed: Set($1.strings("tagKeys") ?? []))) },
    ]

    func resources(of operation: String, _ input: Input) async throws -> [CallResource] {
        if operation == "DescribeLogGroups" { return [CallResource(arn: account.logGroupARN(":log-stream:"))] }
        guard let name = name(input) else { return [] }
        // Policies end a group's ARN with `:*`, which also covers its streams.
        let stream = input.string("logStreamName") ?? ""
        let arn = account.logGroupARN(name) + (input.has("resourceArn") ? "" : ":log-stream:\(stream)")
        let key = try await keys.resources(
            of: input.string("kmsKeyId").flatMap(account.keyName), for: ["kms:DescribeKey"], via: "logs", in: account)
        return [CallResource(arn: arn, tags: keeper.state.logGroups[name]?.tags ?? [])] + key
    }

    // MARK: - Groups

    private func createGroup(_ input: Input) async throws -> AWSValue {
        let name = try input.required("logGroupName")
        guard name.wholeMatch(of: /[A-Za-z0-9._\/#-]{1,512}/) != nil else {
            throw AWSError.invalidValue("A log group name must consist of up to 512 letters, digits and . _ / # -")
        }
        try input.refuse(["deletionProtectionEnabled"])
        if input.string("logGroupClass") != "" { try input.refuse("logGroupClass", otherThan: "STANDARD") }
        let group = LogGroupRecord(id: name, masterKey: try await masterKey(input), tags: try input.tags(inMap: "tags"))
        try await keeper.update { state in
            guard state.logGroups[name] == nil else {
                throw fault("ResourceAlreadyExistsException", "The specified log group already exists")
            }
            guard state.logGroups.count < Quota.logGroups else {
                throw fault("LimitExceededException", "The quota of \(Quota.logGroups) log groups has been reached.")
            }
            state.logGroups[name] = group
        }
        return [:]
    }

    private func describeGroups(_ input: Input) throws -> AWSValue {
        let (prefix, part) = (input.string("logGroupNamePrefix") ?? "", input.string("logGroupNamePattern") ?? "")
        let names =
            try input.has("logGroupIdentifiers") ? input.strings("logGroupIdentifiers", countMax: 50).map(name) : nil
        let found = keeper.state.logGroups.values.filter { group in
            group.id.hasPrefix(prefix) && (part.isEmpty || group.id.contains(part))
                && names?.contains(group.id) != false
        }
        return try Page(input, Self.pages).answer(found, as: "logGroups", key: \.id) { group in
            let arn = account.logGroupARN(group.id)
            var fields: [String: AWSValue] = [
                "logGroupName": .string(group.id), "creationTime": .integer(group.created.milliseconds),
                "arn": .string("\(arn):*"), "logGroupArn": .string(arn), "logGroupClass": "STANDARD",
                "metricFilterCount": 0, "deletionProtectionEnabled": false,
            ]
            fields["retentionInDays"] = group.retentionDays.map { .integer(Int64($0)) }
            fields["kmsKeyId"] = group.masterKey.map { .string(account.keyARN("key/\($0)")) }
            return .structure(fields)
        }
    }

    private func retag(_ input: Input, _ tags: TagChange) async throws -> AWSValue {
        try await change(input) { group in
            let old = group?.tags ?? []
            group?.tags = try tags.applied(to: old) { fault("TooManyTagsException", $0) }
        }
    }

    private func change(_ input: Input, _ body: @escaping @Sendable (inout LogGroupRecord?) throws -> Void) async throws
        -> AWSValue
    {
        try await keeper.update { state in
            let id = try group(input, in: state).id
            try body(&state.logGroups[id])
        }
        return [:]
    }

    // MARK: - Parameters

    func group(_ input: Input, in state: DesiredState) throws(AWSError) -> LogGroupRecord {
        guard let name = name(input) else { throw .missingParameter("logGroupName") }
        guard let group = state.logGroups[name] else {
            throw fault("ResourceNotFoundException", "The specified log group does not exist.")
        }
        return group
    }

    /// The name of the group that a call refers to.
    private func name(_ input: Input) -> String? {
        ["logGroupName", "logGroupIdentifier", "resourceIdentifier", "resourceArn"].compactMap(input.string).first.map(
            name)
    }

    private func name(_ text: String) -> String {
        String(text.trimmingPrefix(account.logGroupARN("")).prefix { $0 != ":" })
    }

    private func masterKey(_ input: Input) async throws -> String? {
        guard let text = input.nonEmpty("kmsKeyId") else { return nil }
        do {
            return try await keys.answer(.use(account.keyName(text) ?? text)).keys.first?.customersID
        } catch let refusal as KeyRefusal {
            throw AWSError.invalidValue("The KMS key cannot be used: \(refusal).")
        }
    }
}
