// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
package import Engines
package import Foundation

/// A resource of the desired state: a document with an identifier that is unique in its kind.
package protocol StateRecord: Codable, Equatable, Sendable {
    /// The name of its kind in the store; never changed once released.
    static var kind: String { get }
    var id: String { get }
    /// Converts fields written by earlier versions to the current format, in place.
    static func upgrade(_ fields: inout [String: Any])
}

extension StateRecord {
    package static func upgrade(_ fields: inout [String: Any]) {}
}

/// The status of a cluster or instance. Clients see it, and it determines the reconciler's next step.
package enum ResourceStatus: String, Codable, Sendable {
    case creating, available, modifying, rebooting, renaming, starting, stopping, stopped, deleting
    case resettingMasterCredentials = "resetting-master-credentials"
    case incompatibleParameters = "incompatible-parameters"
    case failingOver = "failing-over"
    /// The cluster is being rewound to an earlier time.
    case backtracking
    /// The cluster is being converted to a newer major version.
    case upgrading

    /// No operation is in progress.
    package var isSettled: Bool { self == .available || self == .stopped }

    /// The instance's engine is starting or restarting.
    var isComingUp: Bool { [.creating, .modifying, .rebooting, .starting].contains(self) }
}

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
    /// A failover that was asked for and has not begun.
    package var failoverWish: FailoverRequest?
    /// Set while the status is `upgrading`.
    package var upgrade: Upgrade?
    package var masterUsername: String
    /// The sealed master password, kept until the data plane has it.
    package var password: Data?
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
    /// The class that takes effect at the next reboot.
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
    /// When its deletion was asked for.
    package var deleted: Timestamp?
}

extension InstanceRecord {
    func isOlder(than other: InstanceRecord) -> Bool { (created, id) < (other.created, other.id) }

    /// The order of promotion: by tier, then the larger class, then the lower name.
    func isPromoted(before other: InstanceRecord, in cluster: ClusterRecord) -> Bool {
        let (own, others) = (InstanceClass.of(self, in: cluster), InstanceClass.of(other, in: cluster))
        return (promotionTier, -(own?.memoryBytes ?? 0), id)
            < (other.promotionTier, -(others?.memoryBytes ?? 0), other.id)
    }
}

/// A parameter group of either level.
package struct ParameterGroupRecord: StateRecord {
    package enum Level: String, Codable, Sendable { case cluster, instance }

    package struct Value: Codable, Equatable, Sendable {
        package var value: String
        /// Whether the value is deferred until a reboot, even if the parameter is dynamic.
        package var waitsForReboot: Bool
    }

    package static let kind = "parameterGroup"

    package var level: Level
    package var name: String
    package var family: String
    package var description: String
    package var values: [String: Value]
    package var tags: [Tag]

    package var id: String { Self.id(level, name) }
    package static func id(_ level: Level, _ name: String) -> String { "\(level.rawValue)/\(name)" }
    package var isDefault: Bool { name.hasPrefix("default.") }
}

package struct SubnetGroupRecord: StateRecord {
    package static let kind = "subnetGroup"

    package struct Subnet: Codable, Equatable, Sendable {
        package var id: String
        package var zone: String

        package init(id: String, zone: String) {
            self.id = id
            self.zone = zone
        }
    }

    package var id: String
    package var description: String
    package var subnets: [Subnet]
    package var tags: [Tag]

    package init(id: String, description: String, subnets: [Subnet], tags: [Tag]) {
        self.id = id
        self.description = description
        self.subnets = subnets
        self.tags = tags
    }
}

package struct EventRecord: StateRecord {
    package static let kind = "event"

    /// Sorts chronologically.
    package var id: String
    package var sourceType: String
    package var source: String
    package var sourceARN: String
    /// `RDS-EVENT-0170`
    package var event: String
    package var categories: [String]
    package var message: String
    package var date: Timestamp
}

extension EventRecord {
    /// The lowest possible identifier for an event at `moment`.
    static func id(at moment: Timestamp) -> String { id(number: moment.milliseconds * 1000) }

    static func id(number: Int64) -> String {
        let digits = String(number)
        return String(repeating: "0", count: max(0, 20 - digits.count)) + digits
    }
}

package struct EventSubscriptionRecord: StateRecord {
    package static let kind = "eventSubscription"

    package var id: String
    package var topicARN: String
    package var sourceType: String?
    package var sources: [String]
    package var categories: [String]
    package var isEnabled: Bool
    package var created: Timestamp
    package var tags: [Tag]
    /// The latest event that was delivered to the topic or skipped.
    package var delivered: String?
}

/// An engine's parameters, as reported by the installed engine.
package struct ParameterCatalogRecord: StateRecord {
    package static let kind = "parameterCatalog"

    package struct Parameter: Codable, Equatable, Sendable {
        /// As the engine spells it. PostgreSQL's `TimeZone` and two others have capitals, but groups use lower case.
        package var name: String
        /// The engine's own default; nil when it has none.
        package var value: String?
        /// `string`, `integer`, `float`, `boolean`, `list`.
        package var dataType: String
        package var allowed: String?
        /// Whether the parameter can change without a restart.
        package var isDynamic: Bool
        package var isModifiable: Bool
    }

    /// The parameter group family.
    package var id: String
    package var engineVersion: String
    package var parameters: [Parameter]
    /// `CatalogQuestion.revision` when the catalog was built; nil means 1.
    package var revision: Int?
}
