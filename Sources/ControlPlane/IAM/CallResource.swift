// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation
internal import Keyring

/// A resource that a call acts on, named as in policies regardless of how the request names it.
struct CallResource: Sendable {
    var arn: String
    var tags: [String: String]
    /// The action to authorize on the resource, if it differs from the call's own.
    var action: String?
    /// The resource's own policy, if one applies.
    var policy: ResourcePolicy?
    /// The resource's condition key values other than tags. Keys are in lower case.
    var facts: [String: [String]] = [:]
    /// The service's error for denied access, if it differs from the default.
    var fault: String?

    init(arn: String, tags: [String: String] = [:]) {
        self.arn = arn
        self.tags = tags
    }

    init(arn: String, tags: [Tag]) {
        self.init(arn: arn, tags: Dictionary(tags.map { ($0.key, $0.value) }) { $1 })
    }

    /// The resource's condition key values. RDS and EC2 expose tags under a second key, such as `rds:db-tag/KEY`.
    var context: [String: [String]] {
        let parts = arn.split(separator: ":", omittingEmptySubsequences: false)
        let isEC2 = parts.count > 2 && parts[2] == "ec2"
        let second = isEC2 ? "ec2:resourcetag/" : "rds:\(parts.dropFirst(5).first ?? "")-tag/"
        var context = facts
        for (key, value) in tags {
            for prefix in ["aws:resourcetag/", second] { context[prefix + key.lowercased(), default: []].append(value) }
        }
        return context
    }

    /// A secret by name or ARN. A secret that does not exist, or not yet, has no random suffix, so its ARN gets the `?`
    /// placeholders that policies use.
    init(secret name: String, in state: DesiredState, of account: Account) {
        if let secret = state.secret(name, account) {
            self.init(arn: secret.arn(account), tags: secret.tags)
        } else {
            let arn = "arn:aws:secretsmanager:\(account.region):\(account.id):secret:\(name)-??????"
            self.init(arn: name.hasPrefix("arn:") ? name : arn)
        }
    }

    init(key: KeyFacts, of account: Account) {
        self.init(arn: account.keyARN("key/\(key.id)"), tags: key.terms?.tags ?? [:])
        policy = ResourcePolicy(of: .key, key.policy(in: account))
        facts = ["kms:calleraccount": [account.id], "kms:resourcealiases": key.aliases.map(\.name)]
    }
}

extension SecretsService {
    func resources(of operation: String, _ input: Input) async throws -> [CallResource] {
        guard let name = input.string("SecretId") ?? input.string("Name") else { return [] }
        return [CallResource(secret: name, in: keeper.state, of: account)]
    }
}

extension CloudWatchService {
    /// The alarms that a call names. Metrics have no ARNs.
    func resources(of operation: String, _ input: Input) async throws -> [CallResource] {
        let alarms = keeper.state.alarms
        let prefix = AlarmRecord.arnPrefix(account)
        let tagged = input.string("ResourceARN").map { String($0.trimmingPrefix(prefix)) }
        let names = (input.strings("AlarmNames") ?? []) + [input.string("AlarmName"), tagged].compactMap(\.self)
        // The lookup treats equivalent Unicode spellings as equal, and policies do not.
        return names.map { CallResource(arn: prefix + (alarms[$0]?.id ?? $0), tags: alarms[$0]?.tags ?? []) }
    }
}

extension EC2Service {
    private static let creations: [String: EC2Resource] = [
        "CreateSecurityGroup": .group, "CreateVpc": .vpc, "CreateSubnet": .subnet, "CreateVpcEndpoint": .endpoint,
    ]
    private static let listsOfIDs = [
        "Resources", "SecurityGroupRuleIds", "VpcEndpointIds", "SubnetIds", "AddSubnetIds", "RemoveSubnetIds",
        "SecurityGroupIds", "AddSecurityGroupIds", "RemoveSecurityGroupIds",
    ]

    /// The resources that a call creates, modifies or adds to. As on AWS, list calls have no specific resource.
    func resources(of operation: String, _ input: Input) async throws -> [CallResource] {
        guard !operation.hasPrefix("Describe") else { return [] }
        let state = keeper.state
        let made = Self.creations[operation]
        var ids = Self.listsOfIDs.flatMap { input.strings($0) ?? [] }
        ids += ["VpcId", "SubnetId", "VpcEndpointId", "GroupId"].compactMap(input.string)
        for member in ["SecurityGroupRules", "SecurityGroupRuleDescriptions"] {
            ids += (input.structures(member) ?? []).compactMap { $0.string("SecurityGroupRuleId") }
        }
        if made == nil, let named = input.string("GroupName").flatMap(state.defaultVPCGroup(named:)) {
            ids.append(named.id)
        }
        if made == .group, !input.has("VpcId") { ids.append(VPCRecord.defaultID) }
        let tags = state.ec2Tags
        let new = made.map { [CallResource(arn: account.ec2ARN("\($0.rawValue)/*"))] } ?? []
        return new + ids.map { CallResource(arn: arn(of: $0), tags: tags[$0] ?? []) }
    }
}

extension DataAPIService {
    /// The cluster and the secret. The caller acts as the secret's database user, and so must be allowed to read it.
    func resources(of operation: String, _ input: Input) async throws -> [CallResource] {
        let state = keeper.state
        let arn = input.string("resourceArn") ?? ""
        let cluster = state.clusters.values.first { account.arn(.cluster, $0.id) == arn }
        var secret = CallResource(secret: input.string("secretArn") ?? "", in: state, of: account)
        secret.action = "secretsmanager:GetSecretValue"
        return [CallResource(arn: arn, tags: cluster?.tags ?? []), secret]
    }
}

extension KMSService {
    /// The keys that a call names directly or through an alias or ciphertext, and any alias that it manages.
    func resources(of operation: String, _ input: Input) async throws -> [CallResource] {
        // As on AWS, a list call has no specific resource, even if it lists a single key's aliases.
        guard operation != "ListAliases" else { return [] }
        var names = ["KeyId", "TargetKeyId", "AliasName"].compactMap { input.string($0) }
        // Even if a key is named: an alias may be moved before it is used.
        if let sealed = input.bytes("CiphertextBlob"), let text = KeyCiphertext(Data(sealed)) { names.append(text.key) }
        var found: [CallResource] = []
        for text in names {
            guard let name = account.keyName(text) else {
                found.append(CallResource(arn: text))
                continue
            }
            do {
                found += try await keys.answer(.describe(name)).keys.map { CallResource(key: $0, of: account) }
            } catch is KeyRefusal {
                // The key does not exist. The call's handler reports that with a better error.
                found.append(CallResource(arn: account.keyARN(name.hasPrefix("alias/") ? name : "key/\(name)")))
            }
        }
        if let alias = input.string("AliasName") { found.append(CallResource(arn: account.keyARN(alias))) }
        return found
    }
}
