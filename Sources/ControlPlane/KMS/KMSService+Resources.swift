// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation
internal import Keyring

/// The resources that KMS calls are authorized against.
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
