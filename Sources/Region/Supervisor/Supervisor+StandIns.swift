// SPDX-License-Identifier: Apache-2.0

internal import Keyring
internal import Synchronization
internal import VolumeDriver
internal import VolumeModel

/// Replacing a storage node in volumes that have no writer.
///
/// Only the holder of a volume's epoch can change its membership. For a cluster that is stopped, paused, locked or
/// without instances, and for the volume that a cluster had before a backtrack, the supervisor runs a *stand-in*: a
/// driver with no engine and no cache, which appends nothing. A writer that starts meanwhile fences it and continues
/// the change, as after any takeover.
extension Supervisor {
    /// The drivers that are bringing in one new node. They know only the nodes that existed when they started.
    struct StandIns {
        var node: NodeID?
        var drivers: [VolumeID: VolumeDriver] = [:]
    }

    /// Gives every volume without a writer a stand-in, and ends those that are fenced or no longer needed. Blocks for
    /// takeovers.
    ///
    /// - Throws: if a volume cannot be taken over now
    func runStandIns(replacing old: [NodeID], by new: NodeID) throws {
        let unattended = try setup.metadata.clusters().filter(isUnattended).map(\.volume) + formerVolumes()
        let isSameNode = standIns.withLock { exchange(&$0.node, with: new) == new }
        endStandIns { !isSameNode || !unattended.contains($0.configuration.volume) || $0.isFenced }
        for volume in unattended where standIns.withLock({ $0.drivers[volume] == nil }) {
            let driver = try setup.driverWithoutEngine(of: volume, logger: logger)
            let deadline = ContinuousClock.now + RegionSetup.takeoverPatience
            try driver.standIn {
                guard ContinuousClock.now < deadline, !isEnding, let clusters = try? setup.metadata.clusters() else {
                    return false
                }
                return clusters.filter { $0.volume == volume }.allSatisfy(isUnattended)
            }
            driver.replace(old, by: new)
            standIns.withLock { $0.drivers[volume] = driver }
        }
    }

    func endStandIns(where isOver: (VolumeDriver) -> Bool = { _ in true }) {
        for (volume, driver) in standIns.withLock({ $0.drivers }) where isOver(driver) {
            standIns.withLock { $0.drivers[volume] = nil }
            driver.detach()
        }
    }

    /// The members of a volume's protection groups, according to its writer or its stand-in; empty if it has neither.
    func members(of volume: (id: VolumeID, cluster: ClusterRecord?), _ instances: [InstanceStatus]) -> [GroupMembers] {
        let writer = instances.first { $0.cluster == volume.cluster?.id && $0.part == .writer }
        return (writer?.driver ?? standIns.withLock { $0.drivers[volume.id] }?.status())?.members ?? []
    }

    /// All volumes that a new node has to join, each with its cluster if it still has one.
    func replicatedVolumes() throws -> [(id: VolumeID, cluster: ClusterRecord?)] {
        try setup.metadata.clusters().map { ($0.volume, $0) } + formerVolumes().map { ($0, nil) }
    }

    /// The volumes that clusters had before a backtrack. One that has missed an earlier replacement is left to its
    /// backups.
    private func formerVolumes() throws -> [VolumeID] {
        let nodes = Set(try setup.metadata.nodes().map(\.id))
        return try setup.metadata.backtrackedVolumes().filter { volume in
            try setup.metadata.groups(of: volume).allSatisfy { nodes.isSuperset(of: $0.membership.nodes) }
        }
    }

    /// Whether a cluster's volume has data, and no writer runs on it or is about to.
    private func isUnattended(_ cluster: ClusterRecord) -> Bool {
        guard cluster.state != .creating, cluster.writer.flatMap({ heard(of: $0) }) == nil else { return false }
        return !setup.mayGetWriter(cluster.volume) || setup.keyObstacle(to: cluster) != nil
    }
}
