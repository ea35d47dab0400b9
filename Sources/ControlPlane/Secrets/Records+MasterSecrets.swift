// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation

/// Master passwords that the region generates, each published in a secret.
///
/// A new password is staged atomically in two places: in the cluster's record until the engine has it, and as the
/// secret's pending version. The update that clears it from the record also makes that version current. The control
/// plane can therefore resume after exiting between any two steps, and until then the secret holds the old password.
extension DesiredState {
    private static let passwordLength = 32

    /// Stages a new master password for a cluster, creating its secret if necessary.
    ///
    /// - Parameter version: the id of the secret's new version; nil generates one
    mutating func renewPassword(
        of cluster: inout ClusterRecord, _ box: SecretBox, _ account: Account, version: String? = nil
    ) throws {
        var secret = cluster.masterSecret.flatMap { secrets[$0] } ?? SecretRecord(masterOf: cluster, account)
        // The engine may already have the pending password, and replacing it would lock the region out.
        guard secret.pending == nil || cluster.password == nil else {
            if let version { secrets[secret.id]?.pending?.id = version }
            return
        }
        let login = SecretLogin(
            username: cluster.masterUsername, password: RandomText.alphanumerics(Self.passwordLength))
        let text = String(decoding: try JSONEncoder().encode(login), as: UTF8.self)
        let now = Timestamp.now
        secret.pending = SecretRecord.Version(
            id: version ?? UUID().uuidString.lowercased(), value: try box.seal(text, context: secret.arn(account)),
            isBinary: false, created: now)
        secret.changed = now
        secrets[secret.id] = secret
        cluster.masterSecret = secret.id
        cluster.password = try box.seal(login.password, context: cluster.resourceID)
        cluster.isPasswordUnpublished = true
    }

    /// Makes the pending version of a cluster's secret current.
    mutating func publishPassword(of cluster: ClusterRecord) {
        guard let name = cluster.masterSecret, var secret = secrets[name], let pending = secret.pending else { return }
        secret.previous = secret.current
        secret.current = pending
        secret.pending = nil
        secret.changed = .now
        secrets[name] = secret
        clusters[cluster.id]?.isPasswordUnpublished = nil
    }

    /// Deletes a cluster's secret immediately. The password is unchanged.
    mutating func removeSecret(of cluster: inout ClusterRecord) {
        if let name = cluster.masterSecret { secrets[name] = nil }
        cluster.masterSecret = nil
    }

    /// Whether the master password is due for rotation and an engine is available to apply it.
    func isRotationDue(of cluster: ClusterRecord) -> Bool {
        guard cluster.status == .available, cluster.isLocked != true, cluster.password == nil,
            let next = cluster.masterSecret.flatMap({ secrets[$0]?.nextRotation }), next <= .now.forExpiry
        else { return false }
        return !members(of: cluster.id).isEmpty && globalCluster(of: cluster)?.isHandingOver != true
    }
}

extension SecretRecord {
    /// AWS's default for secrets that RDS manages.
    static let rotationDaysDefault = 7

    fileprivate init(masterOf cluster: ClusterRecord, _ account: Account) {
        let now = Timestamp.now
        self.init(
            id: "rds!cluster-\(UUID().uuidString.lowercased())", suffix: RandomText.alphanumerics(6),
            rotationDays: Self.rotationDaysDefault, created: now, changed: now,
            tags: Self.tags(masterOf: cluster, account))
    }

    /// The tags that identify the secret's owner. The cluster's ARN contains the cluster's name.
    static func tags(masterOf cluster: ClusterRecord, _ account: Account) -> [Tag] {
        [
            Tag(key: "aws:secretsmanager:owningService", value: "rds"),
            Tag(key: "aws:rds:primaryDBClusterArn", value: account.arn(.cluster, cluster.id)),
        ]
    }
}

extension ClusterRecord {
    /// A change of password that takes longer is considered stuck, but is still retried.
    private static let rotationSecondsMax: Int64 = 300

    /// Whether a request's change of password has yet to reach the engine.
    var isPasswordAsked: Bool { status == .resettingMasterCredentials || passwordAsked != nil }

    var isPasswordOverdue: Bool {
        passwordAsked.map { Timestamp.now.seconds - $0.seconds > Self.rotationSecondsMax } ?? false
    }

    /// Records that a request has staged a new password.
    mutating func askForPassword() { (status, passwordAsked) = (.resettingMasterCredentials, .now) }

    /// The secret's status in AWS's terms. An impaired secret still provides the password but cannot be rotated.
    func secretStatus(_ secret: SecretRecord, now: Timestamp) -> String {
        guard secret.current != nil else { return "creating" }
        guard isLocked != true else { return "impaired" }
        guard let pending = secret.pending else { return "active" }
        return now.seconds - pending.created.seconds > Self.rotationSecondsMax ? "impaired" : "rotating"
    }
}
