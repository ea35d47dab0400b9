// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
internal import Engines

/// The stream of what a cluster's clients do, as somebody asked for it.
package struct ActivityStream: Codable, Equatable, Sendable {
    /// The id of the key that its records are sealed under.
    package var masterKey: String
    /// What the client has called that key. He is told the same, or Terraform would make the stream anew each time; nil: the id.
    package var keyAsNamed: String?
    package var created: Timestamp
    /// False: it is to end.
    package var isWanted = true
    /// Whether instances are restarted for that at once, or each in its maintenance window.
    package var isUrgent: Bool
    /// Whether all instances have told what their clients do.
    package var isStarted = false
    /// Why its records wait where they are made; nil: they do not.
    package var obstacle: String?

    /// What Kinesis calls the stream of the cluster with this resource id.
    package static func name(ofCluster resource: String) -> String { "aws-rds-das-\(resource)" }

    var keyName: String { keyAsNamed ?? masterKey }

    /// As clients read it.
    var status: String { isWanted ? isStarted ? "started" : "starting" : "stopping" }
}

extension ClusterRecord {
    var streamName: String { ActivityStream.name(ofCluster: resourceID) }

    /// What an instance's engine is to be started with, so that it tells; nil: nothing.
    func activity(of instance: InstanceRecord) -> String? {
        guard activity?.isWanted == true else { return nil }
        return ActivityIdentity(cluster: resourceID, instance: instance.resourceID).text
    }
}

extension InstanceRecord {
    /// What its engine was started with.
    var activity: String? { applied?.settings[ActivityIdentity.setting] }
}

extension DesiredState {
    /// The cluster whose clients a stream of Kinesis tells of.
    func cluster(ofStream name: String) -> ClusterRecord? {
        clusters.values.first { $0.activity != nil && $0.streamName == name }
    }
}
