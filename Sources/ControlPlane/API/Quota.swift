// SPDX-License-Identifier: Apache-2.0

/// A region's resource limits, enforced by operations and reported by `DescribeAccountAttributes`.
///
/// Limits inherent in Aurora's design match Aurora's. Those that AWS raises on request are sized for one machine.
enum Quota {
    static let clusters = 100
    static let globalClusters = 40
    static let instances = 200
    static let snapshots = 100
    static let parameterGroups = 50
    static let subnetGroups = 50
    static let subnetsPerGroup = 20
    /// Besides the default one.
    static let vpcs = 50
    static let subnetsPerVPC = 200
    static let vpcEndpoints = 50
    static let securityGroups = 500
    /// Applies separately to inbound and outbound rules.
    static let rulesPerSecurityGroup = 60
    static let subscriptions = 20
    static let topics = 100
    static let subscribersPerTopic = 20
    static let alarms = 500
    /// Groups that RDS creates for log exports count toward the limit, but are never refused.
    static let logGroups = 1000
    static let keysPerUser = 2
    static let groupsPerUser = 10
    static let policiesPerIdentity = 10
    static let versionsPerPolicy = 5
    static let endpointsPerCluster = 5
    static let readersPerCluster = ObservedCluster.instancesMax - 1
    static let tagsPerResource = 50
}
