// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines
internal import Foundation

/// Major version upgrades, which `ModifyDBCluster` requests:
/// docs.aws.amazon.com/AmazonRDS/latest/APIReference/API_ModifyDBCluster.html.
extension RDSService {
    /// The upgrade that a modification asks for; nil if the cluster keeps its major version.
    func upgrade(of cluster: ClusterRecord, _ input: Input, in state: DesiredState) throws -> ClusterRecord.Upgrade? {
        let instanceGroup = input.nonEmpty("DBInstanceParameterGroupName")
        guard let version = input.string("EngineVersion"), version != cluster.engineVersion,
            case let offer = try offer(cluster.engine.awsName, version: version), let to = offer.majorNumber,
            let from = cluster.majorNumber, to != from
        else {
            guard instanceGroup == nil else {
                throw AWSError.invalidCombination(
                    "The db-instance-parameter-group-name can only be specified for a major engine version upgrade.")
            }
            return nil
        }
        guard to > from else {
            throw AWSError.invalidCombination(
                "Cannot upgrade \(offer.name) from \(cluster.engineVersion) to \(offer.version).")
        }
        guard input.boolean("AllowMajorVersionUpgrade") == true else {
            throw AWSError.invalidCombination(
                "The AllowMajorVersionUpgrade flag must be present when upgrading to a new major version.")
        }
        try checkAlone(cluster, in: state)
        guard state.hasSettledMembers(cluster), !state.isInUse(cluster) else {
            throw invalidCluster(
                "The DB cluster \(cluster.id) can be upgraded only if it has DB instances, all of them are available, "
                    + "and no snapshot, clone or restore of it is in progress.")
        }
        let clusterGroup = input.string("DBClusterParameterGroupName")
        return ClusterRecord.Upgrade(
            id: UUID().uuidString.lowercased(), majorVersion: to, engineVersion: offer.version,
            clusterGroup: try group(.cluster, clusterGroup, replacing: [cluster.parameterGroup], offer, in: state),
            instanceGroup: try group(
                .instance, instanceGroup, replacing: state.members(of: cluster.id).map(\.parameterGroup), offer,
                in: state))
    }

    /// The parameter group for after an upgrade. A custom group is never replaced by the default one unasked.
    private func group(
        _ level: ParameterGroupRecord.Level, _ name: String?, replacing current: [String], _ offer: EngineOffer,
        in state: DesiredState
    ) throws -> String {
        let parameter = level == .cluster ? "DBClusterParameterGroupName" : "DBInstanceParameterGroupName"
        if name == nil, let custom = current.first(where: { !EngineOffer.isDefaultGroup($0) }) {
            throw AWSError.invalidCombination(
                "The parameter group \(custom) is custom. Specify \(parameter), either a default or a custom group with "
                    + "DBParameterGroupFamily \(offer.family), for the engine version upgrade.")
        }
        let found = try parameterGroup(level, name ?? offer.defaultGroup, in: state)
        try Self.checkFamily(of: found, is: offer.family, for: "upgrade")
        return found.name
    }
}
