// SPDX-License-Identifier: Apache-2.0

/// What can happen to a resource, with AWS's number and category for it.
struct EventKind: Sendable {
    let number: String
    let category: String
    let message: String

    static let clusterCreated = EventKind("0170", "creation", "DB cluster created.")
    static let clusterDeleted = EventKind("0171", "deletion", "DB cluster deleted.")
    static let clusterStopped = EventKind("0150", "notification", "DB cluster stopped.")
    static let clusterStarted = EventKind("0151", "notification", "DB cluster started.")
    static let clusterStartedByItself = EventKind(
        "0153", "notification",
        "DB cluster is being started due to it exceeding the maximum allowed time being stopped.")
    static let activityStarted = EventKind(
        "0179", "notification", "Database Activity Streams is started on your database cluster.")
    static let activityStopped = EventKind(
        "0180", "notification", "Database Activity Streams is stopped on your database cluster.")
    static let credentialsReset = EventKind("0016", "configuration change", "Reset master credentials.")
    static let instanceCreated = EventKind("0005", "creation", "DB instance created.")
    static let instanceDeleted = EventKind("0003", "deletion", "DB instance deleted.")
    static let instanceShutDown = EventKind("0004", "availability", "DB instance shutdown.")
    static let instanceRestarted = EventKind("0006", "availability", "DB instance restarted.")
    static let recoveryStarted = EventKind("0020", "recovery", "Recovery of the DB instance has started.")
    static let recoveryAwaitsZone = EventKind(
        "0020", "recovery", "\(recoveryStarted.message) It waits for the instance's Availability Zone, which is down.")
    static let recoveryCompleted = EventKind("0021", "recovery", "Recovery of the DB instance is complete.")
    static let classChanging = EventKind(
        "0012", "configuration change", "Applying modification to database instance class.")
    static let classChanged = EventKind(
        "0014", "configuration change", "Finished applying modification to DB instance class.")
    static let instanceStopped = EventKind("0087", "notification", "DB instance stopped.")
    static let instanceStarted = EventKind("0088", "notification", "DB instance started.")

    static let upgraded = EventKind("0176", "maintenance", "Database cluster engine major version has been upgraded.")
    static func upgradeFailed(_ reason: String) -> EventKind {
        EventKind("0174", "maintenance", "Database cluster is in a state that cannot be upgraded: \(reason)")
    }

    /// AWS has no dedicated event for this.
    static func backtrackFailed(_ reason: String) -> EventKind {
        EventKind("0354", "failure", "The DB cluster was not backtracked: \(reason)")
    }

    static let backtrackShort = EventKind(
        "0131", "backtrack",
        "The actual Backtrack window is smaller than the target Backtrack window you specified. Consider reducing the number "
            + "of hours in your target Backtrack window.")
    static let backtrackRestored = EventKind(
        "0132", "backtrack", "The actual Backtrack window is the same as the target Backtrack window.")

    static let pauseStarted = EventKind("0370", "notification", "Initiated pause for the DB instance.")
    static let paused = EventKind("0372", "notification", "Successfully paused the DB instance.")
    static let resumeStarted = EventKind("0373", "notification", "Initiated resume for the DB instance.")
    static let resumed = EventKind("0374", "notification", "Successfully resumed the DB instance.")

    static let snapshotCreating = EventKind("0074", "backup", "Creating manual cluster snapshot.")
    static let snapshotCreated = EventKind("0075", "backup", "Manual cluster snapshot created.")

    static func clusterRenamed(from old: String, to new: String) -> EventKind {
        EventKind("0172", "notification", "Renamed DB cluster from \(old) to \(new).")
    }

    static let proxyCreated = EventKind("0203", "creation", "DB proxy created.")
    static let proxyModified = EventKind("0204", "configuration change", "DB proxy modified.")
    static let proxyDeleted = EventKind("0205", "deletion", "DB proxy deleted.")
    static let proxyEndpointCreated = EventKind("0206", "creation", "DB proxy endpoint created.")
    static let proxyEndpointModified = EventKind("0207", "configuration change", "DB proxy endpoint modified.")
    static let proxyEndpointDeleted = EventKind("0208", "deletion", "DB proxy endpoint deleted.")

    static func targetAdded(_ name: String) -> EventKind {
        EventKind("0213", "configuration change", "Added the new DB instance \(name) to the target group.")
    }

    static func targetRemoved(_ name: String) -> EventKind {
        EventKind("0214", "configuration change", "Removed the deleted DB instance \(name) from the target group.")
    }

    static func targetClusterRemoved(_ name: String) -> EventKind {
        EventKind("0215", "configuration change", "Removed the deleted DB cluster \(name) from the target group.")
    }

    static let failoverFailed = EventKind(
        "0069", "failover", "Cluster failover failed, check the health of your cluster instances and try again.")

    /// AWS has no dedicated event for this.
    static func deletionWaits(_ writer: String) -> EventKind {
        EventKind(
            "0069", "failover",
            "The writer \(writer) cannot be deleted until a reader can take over. Fix a reader's incompatible "
                + "parameters and reboot it, add a reader in a zone that is up, or delete the readers.")
    }

    static func failoverStarted(to name: String, crossesZones: Bool) -> EventKind {
        crossesZones
            ? EventKind("0073", "failover", "Started cross AZ failover to DB instance: \(name)")
            : EventKind("0072", "failover", "Started same AZ failover to DB instance: \(name)")
    }

    static func failoverCompleted(to name: String) -> EventKind {
        EventKind("0071", "failover", "Completed failover to DB instance: \(name)")
    }

    static func promotedAgain(_ name: String) -> EventKind {
        EventKind("0070", "failover", "Promoting previous primary again: \(name)")
    }

    static func incompatibleParameters(_ reason: String) -> EventKind {
        EventKind("0035", "failure", "The engine failed to start with the instance's parameters: \(reason)")
    }

    /// AWS has no dedicated event for this.
    static func activityWaits(_ reason: String) -> EventKind {
        EventKind(
            "0180", "notification",
            "The database activity stream receives no records until its key can be used: \(reason)")
    }

    /// AWS has no dedicated event for this.
    static let passwordChangeWaits = EventKind(
        "0354", "failure",
        "The master password cannot be changed until the master user can log in. In SQL, restore or unlock the "
            + "account, and set its password to the old or the new value.")

    static let passwordReused = EventKind(
        "0354", "failure",
        "The master password was not changed, because the password history policy forbids the new one.")

    /// AWS has no dedicated event for this.
    static let reseeding = EventKind(
        "0180", "notification",
        "The secondary DB cluster is copying the primary cluster again. It is unavailable until the copy is complete.")

    static func restoreFailed(_ reason: String) -> EventKind {
        EventKind("0354", "failure", "The DB cluster cannot be created; the restore will be retried: \(reason)")
    }

    static func creationFailed(of resource: String, _ reason: String) -> EventKind {
        EventKind("0354", "failure", "The \(resource) cannot be created; it will be retried: \(reason)")
    }

    /// AWS has no dedicated event for this.
    static let leftDown = EventKind(
        "0354", "failure",
        "The DB cluster is not running, because the region was started with --no-demo or another --engine.")

    /// AWS has no dedicated event for this.
    static func detachFailed(_ reason: String) -> EventKind {
        EventKind("0354", "failure", "The DB cluster has left its global cluster but cannot be promoted: \(reason)")
    }

    static func parameterUpdated(_ name: String, to value: String, method: String) -> EventKind {
        EventKind(
            "0037", "configuration change", "Updated parameter \(name) to \(value) with apply method \(method)")
    }

    var id: String { "RDS-EVENT-\(number)" }

    init(_ number: String, _ category: String, _ message: String) {
        self.number = number
        self.category = category
        self.message = message
    }

    /// AWS's event categories by source type. The last few source types do not exist here, so they have no events.
    static let categories: [(sourceType: String, categories: [String])] = [
        (
            "db-cluster",
            [
                "configuration change", "creation", "deletion", "failover", "failure", "global failover", "maintenance",
                "notification",
            ]
        ),
        ("db-cluster-snapshot", ["backup", "creation", "deletion", "notification", "restoration"]),
        (
            "db-instance",
            [
                "availability", "backup", "backtrack", "configuration change", "creation", "deletion", "failover",
                "failure", "low storage", "maintenance", "notification", "read replica", "recovery", "restoration",
                "security patching",
            ]
        ),
        ("db-parameter-group", ["configuration change"]),
        ("db-proxy", ["configuration change", "creation", "deletion", "failure", "notification"]),
        ("db-security-group", ["configuration change", "failure"]),
        ("db-snapshot", ["creation", "deletion", "notification", "restoration"]),
        ("custom-engine-version", ["creation", "failure"]),
        ("blue-green-deployment", ["creation", "deletion", "failure", "notification"]),
        ("db-shard-group", ["configuration change", "creation", "deletion", "failure", "notification"]),
        ("zero-etl", ["creation", "deletion", "failure", "notification"]),
    ]
}
