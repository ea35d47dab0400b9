// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Keyring

/// A resource that a call acts on, named as in policies regardless of how the request names it.
struct CallResource: Sendable {
    var arn: String
    var tags: [String: String]
    /// The action to authorize on the resource, if it differs from the call's own.
    var action: String?
    /// False if the call's tags are for another of its resources.
    var takesTags = true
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

    /// The resource's condition key values. Each tag also has a key of its service, such as `rds:db-tag/KEY`.
    var context: [String: [String]] {
        let parts = arn.split(separator: ":", omittingEmptySubsequences: false)
        let service = parts.dropFirst(2).first ?? ""
        let second = service == "rds" ? "rds:\(parts.dropFirst(5).first ?? "")-tag/" : "\(service):resourcetag/"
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
            let arn = account.arn(in: "secretsmanager", "secret:\(name)-??????")
            self.init(arn: name.hasPrefix("arn:") ? name : arn)
        }
    }

    init(key: KeyFacts, of account: Account) {
        self.init(arn: account.keyARN("key/\(key.id)"), tags: key.terms?.tags ?? [:])
        policy = ResourcePolicy(of: .key, key.policy(in: account))
        facts = ["kms:calleraccount": [account.id], "kms:resourcealiases": key.aliases.map(\.name)]
    }
}
