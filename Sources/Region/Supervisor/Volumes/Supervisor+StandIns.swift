// SPDX-License-Identifier: Apache-2.0

internal import Keyring
internal import StorageNode
internal import Synchronization
internal import VolumeDriver
internal import VolumeModel

/// Changing the members of volumes that have no writer.
///
/// Only the holder of a volume's epoch can change its membership. For a cluster that is stopped, paused, locked or
/// without instances, and for the volume that a cluster had before a backtrack or a reseed, the supervisor runs a
/// *stand-in*: a driver with no engine and no cache, which appends nothing. A writer that starts meanwhile fences it
/// and continues the change, as after any takeover.
extension Supervisor {
    /// The running stand-ins. They know only the nodes that existed when they started.
    struct StandIns {
        /// The new node that they are bringing in; nil if they only fill vacancies.
        var node: NodeID?
        var drivers: [VolumeID: VolumeDriver] = [:]
    }

    /// Gives every volume without a writer a stand-in, and ends those that are fenced or no longer needed. Blocks for
    /// takeovers.
    ///
    /// - Throws: if a volume cannot be taken over now
    func runStandIns(replacing old: [NodeID], by new: NodeID) throws {
        try runStandIns(for: unattendedVolumes(), bringingIn: new) { $0.replace(old, by: new) }
    }

    /// The same, but only for volumes with a vacancy that a running node can fill.
    func runStandInsForVacancies() throws {
        let unattended = try unattendedVolumes()
        // Ask the nodes: a writer may have stopped before the metadata learned of its members.
        let nodes = unattended.isEmpty ? [] : processes().values.flatMap(\.nodes).filter { $0.state == .up }
        let vacant = nodes.copies.map(\.segment).filter { segment in
            segment.sets.contains { set in set.count < Membership.copies && nodes.contains { !set.contains($0.node) } }
        }
        let names = Set(vacant.map(\.volume))
        try runStandIns(for: unattended.filter { names.contains("\($0)") }, bringingIn: nil) { _ in }
    }

    private func unattendedVolumes() throws -> [VolumeID] {
        try setup.metadata.clusters().filter(isUnattended).map(\.volume) + keptVolumes()
    }

    private func runStandIns(for volumes: [VolumeID], bringingIn new: NodeID?, instruct: (VolumeDriver) -> Void) throws
    {
        let isSameNode = standIns.withLock { exchange(&$0.node, with: new) == new }
        endStandIns { !isSameNode || !volumes.contains($0.configuration.volume) || $0.isFenced }
        // One volume that cannot be taken over must not hold the others back.
        let results = volumes.filter { volume in standIns.withLock { $0.drivers[volume] == nil } }
            .map { volume in Result { try startStandIn(for: volume, instruct: instruct) } }
        for result in results { try result.get() }
    }

    private func startStandIn(for volume: VolumeID, instruct: (VolumeDriver) -> Void) throws {
        let driver = try setup.driverWithoutEngine(of: volume, logger: logger)
        // The takeover may need the new node for its quorum.
        instruct(driver)
        let deadline = ContinuousClock.now + RegionSetup.takeoverPatience
        try driver.standIn {
            guard ContinuousClock.now < deadline, !isEnding, let clusters = try? setup.metadata.clusters() else {
                return false
            }
            return clusters.filter { $0.volume == volume }.allSatisfy(isUnattended)
        }
        standIns.withLock { $0.drivers[volume] = driver }
    }

    private func endStandIns(where isOver: (VolumeDriver) -> Bool) {
        for (volume, driver) in standIns.withLock({ $0.drivers }) where isOver(driver) {
            standIns.withLock { $0.drivers[volume] = nil }
            driver.detach()
        }
    }

    /// The members of a volume's protection groups, according to its writer or its stand-in; empty if it has neither.
    func members(of volume: (id: VolumeID, cluster: ClusterRecord?), _ instances: [InstanceStatus]) -> [GroupMembers] {
        // A writer that is stopping may still be on the cluster's previous volume, and a deposed one knows old members.
        let writer = instances.first {
            $0.id == volume.cluster?.writer && $0.volume == "\(volume.id)" && $0.part == .writer
        }
        return (writer?.driver ?? standIns.withLock { $0.drivers[volume.id] }?.status())?.members ?? []
    }

    /// All volumes that a new node has to join, each with its cluster if it still has one.
    func replicatedVolumes() throws -> [(id: VolumeID, cluster: ClusterRecord?)] {
        try setup.metadata.clusters().map { ($0.volume, $0) } + keptVolumes().map { ($0, nil) }
    }

    /// The volumes that clusters had before a backtrack or an unfinished reseed. One that has missed an earlier
    /// replacement is left to its backups.
    func keptVolumes() throws -> [VolumeID] {
        let nodes = Set(try setup.metadata.nodes().map(\.id))
        return try (setup.metadata.backtrackedVolumes() + setup.metadata.fallbacks().map(\.volume)).filter { volume in
            try setup.metadata.groups(of: volume).allSatisfy { nodes.isSuperset(of: $0.membership.nodes) }
        }
    }

    /// Whether a cluster's volume has data, and no writer runs on it or is about to.
    private func isUnattended(_ cluster: ClusterRecord) -> Bool {
        guard cluster.state != .creating, cluster.writer.flatMap({ heard(of: $0) }) == nil else { return false }
        return !setup.mayGetWriter(cluster.volume) || setup.keyObstacle(to: cluster) != nil
    }
}
