// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation
internal import Keyring
internal import NetworkModel

/// The rules that every region has. Limits are the defaults of AWS's managed rules:
/// <https://docs.aws.amazon.com/config/latest/developerguide/managed-rules-by-aws-config.html>.
extension ComplianceRule {
    /// Sorted by name.
    package static let all = (encryption + access + recovery + oversight).sorted { $0.name < $1.name }

    private static let backupDaysMin = 7
    private static let accessKeyDaysMax: Int64 = 90
    private static let secondsADay: Int64 = 86_400
    /// Only the newest files are checked, since the whole trail may fill a tenth of the disk.
    private static let trailFilesMax = 4

    private static func either(_ isCompliant: Bool, _ seen: String, else lack: String) -> Verdict {
        (isCompliant, isCompliant ? seen : lack)
    }

    private static let encryption: [ComplianceRule] = [
        ComplianceRule(
            "rds-cluster-encrypted-with-cmk", "SC-28", "Volumes and backups use a customer managed key.", of: .clusters
        ) { cluster, facts in
            facts.observed(cluster).flatMap { observed in
                either(
                    observed.masterKey != nil, "AES-256-GCM under the key \(observed.masterKey ?? "")",
                    else: "AES-256-GCM under the region's own key: restore or clone the cluster with --kms-key-id")
            }
        },
        ComplianceRule("rds-storage-encrypted", "SC-28", "Instances' local caches are encrypted.", of: .instances) {
            instance, _ in
            instance.isCacheEncrypted.flatMap {
                either(
                    $0, "the file system encrypts its cache",
                    else: "its file system cannot encrypt its cache: on ext4, run `tune2fs -O encrypt`")
            }
        },
        ComplianceRule(
            "rds-instance-isolated", "SC-39", "No cluster's engine can read or kill another's.", of: .instances
        ) { instance, _ in
            instance.hasOwnAccount.flatMap {
                either(
                    $0, "its engine runs under an OS account that no other cluster uses",
                    else: "its engine runs under a shared OS account: run the region as root, without --engine-user")
            }
        },
        ComplianceRule(
            "rds-instance-encrypted-in-transit", "SC-8", "Instances accept only TLS connections.", of: .instances
        ) { instance, _ in
            either(
                instance.demandsTLS, "it refuses clients without TLS",
                else: "it accepts clients without TLS: set rds.force_ssl, or set require_secure_transport and reboot")
        },
        ComplianceRule("rds-proxy-tls-encryption", "SC-8", "Proxies accept only TLS connections.", of: .proxies) {
            proxy, _ in
            either(
                proxy.requiresTLS, "it refuses clients without TLS",
                else: "it accepts clients without TLS: run modify-db-proxy --require-tls")
        },
        ComplianceRule("cmk-backing-key-rotation-enabled", "SC-12", "Keys are rotated.", of: .keys) { key, _ in
            guard key.deletion == nil else { return nil }
            return either(
                key.rotationDays != nil, "rotated every \(key.rotationDays ?? 0) days",
                else: "rotated only on demand: run kms enable-key-rotation")
        },
    ]

    private static let access: [ComplianceRule] = [
        ComplianceRule("rds-cluster-clients-restricted", "SC-7", "Client addresses are restricted.", of: .clusters) {
            cluster, facts in
            guard let observed = facts.observed(cluster) else { return nil }
            guard observed.isPublic else { return (true, "it listens on loopback only") }
            guard let allowed = observed.allowed, !AddressRange.coverIPv4(allowed) else {
                return (false, "it allows 0.0.0.0/0: restrict \(cluster.securityGroups.joined(separator: ", "))")
            }
            // A proxy needs no rule to reach its cluster.
            if let (proxy, groups) = facts.state.openProxy(of: cluster) {
                return (false, "its proxy \(proxy) allows 0.0.0.0/0: restrict \(groups.joined(separator: ", "))")
            }
            return (
                true, "it allows " + (allowed.isEmpty ? "no clients" : allowed.map { "\($0)" }.joined(separator: ", "))
            )
        },
        ComplianceRule(
            "rds-cluster-iam-authentication-enabled", "IA-2", "Users can log in with IAM tokens.", of: .clusters
        ) { cluster, _ in
            either(
                cluster.hasTokenLogins == true, "it accepts IAM tokens",
                else: "passwords only: run modify-db-cluster --enable-iam-database-authentication")
        },
        ComplianceRule(
            "rds-cluster-master-password-rotated", "IA-5", "Master passwords are changed regularly.", of: .clusters
        ) { cluster, facts in
            guard let secret = cluster.masterSecret.flatMap({ facts.state.secrets[$0] }) else {
                return (false, "its password is self-managed: run modify-db-cluster --manage-master-user-password")
            }
            if let due = secret.nextRotation, facts.now.seconds - due.seconds > secondsADay {
                return (false, "its rotation has been due since \(due.iso8601)")
            }
            return either(
                secret.rotationDays != nil,
                "rotated every \(secret.rotationDays ?? 0) days, in the secret \(secret.id)",
                else: "its secret is not rotated: run secretsmanager rotate-secret")
        },
        ComplianceRule(
            "rds-cluster-default-admin-check", "CM-6", "Master users do not have a default name.", of: .clusters
        ) { cluster, _ in
            let name = cluster.masterUsername
            return (!["admin", "postgres"].contains(name), "its master user is \(name)")
        },
        ComplianceRule("access-keys-rotated", "IA-5", "Access keys are replaced within 90 days.", of: .users) {
            user, facts in
            guard let oldest = user.keys.filter(\.isActive).min(by: { $0.created < $1.created }) else { return nil }
            let days = (facts.now.seconds - oldest.created.seconds) / secondsADay
            return (days <= accessKeyDaysMax, "the oldest key, \(oldest.id), is \(days) days old")
        },
        ComplianceRule("iam-user-no-admin-access", "AC-6", "No user's policies allow everything.", of: .users) {
            user, facts in
            // Only a wildcard pattern matches a literal `*`.
            let everything = IAMPolicy.Request("*:*", on: "*")
            let isAdministrator = facts.state.policies(of: user, facts.account).contains { $0.grants(everything) }
            return either(
                !isAdministrator, "no policy allows everything without a condition",
                else: "a policy allows everything")
        },
    ]

    private static let recovery: [ComplianceRule] = [
        ComplianceRule(
            "rds-cluster-backup-retention-check", "CP-9", "Backups are kept for a week or longer.", of: .clusters
        ) { cluster, facts in
            facts.observed(cluster)?.backupDays.map { ($0 >= backupDaysMin, "its BackupRetentionPeriod is \($0)") }
        },
        ComplianceRule(
            "aurora-last-backup-recovery-point-created", "CP-9", "A recovery point from the last day exists.",
            of: .clusters
        ) { cluster, facts in
            if let damage = facts.observed(cluster)?.backupDamage { return (false, "backup objects are \(damage)") }
            // A cluster that is not running has nothing new to back up.
            guard facts.observed(cluster)?.writer?.isAvailable == true else { return nil }
            guard let window = cluster.restorable else { return (false, "it has no backup") }
            let (earliest, latest) = (Timestamp(window.earliest), Timestamp(window.latest))
            return (
                facts.now.seconds - latest.seconds <= secondsADay,
                "\(earliest.iso8601) to \(latest.iso8601) can be restored"
            )
        },
        ComplianceRule(
            "rds-cluster-multi-az-enabled", "CP-10", "An instance in another zone can take over.", of: .clusters
        ) { cluster, facts in
            let usable = facts.state.members(of: cluster.id).filter {
                ![.creating, .deleting, .incompatibleParameters].contains($0.status)
            }
            let zones = Set(usable.map(\.zone)).sorted()
            return (
                zones.count > 1,
                "it has usable instances in " + (zones.isEmpty ? "no zone" : zones.joined(separator: ", "))
            )
        },
        ComplianceRule(
            "rds-cluster-deletion-protection-enabled", "CM-3", "Clusters have deletion protection.", of: .clusters
        ) { cluster, _ in
            either(
                cluster.isDeletionProtected, "it is protected",
                else: "it is not protected: run modify-db-cluster --deletion-protection")
        },
    ]

    private static let oversight: [ComplianceRule] = [
        ComplianceRule(
            "rds-cluster-activity-stream-enabled", "AU-12", "Database activity is recorded.", of: .clusters
        ) { cluster, _ in
            guard let stream = cluster.activity else { return (false, "it has no stream: run start-activity-stream") }
            if let obstacle = stream.obstacle { return (false, "record delivery is blocked: \(obstacle)") }
            return (stream.isWanted && stream.isStarted, "the stream \(cluster.streamName) is \(stream.status)")
        },
        ComplianceRule(
            "rds-cluster-event-notifications-configured", "SI-4", "Failovers and failures go to a topic.",
            of: .clusters
        ) { cluster, facts in
            let subscriptions = facts.state.subscriptions.values.filter { subscription in
                subscription.isEnabled && facts.state.hasTopic(subscription.topicARN, routes: facts.routes)
                    && ["failover", "failure"].allSatisfy { subscription.wants([$0], of: "db-cluster", cluster.id) }
            }
            return either(
                !subscriptions.isEmpty, "covered by " + subscriptions.map(\.id).sorted().joined(separator: ", "),
                else: "no subscription sends both categories to an existing topic: run create-event-subscription")
        },
        ComplianceRule(
            "cloud-trail-log-file-validation-enabled", "AU-9",
            "The newest records of API calls have not been altered.",
            of: .trail
        ) { trail, _ in
            let check = try trail.check(filesMax: trailFilesMax)
            if let place = check.breaks.first { return (false, "it was changed before \(place)") }
            guard let first = check.first, let hash = check.hash else { return nil }
            return (true, "\(check.records) records since \(first); the newest has the hash \(hash)")
        },
    ]
}

extension DesiredState {
    /// One of a cluster's proxies that has an endpoint open to all addresses, and that endpoint's security groups.
    fileprivate func openProxy(of cluster: ClusterRecord) -> (id: String, groups: [String])? {
        for proxy in proxies.values.sorted(by: { $0.id < $1.id }) where self.cluster(of: proxy)?.id == cluster.id {
            let open = ([proxy.securityGroups] + endpoints(of: proxy).map(\.securityGroups)).first { groups in
                allowedClients(of: groups, at: proxy.family.port).map(AddressRange.coverIPv4) ?? true
            }
            if let open { return (proxy.id, open) }
        }
        return nil
    }
}
