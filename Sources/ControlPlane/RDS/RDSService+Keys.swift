// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Keyring

/// The master keys that clusters and snapshots are sealed under.
extension RDSService {
    /// The id of the key that a request names; nil: it names none.
    func masterKey(_ input: Input) async throws -> String? {
        guard let text = input.string("KmsKeyId"), !text.isEmpty else { return nil }
        return try await usableKey(text)
    }

    /// Throws while the key that somebody has named for a cluster cannot be used.
    func checkKey(of cluster: ClusterRecord) async throws {
        if let key = cluster.masterKey { _ = try await usableKey(key) }
    }

    private func usableKey(_ text: String) async throws -> String {
        do {
            guard let name = account.keyName(text) else {
                throw fault("KMSKeyNotAccessibleFault", "\(text.prefix(200)) is no ARN of a key of this region.")
            }
            guard let key = try await keys.answer(.use(name)).keys.first else { throw AWSError.internalFailure }
            return key.id
        } catch let refusal as KeyRefusal {
            throw fault("KMSKeyNotAccessibleFault", "The KMS key cannot be used: \(refusal).")
        }
    }

    /// The customers' keys that a call has the region use: the one that it names, and that of what it restores or copies. As at AWS,
    /// the caller has to be allowed to let RDS do so: <https://docs.aws.amazon.com/AmazonRDS/latest/AuroraUserGuide/Overview.Encryption.Keys.html>
    func keyResources(of operation: String, _ input: Input) async throws -> [CallResource] {
        let names = [input.string("KmsKeyId").flatMap(account.keyName), original(of: operation, input)?.masterKey]
        var found: [CallResource] = []
        for case let name? in names where !name.isEmpty {
            let key: KeyFacts?
            // What is no key is refused by the call itself.
            do { key = try await keys.answer(.describe(name)).keys.first } catch is KeyRefusal { continue }
            guard let key, key.terms != nil else { continue }
            var resource = CallResource(key: key, of: account)
            resource.fault = "KMSKeyNotAccessibleFault"
            resource.facts["kms:viaservice"] = ["rds.\(account.region).amazonaws.com"]
            resource.facts["kms:grantisforawsresource"] = ["true"]
            resource.facts["aws:viaawsservice"] = ["true"]
            for action in ["kms:DescribeKey", "kms:CreateGrant"] {
                resource.action = action
                found.append(resource)
            }
        }
        return found
    }

    /// What is told of how a cluster's data are encrypted.
    func encryption(of cluster: ClusterRecord) -> [String: AWSValue] {
        var fields: [String: AWSValue] = ["StorageEncrypted": true, "StorageEncryptionType": "sse-rds"]
        if let key = cluster.masterKey {
            fields["StorageEncryptionType"] = "sse-kms"
            fields["KmsKeyId"] = .string(account.keyARN("key/\(key)"))
        }
        return fields
    }
}

extension ClusterRecord {
    /// The cluster's status, or an instance's, as clients read it.
    func shown(_ status: ResourceStatus) -> String {
        isLocked == true && status == .available
            ? "inaccessible-encryption-credentials-recoverable" : status.rawValue
    }
}
