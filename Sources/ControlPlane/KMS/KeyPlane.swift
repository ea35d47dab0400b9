// SPDX-License-Identifier: Apache-2.0

package import Keyring

/// Where the region's master keys are.
package protocol KeyPlane: Sendable {
    /// - Throws: `KeyRefusal` for what whoever asks can do something about
    func answer(_ order: KeyOrder) async throws -> KeyAnswer
}

extension KeyPlane {
    /// What a caller has to be allowed who lets a service use a key; nothing if that is no customer's.
    func resources(
        of name: String?, for actions: [String], via service: String, in account: Account
    ) async throws -> [CallResource] {
        guard let name, !name.isEmpty else { return [] }
        let key: KeyFacts?
        // What is no key is refused by the call itself.
        do { key = try await answer(.describe(name)).keys.first } catch is KeyRefusal { return [] }
        guard let key, key.customersID != nil else { return [] }
        return actions.map { action in
            var resource = CallResource(key: key, of: account)
            resource.action = action
            resource.facts["kms:viaservice"] = ["\(service).\(account.region).amazonaws.com"]
            resource.facts["kms:grantisforawsresource"] = ["true"]
            resource.facts["aws:viaawsservice"] = ["true"]
            return resource
        }
    }
}

extension Account {
    /// - Parameter resource: `key/ID` or `alias/NAME`
    func keyARN(_ resource: String) -> String { "arn:aws:kms:\(region):\(id):\(resource)" }

    /// The id or the alias that a client names a key by: as it is, or in an ARN. Nil: that is an ARN of something else.
    func keyName(_ text: String) -> String? {
        guard text.hasPrefix("arn:") else { return text }
        let (key, alias) = (keyARN("key/"), keyARN("alias/"))
        if text.hasPrefix(key) { return String(text.dropFirst(key.count)) }
        return text.hasPrefix(alias) ? "alias/" + text.dropFirst(alias.count) : nil
    }
}

extension KeyFacts {
    /// Nil: it is the region's own.
    var customersID: String? { terms == nil ? nil : id }

    /// Where nobody has given one, it leaves all to the callers' own policies, in AWS's words.
    func policy(in account: Account) -> String {
        terms?.policy ?? """
            {"Version": "2012-10-17", "Id": "key-default-1", "Statement": [{"Sid": "Enable IAM User Permissions", "Effect": "Allow", \
            "Principal": {"AWS": "\(account.iamARN("root"))"}, "Action": "kms:*", "Resource": "*"}]}
            """
    }
}
