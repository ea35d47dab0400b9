// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import CBorealis
internal import Foundation

/// The subset of Secrets Manager that DB proxies, the Data API and their users need: values, their two newest versions,
/// and deletion with a recovery window. Secrets that RDS manages are rotated, and only RDS changes them. Replication
/// and resource policies are not supported.
///
/// Values are sealed under the region's own key before they are stored. The calls are those of
/// <https://docs.aws.amazon.com/secretsmanager/latest/apireference/API_Operations.html>.
struct SecretsService: HandlerService {
    private static let secretsMax = 1_000
    private static let bytesMax = 65_536
    private static let recoveryDays = 7...30
    private static let pages = Page.Style(
        size: "MaxResults", sizes: 1...100, marker: "NextToken", sizeError: "ValidationException",
        markerError: "InvalidNextTokenException")
    private static let rotationDays = 1...1_000
    private static let filterKeys = ["name", "description", "tag-key", "tag-value", "owning-service", "all"]

    let model = ServiceModel.secretsManager
    let keeper: StateKeeper
    let account: Account
    let box: SecretBox

    static let badInput: String? = "InvalidParameterException"
    static let handlers: [String: Handler] = [
        "CreateSecret": { try await $0.create($1) },
        "PutSecretValue": { try await $0.put($1) },
        "UpdateSecret": { try await $0.update($1) },
        "UpdateSecretVersionStage": { try await $0.unstage($1) },
        "GetSecretValue": { try $0.value($1) },
        "DescribeSecret": { try $0.describeOne($1) },
        "ListSecrets": { try $0.list($1) },
        "ListSecretVersionIds": { try $0.listVersions($1) },
        "DeleteSecret": { try await $0.delete($1) },
        "RestoreSecret": { try await $0.restore($1) },
        "RotateSecret": { try await $0.rotate($1) },
        "CancelRotateSecret": { try await $0.cancelRotation($1) },
        "TagResource": { try await $0.retag($1, TagChange(added: $1.tags())) },
        "UntagResource": { try await $0.retag($1, TagChange(removed: Set($1.strings("TagKeys") ?? []))) },
        "GetResourcePolicy": { try $0.policy($1) },
        "GetRandomPassword": { try $0.randomPassword($1) },
    ]

    // MARK: - Creating and modifying

    private func create(_ input: Input) async throws -> AWSValue {
        try input.refuse(["Type", "CrossAccountPrimaryARN"])
        let key = try key(input)
        guard (input.structures("AddReplicaRegions") ?? []).isEmpty else {
            throw AWSError.invalidValue("Replicating secrets to other regions is not supported.")
        }
        let name = input.string("Name") ?? ""
        guard name.wholeMatch(of: /[A-Za-z0-9\/_+=.@-]{1,512}/) != nil else {
            throw AWSError.invalidValue(
                "Invalid name. It must consist of 1 to 512 of the characters a-z A-Z 0-9 / _ + = . @ -")
        }
        let now = Timestamp.now
        var secret = SecretRecord(
            id: name, suffix: RandomText.alphanumerics(6), description: input.string("Description"), created: now,
            changed: now, tags: try input.tags())
        secret.key = key
        secret.current = try version(input, of: secret, now)
        let made = secret
        return try await keeper.update { state in
            state.forgetSecrets(now: now.forExpiry)
            if let known = state.secrets[name] {
                guard known.deletion == nil else {
                    throw fault(
                        "InvalidRequestException",
                        "You can't create this secret because a secret with this name is already scheduled for "
                            + "deletion.")
                }
                guard try isRepeated(made, known) else {
                    throw fault(
                        "ResourceExistsException", "The operation failed because the secret \(name) already exists.")
                }
                return answer(known)
            }
            guard state.secrets.count < Self.secretsMax else {
                throw fault(
                    "LimitExceededException",
                    "The quota of \(Self.secretsMax) secrets has been reached. Those scheduled for deletion count too.")
            }
            state.secrets[name] = made
            return answer(made)
        }
    }

    private func key(_ input: Input) throws(AWSError) -> String? {
        guard let key = input.nonEmpty("KmsKeyId") else { return nil }
        guard account.keyName(key) == SecretRecord.defaultKey else {
            throw .invalidCombination(
                "KmsKeyId is not supported by this region, except for \(SecretRecord.defaultKey).")
        }
        return key
    }

    /// Whether the request is a retry of the one that created `known`.
    private func isRepeated(_ made: SecretRecord, _ known: SecretRecord) throws -> Bool {
        guard let new = made.current, let old = known.current, new.id == old.id else { return false }
        return try value(new, of: made) == value(old, of: known)
    }

    private func value(_ version: SecretRecord.Version, of secret: SecretRecord) throws -> (String, isBinary: Bool) {
        (try box.open(version.value, context: secret.arn(account)), version.isBinary)
    }

    private func put(_ input: Input) async throws -> AWSValue {
        guard (input.strings("VersionStages") ?? ["AWSCURRENT"]) == ["AWSCURRENT"] else {
            throw AWSError.invalidValue(
                "VersionStages must be AWSCURRENT in this region. AWSPREVIOUS is moved automatically.")
        }
        guard input.has("SecretString") || input.has("SecretBinary") else {
            throw AWSError.invalidValue("Specify SecretString or SecretBinary.")
        }
        return try await change(input) { _ in }.with(["VersionStages": ["AWSCURRENT"]])
    }

    private func update(_ input: Input) async throws -> AWSValue {
        try input.refuse(["Type"])
        let key = try key(input)
        return try await change(input) { secret in
            if input.has("KmsKeyId") { secret.key = key }
            if let text = input.string("Description") { secret.description = text }
        }
    }

    /// Terraform does this to destroy a version that has been superseded.
    private func unstage(_ input: Input) async throws -> AWSValue {
        guard input.string("VersionStage") == "AWSPREVIOUS", !input.has("MoveToVersionId") else {
            throw AWSError.invalidValue("This region can only remove the stage AWSPREVIOUS.")
        }
        let id = try input.required("RemoveFromVersionId")
        let changed = try await change(input) { secret in
            guard secret.previous?.id == id else {
                throw AWSError.invalidValue("The stage AWSPREVIOUS is not attached to that version.")
            }
            secret.previous = nil
        }
        return .structure((changed.structure ?? [:]).filter { $0.key != "VersionId" })
    }

    private func retag(_ input: Input, _ tags: TagChange) async throws -> AWSValue {
        _ = try await change(input) { secret in
            secret.tags = try tags.applied(to: secret.tags) { AWSError.invalidValue($0) }
        }
        return [:]
    }

    /// Makes the value in `input`, if any, the current version, and then applies `body`.
    private func change(
        _ input: Input, _ body: @Sendable (inout SecretRecord) throws -> Void
    ) async throws -> AWSValue {
        try await keeper.update { state in
            var secret = try live(input, in: state)
            try refuseManaged(secret)
            let version = try version(input, of: secret, .now)
            if let version, try !has(version, in: secret) {
                secret.previous = secret.current
                secret.current = version
            }
            try body(&secret)
            secret.changed = .now
            state.secrets[secret.id] = secret
            // Respond with this call's version, which on a retry may no longer be the current one.
            if let version { secret.current = version }
            return answer(secret)
        }
    }

    /// Whether the call is a retry. Throws if its token was already used for a different value.
    private func has(_ version: SecretRecord.Version, in secret: SecretRecord) throws -> Bool {
        guard let known = secret.versions.first(where: { $0.version.id == version.id })?.version else { return false }
        guard try value(known, of: secret) == value(version, of: secret) else {
            throw fault("ResourceExistsException", "Secret version \(version.id) already exists with another value.")
        }
        return true
    }

    private func version(
        _ input: Input, of secret: SecretRecord, _ now: Timestamp
    ) throws -> SecretRecord.Version? {
        try input.limit(["Description": 2048, "ClientRequestToken": 64])
        let binary = input.bytes("SecretBinary")
        guard let text = input.string("SecretString") ?? binary.map({ Data($0).base64EncodedString() }) else {
            return nil
        }
        guard binary == nil || !input.has("SecretString") else {
            throw AWSError.invalidValue("Specify SecretString or SecretBinary, not both.")
        }
        guard (1...Self.bytesMax).contains(binary?.count ?? text.utf8.count) else {
            throw AWSError.invalidValue("A secret value must be between 1 and \(Self.bytesMax) bytes.")
        }
        return SecretRecord.Version(
            id: input.string("ClientRequestToken") ?? UUID().uuidString.lowercased(),
            value: try box.seal(text, context: secret.arn(account)), isBinary: binary != nil, created: now)
    }

    private func answer(_ secret: SecretRecord) -> AWSValue {
        var fields: [String: AWSValue] = ["ARN": .string(secret.arn(account)), "Name": .string(secret.id)]
        if let version = secret.pending ?? secret.current { fields["VersionId"] = .string(version.id) }
        return .structure(fields)
    }

    /// A managed secret can be changed or deleted only through its owning service.
    private func refuseManaged(_ secret: SecretRecord) throws(AWSError) {
        guard let service = secret.owningService else { return }
        throw fault(
            "InvalidRequestException",
            "The secret \(secret.id) is managed by the service \(service): use that service to change it.")
    }

    // MARK: - Rotating

    /// Rotates a cluster's master password, now and on a schedule. Other secrets cannot be rotated: that would require
    /// Lambda functions, which are not supported.
    private func rotate(_ input: Input) async throws -> AWSValue {
        let rules = input.structure("RotationRules")
        let schedule = rules?.string("ScheduleExpression")
        let days =
            rules?.integer("AutomaticallyAfterDays")
            ?? schedule?.wholeMatch(of: /rate\(([0-9]+) days?\)/).flatMap { Int($0.1) }
        guard days.map(Self.rotationDays.contains) ?? (schedule == nil), rules?.has("Duration") != true,
            schedule == nil || rules?.has("AutomaticallyAfterDays") == false
        else {
            throw AWSError.invalidValue(
                "RotationRules supports only an interval of 1 to 1000 days, as AutomaticallyAfterDays or rate(N days)."
            )
        }
        try input.limit(["ClientRequestToken": 64])
        let token = input.string("ClientRequestToken")
        return try await keeper.update { state in
            var secret = try live(input, in: state)
            guard var cluster = state.clusters.values.first(where: { $0.masterSecret == secret.id }),
                !input.has("RotationLambdaARN")
            else {
                throw fault(
                    "InvalidRequestException",
                    "This region does not support rotation functions. Only secrets that RDS manages can be rotated.")
            }
            if days != nil { secret.rotationSchedule = schedule }
            secret.rotationDays = days ?? secret.rotationDays ?? SecretRecord.rotationDaysDefault
            secret.changed = .now
            state.secrets[secret.id] = secret
            // A client that retries sends the same token.
            let isKnown = secret.versions.contains { $0.version.id == token }
            guard input.boolean("RotateImmediately") != false, !isKnown else { return answer(secret) }
            guard cluster.status == .available, cluster.isLocked != true else {
                throw fault(
                    "InvalidRequestException",
                    "The DB cluster \(cluster.id) is not in available state: it is \(cluster.shown(cluster.status)).")
            }
            guard !state.isSecondary(cluster, in: account.region) else {
                throw fault(
                    "InvalidRequestException",
                    "The DB cluster \(cluster.id) uses its primary cluster's password. Rotate it on the primary.")
            }
            if let global = state.globalCluster(listing: cluster, in: account.region), global.isHandingOver {
                throw fault(
                    "InvalidRequestException", "The secret cannot be rotated during a switchover of \(global.name).")
            }
            try state.renewPassword(of: &cluster, box, account, version: token)
            cluster.askForPassword()
            state.clusters[cluster.id] = cluster
            return answer(state.secrets[secret.id] ?? secret)
        }
    }

    private func cancelRotation(_ input: Input) async throws -> AWSValue {
        try await keeper.update { state in
            var secret = try live(input, in: state)
            (secret.rotationDays, secret.rotationSchedule) = (nil, nil)
            secret.changed = .now
            state.secrets[secret.id] = secret
            return answer(secret)
        }
    }

    // MARK: - Reading

    private func find(_ input: Input, in state: DesiredState) throws(AWSError) -> SecretRecord {
        guard let secret = state.secret(input.string("SecretId") ?? "", account),
            secret.deletion.map({ $0 > .now.forExpiry }) ?? true
        else { throw fault("ResourceNotFoundException", "Secrets Manager can't find the specified secret.") }
        return secret
    }

    /// Finds a secret, and throws if it is marked for deletion.
    private func live(_ input: Input, in state: DesiredState) throws(AWSError) -> SecretRecord {
        let secret = try find(input, in: state)
        guard secret.deletion == nil else {
            throw fault(
                "InvalidRequestException",
                "You can't perform this operation on the secret because it was marked for deletion.")
        }
        return secret
    }

    private func value(_ input: Input) throws -> AWSValue {
        let secret = try live(input, in: keeper.state)
        let id = input.string("VersionId")
        let wantedStage = input.string("VersionStage") ?? (id == nil ? "AWSCURRENT" : nil)
        let wanted = secret.versions.first { stage, version in
            (id ?? version.id) == version.id && (wantedStage ?? stage) == stage
        }
        guard let (stage, version) = wanted else {
            throw fault(
                "ResourceNotFoundException",
                "Secrets Manager can't find the specified secret value for the requested version.")
        }
        let text = try box.open(version.value, context: secret.arn(account))
        var fields: [String: AWSValue] = [
            "ARN": .string(secret.arn(account)), "Name": .string(secret.id), "VersionId": .string(version.id),
            "VersionStages": .list([.string(stage)]), "CreatedDate": .timestamp(version.created),
        ]
        if version.isBinary {
            fields["SecretBinary"] = .blob(Array(Data(base64Encoded: text) ?? Data()))
        } else {
            fields["SecretString"] = .string(text)
        }
        return .structure(fields)
    }

    private func describeOne(_ input: Input) throws -> AWSValue {
        .structure(describe(try find(input, in: keeper.state), versions: "VersionIdsToStages"))
    }

    private func listVersions(_ input: Input) throws -> AWSValue {
        let secret = try find(input, in: keeper.state)
        return try Page(input, Self.pages).answer(secret.versions, as: "Versions", key: \.version.id) {
            [
                "VersionId": .string($0.version.id), "VersionStages": [.string($0.stage)],
                "CreatedDate": .timestamp($0.version.created),
            ]
        }.with(["ARN": .string(secret.arn(account)), "Name": .string(secret.id)])
    }

    /// Secrets have no resource policies, but Terraform asks for one whenever it reads a secret.
    private func policy(_ input: Input) throws -> AWSValue {
        let secret = try find(input, in: keeper.state)
        return ["ARN": .string(secret.arn(account)), "Name": .string(secret.id)]
    }

    private func list(_ input: Input) throws -> AWSValue {
        let now = Timestamp.now
        var filters: [(key: String, values: [String])] = []
        for filter in try input.structures("Filters", countMax: 10) {
            guard let key = filter.string("Key"), Self.filterKeys.contains(key) else {
                throw AWSError.invalidValue(
                    "A filter key must be one of \(Self.filterKeys.joined(separator: ", ")).")
            }
            try filter.limit(["Values": 512])
            filters.append((key, try filter.strings("Values", countMax: 10)))
        }
        let found = keeper.state.secrets.values.filter { secret in
            if let deletion = secret.deletion {
                guard deletion > now, input.boolean("IncludePlannedDeletion") == true else { return false }
            }
            return filters.allSatisfy { filter in filter.values.contains { Self.matches(secret, filter.key, $0) } }
        }
        return try Page(input, Self.pages).answer(found, as: "SecretList", key: \.id) {
            .structure(describe($0, versions: "SecretVersionsToStages"))
        }
    }

    /// Names and tags match by prefix, descriptions by substring.
    private static func matches(_ secret: SecretRecord, _ key: String, _ value: String) -> Bool {
        let name = secret.id.hasPrefix(value)
        var description: Bool {
            let text = secret.description?.lowercased() ?? ""
            return bx_contains(text, text.utf8.count, value.lowercased())
        }
        let tag = secret.tags.contains { $0.key.hasPrefix(value) }
        return switch key {
        case "name": name
        case "description": description
        case "tag-key": tag
        case "tag-value": secret.tags.contains { $0.value.hasPrefix(value) }
        case "owning-service": secret.owningService?.hasPrefix(value) ?? false
        default: name || description || tag
        }
    }

    private func describe(_ secret: SecretRecord, versions: String) -> [String: AWSValue] {
        var stages: [String: AWSValue] = [:]
        for (stage, version) in secret.versions { stages[version.id] = .list([.string(stage)]) }
        var fields: [String: AWSValue] = [
            "ARN": .string(secret.arn(account)), "Name": .string(secret.id),
            "RotationEnabled": .boolean(secret.rotationDays != nil),
            "CreatedDate": .timestamp(secret.created), "LastChangedDate": .timestamp(secret.changed),
            "Tags": AWSValue(tags: secret.tags), versions: .structure(stages),
        ]
        if let text = secret.description { fields["Description"] = .string(text) }
        if let key = secret.key { fields["KmsKeyId"] = .string(key) }
        if let deletion = secret.deletion { fields["DeletedDate"] = .timestamp(deletion) }
        if let service = secret.owningService { fields["OwningService"] = .string(service) }
        if let days = secret.rotationDays {
            var rules: [String: AWSValue] = ["AutomaticallyAfterDays": .integer(Int64(days))]
            rules["ScheduleExpression"] = secret.rotationSchedule.map(AWSValue.string)
            fields["RotationRules"] = .structure(rules)
        }
        if let next = secret.nextRotation { fields["NextRotationDate"] = .timestamp(next) }
        if let last = secret.lastRotation { fields["LastRotatedDate"] = .timestamp(last) }
        return fields
    }

    // MARK: - Deleting

    private func delete(_ input: Input) async throws -> AWSValue {
        let isForced = input.boolean("ForceDeleteWithoutRecovery") ?? false
        let days = input.integer("RecoveryWindowInDays")
        guard days.map(Self.recoveryDays.contains) ?? true, !isForced || days == nil else {
            throw AWSError.invalidValue(
                "RecoveryWindowInDays must be from 7 to 30 and cannot be combined with ForceDeleteWithoutRecovery.")
        }
        return try await keeper.update { state in
            var secret = try find(input, in: state)
            try refuseManaged(secret)
            let wait = isForced ? 0 : Int64(days ?? Self.recoveryDays.upperBound) * 86_400_000
            let deletion = Timestamp(milliseconds: Timestamp.now.milliseconds + wait)
            secret.deletion = deletion
            state.secrets[secret.id] = isForced ? nil : secret
            return [
                "ARN": .string(secret.arn(account)), "Name": .string(secret.id), "DeletionDate": .timestamp(deletion),
            ]
        }
    }

    private func restore(_ input: Input) async throws -> AWSValue {
        try await keeper.update { state in
            var secret = try find(input, in: state)
            secret.deletion = nil
            state.secrets[secret.id] = secret
            return ["ARN": .string(secret.arn(account)), "Name": .string(secret.id)]
        }
    }
}

// MARK: - Authorization

extension SecretsService {
    func resources(of operation: String, _ input: Input) async throws -> [CallResource] {
        guard let name = input.string("SecretId") ?? input.string("Name") else { return [] }
        let state = keeper.state
        let secret = CallResource(secret: name, in: state, of: account)
        guard operation == "CreateSecret", state.secret(name, account) == nil else { return [secret] }
        // As on AWS, a new secret counts as having the tags that it is given.
        return [CallResource(arn: secret.arn, tags: try input.tags())]
    }
}
