// SPDX-License-Identifier: Apache-2.0

package import Keyring

/// Where the region's master keys are.
package protocol KeyPlane: Sendable {
    /// - Throws: `KeyRefusal` for what whoever asks can do something about
    func answer(_ order: KeyOrder) async throws -> KeyAnswer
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
    /// Where nobody has given one, it leaves all to the callers' own policies, in AWS's words.
    func policy(in account: Account) -> String {
        terms?.policy ?? """
            {"Version": "2012-10-17", "Id": "key-default-1", "Statement": [{"Sid": "Enable IAM User Permissions", "Effect": "Allow", \
            "Principal": {"AWS": "\(account.iamARN("root"))"}, "Action": "kms:*", "Resource": "*"}]}
            """
    }
}
