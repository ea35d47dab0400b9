// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Keyring

/// Key tags, and the key policies that `Authorization` enforces.
extension KMSService {
    static let documentHandlers: [String: Handler] = [
        "TagResource": { try await $0.change($1, .tag($0.tags($1))) },
        "UntagResource": { try await $0.change($1, .untag($1.strings("TagKeys") ?? [])) },
        "ListResourceTags": { try await $0.listTags($1) },
        "GetKeyPolicy": { try await $0.getPolicy($1) },
        "PutKeyPolicy": { try await $0.putPolicy($1) },
        "ListKeyPolicies": { try await $0.listPolicies($1) },
    ]

    /// The name of a key's only policy.
    private static let policyName = "default"
    private static let policyBytesMax = 32_768

    func tags(_ input: Input) throws -> [String: String] {
        var tags: [String: String] = [:]
        for tag in input.structures("Tags") ?? [] {
            let (key, value) = (tag.string("TagKey") ?? "", tag.string("TagValue") ?? "")
            let isValid =
                (1...128).contains(key.unicodeScalars.count) && !key.lowercased().hasPrefix("aws:")
                && value.unicodeScalars.count <= 256
            guard isValid, tags[key] == nil else {
                throw fault(
                    "TagException",
                    "Tag keys must be unique, be 1 to 128 characters long and not begin with aws:. Values must be at "
                        + "most 256 characters.")
            }
            tags[key] = value
        }
        return tags
    }

    private func listTags(_ input: Input) async throws -> AWSValue {
        let tags = try await key(.describe(name(input))).terms?.tags ?? [:]
        return try page(
            tags.map { ($0.key, ["TagKey": .string($0.key), "TagValue": .string($0.value)]) }, as: "Tags", input)
    }

    /// The validated `Policy` parameter; nil if it is absent.
    func policy(_ input: Input) throws -> String? {
        guard let text = input.string("Policy") else { return nil }
        guard text.utf8.count <= Self.policyBytesMax else {
            throw fault("LimitExceededException", "A key policy must be at most \(Self.policyBytesMax) bytes.")
        }
        return try policy(text, kind: .resource).text
    }

    private func checkPolicyName(_ input: Input) throws {
        guard input.string("PolicyName") ?? Self.policyName == Self.policyName else {
            throw fault("NotFoundException", "No such policy exists: a key's only policy is named \(Self.policyName).")
        }
    }

    private func getPolicy(_ input: Input) async throws -> AWSValue {
        try checkPolicyName(input)
        let found = try await key(.describe(name(input)))
        return ["Policy": .string(found.policy(in: account)), "PolicyName": .string(Self.policyName)]
    }

    private func putPolicy(_ input: Input) async throws -> AWSValue {
        try checkPolicyName(input)
        guard let text = try policy(input) else { throw invalid("Policy is required.") }
        return try await change(input, .setPolicy(text))
    }

    private func listPolicies(_ input: Input) async throws -> AWSValue {
        _ = try await key(.describe(name(input)))
        return try page([(Self.policyName, .string(Self.policyName))], as: "PolicyNames", input)
    }
}
