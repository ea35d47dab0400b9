// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
package import Engines
package import Foundation

/// The desired state of a DB cluster.
package struct ClusterRecord: StateRecord {
    package static let kind = "cluster"

    package struct FailoverNote: Codable, Equatable, Sendable {
        /// The data plane's sequence number for the failover.
        package var number: Int
        package var isComplete: Bool
    }

    package struct FailoverRequest: Codable, Equatable, Sendable {
        /// The target instance's data plane name; nil lets the data plane choose.
        package var target: String?
        /// The failover has begun once the data plane's failover number exceeds this.
        package var after: Int
        package var asked: Timestamp
    }

    /// A major version upgrade that was asked for, with the parameter groups that apply after it.
    package struct Upgrade: Codable, Equatable, Sendable {
        package var id: String
        package var majorVersion: Int
        package var engineVersion: String
        package var clusterGroup: String
        package var instanceGroup: String
    }

    package var id: String
    /// `cluster-` and 26 letters and digits. Unchanged by a rename.
    package var resourceID: String
    /// Its name in the data plane.
    package var planeID: String
    /// As in `ObservedCluster`. A deletion applies to this one only.
    package var incarnation: String?
    package var engine: EngineKind
    package var engineVersion: String
    package var status: ResourceStatus
    package var created: Timestamp
    /// The cluster endpoint's address; empty until the data plane reports it.
    package var host: String
    package var readerHost: String?
    /// Where the control plane itself reaches the writer; nil to use `host`.
    package var localHost: String?
    package var port: Int
    /// The data plane's name of the instance that is the writer.
    package var writer: String?
    /// The latest failover whose start has been recorded as an event.
    package var failover: FailoverNote?
    /// A failover that was asked for, until it is complete or given up.
    package var failoverWish: FailoverRequest?
    /// Set while the status is `upgrading`.
    package var upgrade: Upgrade?
    package var masterUsername: String
    /// The sealed master password, kept until the data plane has it.
    package var password: Data?
    /// Whether that password was generated and its secret does not return it yet; nil means false.
    package var isPasswordUnpublished: Bool?
    /// When a request asked for that password; nil for a scheduled rotation.
    package var passwordAsked: Timestamp?
    /// The name of the secret that holds a managed master password; nil if the user chooses the password.
    package var masterSecret: String?
    /// The master key that the user specified; nil for the region's own key.
    package var masterKey: String?
    /// Whether instances cannot start because the master key is unusable; nil means false.
    package var isLocked: Bool?
    /// The source of the cluster's data, until its volume is filled; nil for a new database.
    package var origin: ClusterOrigin?
    /// An identifier shared by a cluster, its clones and its clone source; nil if there has been no clone.
    package var cloneGroup: String?
    /// Whether the first writer has yet to fill the volume; nil means false.
    package var isUnfilled: Bool?
    /// As in `ObservedCluster`; nil means false.
    package var hasFormerData: Bool?
    /// Whether it is a secondary that does not replicate; nil means false. The global cluster's record says so too, but
    /// only while the primary's region can update it.
    package var isCutOff: Bool?
    package var databaseName: String?
    /// Whether the database that was asked for exists.
    package var isDatabaseMade: Bool
    package var subnetGroup: String
    /// The subnet group's VPC, stored here because snapshots outlive the group; nil for the default VPC.
    package var vpc: String?
    package var securityGroups: [String]
    package var parameterGroup: String
    package var backupRetentionDays: Int
    /// The retention period last sent to the data plane; nil for the initial 1 day.
    package var appliedBackupDays: Int?
    /// The target backtrack window in seconds; nil if backtrack is disabled.
    package var backtrackWindow: Int?
    /// The backtrack window last sent to the data plane, if any.
    package var appliedBacktrackWindow: Int?
    /// The earliest possible backtrack time, ignoring the target window; nil until the data plane reports it.
    package var backtrackFrom: Date?
    /// Whether the actual backtrack window was found to be shorter than the target; nil means false.
    package var isBacktrackShortened: Bool?
    /// Nil until the cluster's first backup.
    package var restorable: RestoreWindow?
    /// Whether the backups are retained after the cluster is deleted.
    package var keepsBackups: Bool?
    /// Whether the backups contain all of the cluster's data, so that deletion can proceed.
    package var hasLastBackup: Bool?
    package var backupWindow: String
    package var maintenanceWindow: String
    package var storageType: String
    /// The earliest time at which `StorageType` can change to I/O-Optimized again.
    package var ioOptimizedNext: Timestamp?
    package var logExports: [String]
    package var monitoring: Monitoring?
    package var isDeletionProtected: Bool
    package var copiesTagsToSnapshots: Bool
    package var upgradesMinorVersions: Bool
    /// When a stopped cluster starts again.
    package var automaticRestart: Timestamp?
    /// Stored as given; has no effect.
    package var engineLifecycleSupport: String?
    /// Whether the Data API is enabled; nil means false.
    package var hasHTTPEndpoint: Bool?
    /// Nil if the cluster has no activity stream.
    package var activity: ActivityStream?
    /// Whether users can log in with IAM tokens; nil if this was never enabled.
    package var hasTokenLogins: Bool?
    /// If nil, the cluster cannot have serverless instances.
    package var scaling: ServerlessScaling?
    /// The auto-pause delay last sent to the data plane; nil if none was sent, which is taken to mean no pausing.
    package var appliedPauseSeconds: Int?
    /// The global cluster that it is a member of.
    package var globalCluster: String?
    package var tags: [Tag]
}

extension ClusterRecord {
    /// The times that clients can restore. A backtrack or an upgrade resets them.
    ///
    /// The backups of an idle cluster reach back beyond the retention period. It is counted from the newest backup, so
    /// that an earliest time that a client passes back is valid until the next one.
    var restoreWindow: RestoreWindow? {
        guard var window = restorable, window.isSuperseded != true else { return nil }
        // The newest backup is in the future if the clock was ahead.
        let end = min(window.latest, Date.now)
        window.earliest = max(window.earliest, end.addingTimeInterval(-86400 * Double(max(1, backupRetentionDays))))
        return window
    }
}

/// The desired state of a DB instance.
package struct InstanceRecord: StateRecord {
    package static let kind = "instance"

    /// The configuration last given to the running engine.
    package struct Applied: Codable, Equatable, Sendable {
        package var settings: [String: String]
        package var clusterGroup: String
        package var instanceGroup: String
        /// The generation of the engine start that applied the settings.
        package var generation: Int?
        /// Parameters whose reset waits for the next start, each with the level of the group in which it was reset.
        package var pendingResets: [String: ParameterGroupRecord.Level]?
        /// Parameters whose latest change may or may not have reached the engine.
        package var unconfirmed: Set<String>?

        /// Replaces the name of a deleted group with one that no group can have.
        mutating func forget(_ group: ParameterGroupRecord) {
            let name = group.level == .cluster ? \Self.clusterGroup : \Self.instanceGroup
            if self[keyPath: name] == group.name { self[keyPath: name] = "" }
        }
    }

    package var id: String
    /// `db-` and 26 letters and digits.
    package var resourceID: String
    /// Its name in the data plane.
    package var planeID: String
    package var cluster: String
    /// The instance's own address, once the data plane reports it.
    package var host: String?
    /// The instance's own port; nil for the cluster's port.
    package var port: Int?
    package var instanceClass: String
    /// The class that takes effect at a reboot, in the maintenance window or with `ApplyImmediately`.
    package var pendingClass: String?
    package var status: ResourceStatus
    package var zone: String
    /// The subnet group's other zones, best first. Empty if the zone was requested.
    package var fallbackZones: [String]?
    package var created: Timestamp
    package var promotionTier: Int
    package var parameterGroup: String
    package var maintenanceWindow: String
    package var certificateAuthority: String
    package var upgradesMinorVersions: Bool
    package var isPubliclyAccessible: Bool
    package var copiesTagsToSnapshots: Bool
    package var tags: [Tag]
    package var monitoring: Monitoring?
    /// Incremented by every operation that restarts the engine. 0 marks an adopted engine that has not been touched.
    package var generation: Int
    package var applied: Applied?
    /// The configuration for the engine start in progress.
    package var given: Applied?
    /// The engine's PID when it was last seen running. A different PID indicates a restart.
    package var enginePID: Int32?
    /// Whether the engine exited unexpectedly and has not recovered yet.
    package var isRecovering: Bool?
    /// Whether the instance was paused when last observed; nil means false.
    package var isPaused: Bool?
    /// Whether its zone was down when last observed; nil means false. Its status does not change meanwhile.
    package var isZoneDown: Bool?
    /// As last observed: see `ObservedCluster.Instance`.
    package var incarnation: String?
    /// When its deletion was asked for.
    package var deleted: Timestamp?
}

extension InstanceRecord {
    /// Whether it can serve clients, and take over from a writer.
    var isUsable: Bool { status == .available && isZoneDown != true }
    /// Completes "it is …".
    var condition: String { isZoneDown == true ? "in a zone that is down" : status.rawValue }

    func isOlder(than other: InstanceRecord) -> Bool { (created, id) < (other.created, other.id) }

    /// Whether the instance is believed to have a process that can be queried.
    var mayRun: Bool { isPaused != true && ![.creating, .stopped, .deleting].contains(status) }
}
