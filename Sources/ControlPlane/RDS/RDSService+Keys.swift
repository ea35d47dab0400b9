// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Keyring

/// The master keys that clusters and snapshots are sealed under.
extension RDSService {
    /// The id of the key that a request names; nil: it names none.
    func masterKey(_ input: Input) async throws -> String? {
        guard let text = input.nonEmpty("KmsKeyId") else { return nil }
        return try await usableKey(text).id
    }

    /// Throws if the cluster has a user-specified key that is unusable.
    func checkKey(of cluster: ClusterRecord) async throws {
        if let key = cluster.masterKey { _ = try await usableKey(key) }
    }

    func usableKey(_ text: String) async throws -> KeyFacts {
        do {
            guard let name = account.keyName(text) else {
                throw fault("KMSKeyNotAccessibleFault", "\(text.prefix(200)) is not the ARN of a key in this region.")
            }
            guard let key = try await keys.answer(.use(name)).keys.first else { throw AWSError.internalFailure }
            return key
        } catch let refusal as KeyRefusal {
            throw fault("KMSKeyNotAccessibleFault", "The KMS key cannot be used: \(refusal).")
        }
    }

    /// The customer keys that a call uses: those that it names, and the key of the source that it restores or copies.
    /// As at AWS, the caller needs permission to grant RDS their use:
    /// <https://docs.aws.amazon.com/AmazonRDS/latest/AuroraUserGuide/Overview.Encryption.Keys.html>
    func keyResources(of operation: String, _ input: Input) async throws -> [CallResource] {
        let named = ["KmsKeyId", Monitoring.keyParameter].map { input.string($0).flatMap(account.keyName) }
        var found: [CallResource] = []
        for name in named + [original(of: operation, input)?.masterKey] {
            found += try await keys.resources(
                of: name, for: ["kms:DescribeKey", "kms:CreateGrant"], via: "rds", in: account)
        }
        for index in found.indices { found[index].fault = "KMSKeyNotAccessibleFault" }
        return found
    }

    /// The response fields that describe a cluster's encryption.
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
    /// The status of the cluster or one of its instances, as shown to clients.
    func shown(_ status: ResourceStatus) -> String {
        if status == .creating, needsPrimary, globalCluster == nil { return "failed" }
        // The other two wait for an engine.
        return isLocked == true && [.available, .rebooting, .resettingMasterCredentials].contains(status)
            ? "inaccessible-encryption-credentials-recoverable" : status.rawValue
    }
}
