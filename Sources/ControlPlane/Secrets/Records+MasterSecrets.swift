// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation

/// Master passwords that the region makes, each told by a secret.
///
/// A new one waits in two places, which change together: in the cluster's record, until its engine has it, and as the secret's
/// pending version. The change that takes it out of the record makes that version the current one. So a control plane that ends
/// between any two steps finds what there is left to do, and until then the secret has what the engine had.
extension DesiredState {
    private static let passwordLength = 32

    /// Has a cluster get another master password, and a secret for it if it has none.
    ///
    /// - Parameter version: what the secret's new version is called; nil: anything
    mutating func renewPassword(
        of cluster: inout ClusterRecord, _ box: SecretBox, _ account: Account, version: String? = nil
    ) throws {
        var secret = cluster.masterSecret.flatMap { secrets[$0] } ?? SecretRecord(masterOf: cluster, account)
        let login = SecretLogin(username: cluster.masterUsername, password: RandomText.letters(Self.passwordLength))
        let text = String(decoding: try JSONEncoder().encode(login), as: UTF8.self)
        let now = Timestamp.now
        secret.pending = SecretRecord.Version(
            id: version ?? UUID().uuidString.lowercased(), value: try box.seal(text, context: secret.arn(account)),
            isBinary: false, created: now)
        secret.changed = now
        secrets[secret.id] = secret
        cluster.masterSecret = secret.id
        cluster.password = try box.seal(login.password, context: cluster.resourceID)
    }

    /// Has a cluster's secret tell the password that was pending.
    mutating func publishPassword(of cluster: ClusterRecord) {
        guard let name = cluster.masterSecret, var secret = secrets[name], let pending = secret.pending else { return }
        secret.previous = secret.current
        secret.current = pending
        secret.pending = nil
        secret.changed = .now
        secrets[name] = secret
    }

    /// Takes a cluster's secret away, at once; the password stays what it is.
    mutating func removeSecret(of cluster: inout ClusterRecord) {
        if let name = cluster.masterSecret { secrets[name] = nil }
        cluster.masterSecret = nil
    }

    /// Whether it is time for another master password, and there is an engine to take it.
    func isRotationDue(of cluster: ClusterRecord) -> Bool {
        guard cluster.status == .available, cluster.isLocked != true, cluster.password == nil,
            let next = cluster.masterSecret.flatMap({ secrets[$0]?.nextRotation }), next <= .now
        else { return false }
        return !members(of: cluster.id).isEmpty
    }
}

extension SecretRecord {
    /// AWS's, for secrets that RDS manages.
    static let rotationDaysDefault = 7

    fileprivate init(masterOf cluster: ClusterRecord, _ account: Account) {
        let now = Timestamp.now
        self.init(
            id: "rds!cluster-\(UUID().uuidString.lowercased())", suffix: RandomText.letters(6),
            rotationDays: Self.rotationDaysDefault, created: now, changed: now,
            tags: Self.tags(masterOf: cluster, account))
    }

    /// Whose it is. The cluster's ARN has its name.
    static func tags(masterOf cluster: ClusterRecord, _ account: Account) -> [Tag] {
        [
            Tag(key: "aws:secretsmanager:owningService", value: "rds"),
            Tag(key: "aws:rds:primaryDBClusterArn", value: account.arn("cluster", cluster.id)),
        ]
    }
}

extension ClusterRecord {
    /// A rotation that has gone on for longer has met with an obstacle. It is still tried.
    private static let rotationSecondsMax: Int64 = 300

    /// What has become of its secret, in AWS's words. One that is impaired tells the password, which cannot be changed.
    func secretStatus(_ secret: SecretRecord, now: Timestamp) -> String {
        guard secret.current != nil else { return "creating" }
        guard isLocked != true else { return "impaired" }
        guard let pending = secret.pending else { return "active" }
        return now.seconds - pending.created.seconds > Self.rotationSecondsMax ? "impaired" : "rotating"
    }
}
