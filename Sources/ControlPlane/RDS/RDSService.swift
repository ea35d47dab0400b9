// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
internal import Foundation

/// Amazon RDS as far as Aurora's clients need it. Handlers change the desired state; the reconciler does the work.
package struct RDSService: HandlerService {
    let model = ServiceModel.rds
    let keeper: StateKeeper
    let offers: [EngineOffer]
    let account: Account
    let secrets: SecretBox
    let logs: InstanceLogs
    let authority: CertificateFacts
    let topics: TopicFile
    let keys: any KeyPlane
    let plane: any DataPlane
    let scratch = ScratchCatalogs()
    /// Nil: there is no other region.
    let regions: RegionLink?

    static let handlers = joined(
        clusterHandlers, clusterLifecycleHandlers, snapshotHandlers, restoreHandlers, instanceHandlers,
        endpointHandlers, certificateHandlers, parameterHandlers, subnetHandlers, tagHandlers, eventHandlers,
        offerHandlers, unsupportedHandlers, proxyHandlers, proxyTargetHandlers, proxyEndpointHandlers,
        httpEndpointHandlers,
        backtrackHandlers, globalClusterHandlers, activityHandlers, logFileHandlers)

    package init(
        keeper: StateKeeper, offers: [EngineOffer], account: Account, secrets: SecretBox, logs: InstanceLogs,
        authority: CertificateFacts, topics: TopicFile, keys: any KeyPlane, plane: any DataPlane,
        regions: RegionLink? = nil
    ) {
        self.keeper = keeper
        self.offers = offers
        self.account = account
        self.secrets = secrets
        self.logs = logs
        self.authority = authority
        self.topics = topics
        self.keys = keys
        self.plane = plane
        self.regions = regions
    }

    /// Runs an operation without a caller identity. Any authorization must happen beforehand.
    package func perform(_ operation: String, _ input: AWSValue) async throws -> AWSValue {
        try await handle(operation, Input(input))
    }

    var state: DesiredState { keeper.state }

    func update<Result: Sendable>(
        _ body: @Sendable (inout DesiredState) throws -> Result
    ) async throws -> Result {
        try await keeper.update(body)
    }

    func invalidCluster(_ message: String) -> AWSError { fault("InvalidDBClusterStateFault", message) }
    func invalidInstance(_ message: String) -> AWSError { fault("InvalidDBInstanceStateFault", message) }

    // MARK: - Finding things

    func cluster(_ name: String, in state: DesiredState) throws(AWSError) -> ClusterRecord {
        let id = bareName(name, .cluster)
        let found = state.clusters[id] ?? state.clusters.values.first { $0.resourceID.lowercased() == id }
        guard let found else { throw fault("DBClusterNotFoundFault", "DBCluster \(name) not found.") }
        return found
    }

    func checkAvailable(_ cluster: ClusterRecord) throws(AWSError) {
        guard cluster.status == .available, cluster.isLocked != true else {
            throw invalidCluster(
                "DB cluster \(cluster.id) is not in available state: it is \(cluster.shown(cluster.status)).")
        }
    }

    func snapshot(_ name: String, in state: DesiredState) throws(AWSError) -> SnapshotRecord {
        let id = bareName(name, .snapshot)
        guard let found = state.snapshots[id] ?? state.automatedSnapshots.first(where: { $0.id == id }) else {
            throw fault("DBClusterSnapshotNotFoundFault", "DBClusterSnapshot \(name.prefix(200)) not found.")
        }
        return found
    }

    func instance(_ name: String, in state: DesiredState) throws(AWSError) -> InstanceRecord {
        let id = bareName(name, .instance)
        let found = state.instances[id] ?? state.instances.values.first { $0.resourceID.lowercased() == id }
        guard let found else { throw fault("DBInstanceNotFoundFault", "DBInstance \(name) not found.") }
        return found
    }

    /// The names of what the `borealis` command has created and the reconciler has yet to adopt. A new resource of the
    /// same name would take it over.
    func unadoptedNames() async throws -> (clusters: Set<String>, instances: Set<String>) {
        let found = try await plane.observe()
        let clusters = found.clusters.map(\.id) + found.clustersLeftDown
        let instances = found.clusters.flatMap(\.instanceIDs) + found.instancesLeftDown
        return (
            Set(clusters).subtracting(state.clusters.values.map(\.planeID)),
            Set(instances).subtracting(state.instances.values.map(\.planeID))
        )
    }

    func parameterGroup(
        _ level: ParameterGroupRecord.Level, _ name: String, in state: DesiredState
    ) throws(AWSError) -> ParameterGroupRecord {
        let bare = bareName(name, level.resourceType)
        guard let found = state.parameterGroup(level, bare, offers) else {
            let title = level == .cluster ? "DBClusterParameterGroup" : "DBParameterGroup"
            throw fault("DBParameterGroupNotFoundFault", "\(title) not found: \(name)")
        }
        return found
    }

    func subnetGroup(_ name: String, in state: DesiredState) throws(AWSError) -> SubnetGroupRecord {
        guard let found = state.subnetGroup(bareName(name, .subnetGroup), account) else {
            throw fault("DBSubnetGroupNotFoundFault", "DBSubnetGroup \(name) not found.")
        }
        return found
    }

    /// The lower-case resource name from a name or an ARN of the given type.
    func bareName(_ text: String, _ type: RDSResourceType) -> String {
        let text = text.lowercased()
        return account.name(of: type, inARN: text) ?? text
    }

    /// The programs that a cluster, or a copy of its data, needs.
    ///
    /// - Parameter version: the version that the client asks for, if any
    func offer(for cluster: ClusterRecord, version: String? = nil) throws -> EngineOffer {
        let own = try offer(cluster.engine.awsName, version: cluster.majorNumber.map { "\($0)" })
        // Its own version and its global cluster's are always accepted, even if the installed package has changed.
        let known = [cluster.engineVersion, state.globalCluster(of: cluster)?.engineVersion]
        guard let version, !known.contains(version), try offer(own.name, version: version).family != own.family
        else { return own }
        throw AWSError.invalidCombination(
            "The engine version \(version) doesn't match the version of the data, \(cluster.engineVersion). "
                + "Use that version, and then upgrade the DB cluster with ModifyDBCluster.")
    }

    /// The engine that a client asks for, in the version it asks for.
    func offer(_ engine: String, version: String?) throws -> EngineOffer {
        let versions = offers.filter { $0.name == engine.lowercased() }
        guard !versions.isEmpty else {
            let names = Set(offers.map(\.name)).sorted().joined(separator: ", ")
            throw AWSError.invalidValue("Invalid DB engine: \(engine). This region has \(names).")
        }
        guard let offer = versions.first(where: { version.map($0.satisfies) ?? true }) else {
            let names = versions.map(\.version).joined(separator: ", ")
            throw AWSError.invalidCombination(
                "Cannot find version \(version ?? "") for \(engine). This region has \(names).")
        }
        return offer
    }
}
