// SPDX-License-Identifier: Apache-2.0

package import Keyring

/// Access to the region's master keys.
package protocol KeyPlane: Sendable {
    /// - Throws: `KeyRefusal` for errors that the caller can correct
    func answer(_ command: KeyCommand) async throws -> KeyAnswer
}

extension KeyPlane {
    /// The permissions that a caller needs to let a service use a key. Empty unless the key is customer managed.
    func resources(
        of name: String?, for actions: [String], via service: String, in account: Account
    ) async throws -> [CallResource] {
        guard let name, !name.isEmpty else { return [] }
        let key: KeyFacts?
        // The call's handler rejects an unknown key.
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
    func keyARN(_ resource: String) -> String { arn(in: "kms", resource) }

    /// Extracts a key id or alias, given either directly or as an ARN. Nil for any other ARN.
    func keyName(_ text: String) -> String? {
        guard text.hasPrefix("arn:") else { return text }
        let (key, alias) = (keyARN("key/"), keyARN("alias/"))
        if text.hasPrefix(key) { return String(text.dropFirst(key.count)) }
        return text.hasPrefix(alias) ? "alias/" + text.dropFirst(alias.count) : nil
    }
}

extension KeyFacts {
    /// Nil for the region's own key.
    var customersID: String? { terms == nil ? nil : id }

    /// The key policy. The default, worded as on AWS, defers to the callers' own policies.
    func policy(in account: Account) -> String {
        terms?.policy ?? """
            {"Version": "2012-10-17", "Id": "key-default-1", "Statement": [{"Sid": "Enable IAM User Permissions", "Effect": "Allow", \
            "Principal": {"AWS": "\(account.iamARN("root"))"}, "Action": "kms:*", "Resource": "*"}]}
            """
    }
}
