// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
internal import Engines

/// A cluster's activity stream, as requested.
package struct ActivityStream: Codable, Equatable, Sendable {
    /// The id of the key that its records are sealed under.
    package var masterKey: String
    /// The key as the client named it; nil means the id. Responses echo it, or Terraform would recreate the stream on
    /// every run.
    package var keyAsNamed: String?
    package var created: Timestamp
    /// False once a stop has been requested.
    package var isWanted = true
    /// Whether instances restart immediately to apply the change, rather than in their maintenance windows.
    package var isUrgent: Bool
    /// Whether all instances have started reporting client activity.
    package var isStarted = false
    /// Why records are held back on the instances; nil if delivery is not blocked.
    package var obstacle: String?

    package init(masterKey: String, keyAsNamed: String?, created: Timestamp, isUrgent: Bool) {
        self.masterKey = masterKey
        self.keyAsNamed = keyAsNamed
        self.created = created
        self.isUrgent = isUrgent
    }

    /// The Kinesis stream name for the cluster with this resource id.
    package static func name(ofCluster resource: String) -> String { "aws-rds-das-\(resource)" }

    var keyName: String { keyAsNamed ?? masterKey }

    /// The status that the API reports.
    var status: String { isWanted ? isStarted ? "started" : "starting" : "stopping" }
}

extension ClusterRecord {
    var streamName: String { ActivityStream.name(ofCluster: resourceID) }

    /// The startup setting that makes an instance's engine report activity; nil if no stream is wanted.
    func activity(of instance: InstanceRecord) -> String? {
        guard activity?.isWanted == true else { return nil }
        return ActivityIdentity(cluster: resourceID, instance: instance.resourceID).text
    }
}

extension InstanceRecord {
    /// The activity setting that the engine was started with.
    var activity: String? { applied?.settings[ActivityIdentity.setting] }
}

extension DesiredState {
    /// The cluster that a Kinesis stream belongs to.
    func cluster(ofStream name: String) -> ClusterRecord? {
        clusters.values.first { $0.activity != nil && $0.streamName == name }
    }
}
