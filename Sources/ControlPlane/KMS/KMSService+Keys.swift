// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation
internal import Keyring

/// Keys and their states, their aliases, and their rotation.
extension KMSService {
    static let keyHandlers: [String: Handler] = [
        "CreateKey": { try await $0.create($1) },
        "DescribeKey": { try await $0.describe($1) },
        "ListKeys": { try await $0.list($1) },
        "EnableKey": { try await $0.change($1, .enable) },
        "DisableKey": { try await $0.change($1, .disable) },
        "ScheduleKeyDeletion": { try await $0.scheduleDeletion($1) },
        "CancelKeyDeletion": { try await $0.cancelDeletion($1) },
        "UpdateKeyDescription": { try await $0.change($1, .describe(description($1))) },
    ]

    static let aliasHandlers: [String: Handler] = [
        "CreateAlias": { try await $0.setAlias($1, isNew: true) },
        "UpdateAlias": { try await $0.setAlias($1, isNew: false) },
        "DeleteAlias": { try await $0.deleteAlias($1) },
        "ListAliases": { try await $0.listAliases($1) },
    ]

    static let rotationHandlers: [String: Handler] = [
        "EnableKeyRotation": { try await $0.enableRotation($1) },
        "DisableKeyRotation": { try await $0.change($1, .rotate(everyDays: nil)) },
        "GetKeyRotationStatus": { try await $0.rotationStatus($1) },
        "RotateKeyOnDemand": { try await $0.rotate($1) },
        "ListKeyRotations": { try await $0.listRotations($1) },
    ]

    /// The parameters that select a new key's type, each with its only supported value.
    private static let kinds = [
        ("KeySpec", symmetric), ("CustomerMasterKeySpec", symmetric), ("KeyUsage", "ENCRYPT_DECRYPT"),
        ("Origin", "AWS_KMS"),
    ]
    private static let deletionDays = 7...30
    private static let rotationDays = 90...2560
    private static let yearDays = 365

    // MARK: - Keys

    private func create(_ input: Input) async throws -> AWSValue {
        guard !input.has("CustomKeyStoreId") else {
            throw fault("CustomKeyStoreNotFoundException", "There are no custom key stores in this region.")
        }
        for (name, value) in Self.kinds where input.string(name) ?? value != value {
            throw fault("UnsupportedOperationException", "\(name) must be \(value) in this region.")
        }
        guard input.boolean("MultiRegion") != true else {
            throw fault("UnsupportedOperationException", "Multi-Region keys are not supported.")
        }
        let made = try await key(
            .create(description: Self.description(input), tags: tags(input), policy: policy(input)))
        return ["KeyMetadata": metadata(made)]
    }

    private static func description(_ input: Input) throws -> String {
        try input.limit(["Description": 8192])
        return input.string("Description") ?? ""
    }

    private func describe(_ input: Input) async throws -> AWSValue {
        ["KeyMetadata": metadata(try await key(.describe(name(input, mayBeAlias: true))))]
    }

    private func metadata(_ key: KeyFacts) -> AWSValue {
        var fields: [String: AWSValue] = [
            "AWSAccountId": .string(account.id), "KeyId": .string(key.id), "Arn": arn(key),
            "CreationDate": .timestamp(Timestamp(key.created)), "Enabled": .boolean(key.state == .enabled),
            "Description": .string(key.terms?.description ?? "The region's own key."),
            "KeyUsage": "ENCRYPT_DECRYPT", "KeyState": .string(key.state.rawValue), "Origin": "AWS_KMS",
            "KeyManager": key.terms == nil ? "AWS" : "CUSTOMER", "CustomerMasterKeySpec": .string(Self.symmetric),
            "KeySpec": .string(Self.symmetric), "EncryptionAlgorithms": [.string(Self.symmetric)], "MultiRegion": false,
        ]
        if let moment = key.terms?.deletion { fields["DeletionDate"] = .timestamp(Timestamp(moment)) }
        return .structure(fields)
    }

    private func list(_ input: Input) async throws -> AWSValue {
        let found = try await keys.answer(.describe(nil)).keys
        return try page(found.map { ($0.id, ["KeyId": .string($0.id), "KeyArn": arn($0)]) }, as: "Keys", input)
    }

    func change(_ input: Input, _ change: KeyChange) async throws -> AWSValue {
        _ = try await key(.change(name(input), change))
        return [:]
    }

    private func scheduleDeletion(_ input: Input) async throws -> AWSValue {
        let days = input.integer("PendingWindowInDays") ?? Self.deletionDays.upperBound
        guard Self.deletionDays.contains(days) else { throw invalid("PendingWindowInDays must be from 7 to 30.") }
        let changed = try await key(.change(name(input), .delete(afterDays: days)))
        var fields: [String: AWSValue] = [
            "KeyId": arn(changed), "KeyState": .string(changed.state.rawValue),
            "PendingWindowInDays": .integer(Int64(days)),
        ]
        if let moment = changed.terms?.deletion { fields["DeletionDate"] = .timestamp(Timestamp(moment)) }
        return .structure(fields)
    }

    private func cancelDeletion(_ input: Input) async throws -> AWSValue {
        ["KeyId": arn(try await key(.change(name(input), .keep)))]
    }

    // MARK: - Aliases

    private func setAlias(_ input: Input, isNew: Bool) async throws -> AWSValue {
        let alias = try input.required("AliasName")
        let isValid =
            alias.wholeMatch(of: /alias\/[a-zA-Z0-9\/_-]{1,250}/) != nil && !alias.hasPrefix("alias/aws/")
        guard isValid || !isNew else {
            throw fault(
                "InvalidAliasNameException",
                "An alias must begin with alias/ and contain only letters, digits, slashes, underscores and hyphens. "
                    + "The prefix alias/aws/ is reserved for the region.")
        }
        _ = try await key(.setAlias(alias, of: name(input, "TargetKeyId"), isNew: isNew))
        return [:]
    }

    private func deleteAlias(_ input: Input) async throws -> AWSValue {
        _ = try await keys.answer(.removeAlias(input.required("AliasName")))
        return [:]
    }

    private func listAliases(_ input: Input) async throws -> AWSValue {
        let named = try input.has("KeyId") ? name(input) : nil
        let found = try await keys.answer(.describe(named)).keys
        let aliases = found.flatMap { key in key.aliases.map { ($0.name, describe($0, of: key)) } }
        return try page(aliases, as: "Aliases", input)
    }

    private func describe(_ alias: KeyAlias, of key: KeyFacts) -> AWSValue {
        [
            "AliasName": .string(alias.name), "AliasArn": .string(account.keyARN(alias.name)),
            "TargetKeyId": .string(key.id), "CreationDate": .timestamp(Timestamp(alias.created)),
            "LastUpdatedDate": .timestamp(Timestamp(alias.changed)),
        ]
    }

    // MARK: - Rotation

    private func enableRotation(_ input: Input) async throws -> AWSValue {
        let days = input.integer("RotationPeriodInDays") ?? Self.yearDays
        guard Self.rotationDays.contains(days) else {
            throw invalid("RotationPeriodInDays must be from 90 to 2560.")
        }
        return try await change(input, .rotate(everyDays: days))
    }

    private func rotationStatus(_ input: Input) async throws -> AWSValue {
        let found = try await key(.describe(name(input)))
        var fields: [String: AWSValue] = ["KeyId": .string(found.id), "KeyRotationEnabled": false]
        if let days = found.terms?.rotationDays, let next = found.terms?.nextRotation, found.state != .pendingDeletion {
            fields["KeyRotationEnabled"] = true
            fields["RotationPeriodInDays"] = .integer(Int64(days))
            fields["NextRotationDate"] = .timestamp(Timestamp(next))
        }
        return .structure(fields)
    }

    private func rotate(_ input: Input) async throws -> AWSValue {
        ["KeyId": .string(try await key(.rotate(name(input))).id)]
    }

    private func listRotations(_ input: Input) async throws -> AWSValue {
        guard input.string("IncludeKeyMaterial") ?? "ROTATIONS_ONLY" == "ROTATIONS_ONLY" else {
            throw fault(
                "UnsupportedOperationException", "IncludeKeyMaterial must be ROTATIONS_ONLY in this region.")
        }
        let found = try await key(.describe(name(input)))
        let rotations = found.rotations.enumerated().map { number, rotation -> (String, AWSValue) in
            let value: AWSValue = [
                "KeyId": .string(found.id), "RotationDate": .timestamp(Timestamp(rotation.date)),
                "RotationType": rotation.isOnDemand ? "ON_DEMAND" : "AUTOMATIC",
            ]
            // A fixed number of digits makes the strings sort numerically.
            return ("\(1_000_000 + number)", value)
        }
        return try page(rotations, as: "Rotations", input)
    }
}
