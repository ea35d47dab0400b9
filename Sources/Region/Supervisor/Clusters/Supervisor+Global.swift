// SPDX-License-Identifier: Apache-2.0

internal import Backup
internal import Endpoints
internal import Engines
internal import Foundation
internal import Keyring
internal import Logging
internal import NetworkModel
internal import StorageNode
internal import Synchronization
internal import VolumeDriver
internal import VolumeModel

/// Members of global clusters. The regions' control planes agree on the primary, and this extension applies the result.
///
/// A secondary cluster has its own volume, and the instance that would be its writer replicates from the primary
/// cluster's writer endpoint over TLS.
extension Supervisor {
    /// How long a primary cluster waits at startup for the control plane to confirm its role with other regions.
    private static let peerPatience: Duration = .seconds(30)
    /// How long a discarded volume waits for its snapshot. The new copy may need its disk space.
    private static let snapshotPatience: Duration = .seconds(3600)
    /// A reseed takes a few seconds to fill this much of a node's disk.
    private static let reseedRoomBytes: UInt64 = 2 << 30
    /// More than a reseed writes before it has reached the primary.
    private static let begunReseedBytes: UInt64 = 1 << 20

    /// Where other regions replicate from a cluster, and how.
    func globalSource(of id: String) throws -> GlobalSource {
        guard let cluster = try setup.metadata.cluster(id),
            let writer = try setup.metadata.instance(cluster.writer)
        else { throw RegionError("the cluster \(id) has no writer", remedy: "add an instance to it") }
        // A cluster that is still replicating has another region's accounts.
        let part = try setup.globalPart(of: cluster)
        guard part?.source == nil else {
            throw RegionError("the cluster \(id) has not been promoted yet", remedy: "try again")
        }
        let engine = try setup.instance(writer).engine
        guard let host = try setup.metadata.networkHosts()[EndpointRecord.id(.writer, of: id)],
            let replication = engine.replication
        else {
            throw RegionError(
                "other machines cannot reach the cluster \(id)", remedy: "start the region with `borealis up --network`"
            )
        }
        return GlobalSource(
            host: host, port: cluster.port,
            authority: try String(contentsOfFile: directory.authorityFile, encoding: .utf8),
            account: replication.account, superuser: engine.superuser, password: engine.password,
            minimums: replication.minimums, lossTerm: part?.lossTerm ?? 0)
    }

    /// Sets a cluster's global role. A demotion is recorded before the old volume is dropped, and the failover that
    /// caused it afterwards, so that a retry after a crash completes the remaining steps.
    func setGlobalPart(_ part: GlobalPart, of id: String) throws {
        var part = part
        let cluster = try cluster(id)
        let known = try setup.globalPart(of: cluster)
        part.noteDetachment(after: known)
        if part.isPrimary, known?.isPrimary == false, cluster.state == .creating {
            // Without a former copy it would begin with an empty database, and the other regions would copy that.
            guard try setup.metadata.fallBack(id) else {
                // A removed member must not begin another copy, which would have the primary's later writes.
                if part.globalCluster == nil, var removed = known, removed.source.take() != nil {
                    try setup.save(removed, of: id)
                    try tellMembers(of: id)
                }
                throw RegionError(
                    "\(id) has no complete copy of the primary cluster",
                    remedy: part.isShared
                        ? "let another region take over"
                        : "delete it, unless its copy or an unplanned-global-failover snapshot of it is still under way"
                )
            }
            logger.warning("promoting a cluster with its data from before the reseed", metadata: ["cluster": "\(id)"])
        }
        if let known, !part.isPrimary {
            if part.source != nil, known.lossTerm != part.lossTerm {
                logger.notice("rebuilding a cluster from the new primary", metadata: ["cluster": "\(id)"])
                var first = part
                // After a crash the old volume must not follow the new primary: `repeatCopy` would drop it unsaved.
                (first.source, first.lossTerm) = (nil, known.lossTerm)
                try setup.save(first, of: id)
                CrashPoint.pass("global-demoted")
                // A copy in progress comes from the old primary too.
                try setup.fillAnew(cluster, former: .unsaved)
            } else if part.source == nil {
                // The primary's region is unreachable. Readers here still need its replication account.
                (part.source, part.lossTerm) = (known.source, known.lossTerm)
            }
        }
        if let password = part.source?.password,
            try setup.keyring.unwrapText(cluster.password, context: WrapContext.password(of: id)) != password
        {
            try setup.setPassword(password, of: id)
        }
        if part != known { try setup.save(part, of: id) }
        guard setup.awaited.remove(id) || part != known || outdated.contains(id) else { return }
        CrashPoint.pass("global-part-recorded")
        try tellMembers(of: id)
    }

    /// Refills a secondary cluster whose instance reports that it can no longer follow the primary.
    func repeatCopy(of cluster: ClusterRecord, after volume: String) throws {
        try exclusively {
            // It may have been promoted while this thread waited for the lock.
            let cluster = try self.cluster(cluster.id)
            guard try setup.globalPart(of: cluster)?.isPrimary == false, "\(cluster.volume)" == volume else { return }
            logger.notice("rebuilding a secondary cluster", metadata: ["cluster": "\(cluster.id)"])
            try setup.fillAnew(cluster, former: .fallback)
            try tellMembers(of: cluster.id)
        }
    }

    /// Gives up the copies that clusters had before their reseeds, if too few nodes have room left for the new ones.
    func makeRoomForReseeds() throws {
        let fallbacks = try setup.metadata.fallbacks()
        guard !fallbacks.isEmpty else { return }
        let answers = processes().values
        let full = answers.flatMap(\.nodes).count { $0.freeBytes ?? .max < Self.reseedRoomBytes }
        guard full > Membership.copies - Membership.writeQuorum else { return }
        for cluster in fallbacks {
            // While no copy is under way, the primary may be lost and the fallback be all that is left.
            guard let writer = answers.flatMap(\.instances).first(where: { $0.id == cluster.writer }),
                writer.phase == .creating, writer.volume != "\(cluster.volume)",
                writer.driver?.vdl ?? 0 > Self.begunReseedBytes
            else { continue }
            logger.warning(
                "the disks are nearly full: discarding a cluster's data from before its reseed",
                metadata: ["cluster": "\(cluster.id)"])
            try setup.metadata.dropFallback(of: cluster.id)
        }
    }

    /// Snapshots the volumes that clusters have left after a failover, which may have commits that no other region has.
    /// Call it repeatedly. The clusters are refilled meanwhile.
    ///
    /// - Parameter began: when each volume was first seen
    func saveDiscardedVolumes(_ began: inout [VolumeID: ContinuousClock.Instant]) throws {
        for cluster in try setup.metadata.unsavedVolumes() {
            let name = "unplanned-global-failover-\(cluster.volume)"
            let start = began[cluster.volume] ?? ContinuousClock.now
            began[cluster.volume] = start
            let uploaded = backups.known(cluster.volume).uploaded ?? start
            let snapshots = (try? backups.knownSnapshots()) ?? [:]
            if snapshots[name] != nil {
                try setup.metadata.endSaving(cluster.volume)
            } else if max(start, uploaded).elapsed > Self.snapshotPatience {
                logger.error("discarding a volume without its snapshot", metadata: ["snapshot": "\(name)"])
                backups.state.withLock { $0.requests[name] = nil }
                try setup.metadata.endSaving(cluster.volume)
            } else {
                // A deposed writer may commit until it has left the volume.
                let writer = cluster.writer.flatMap { heard(of: $0) }
                guard writer?.status.volume != "\(cluster.volume)" else { continue }
                try? backups.ensureSnapshot(name, of: cluster, atLeast: .zero)
            }
        }
    }

    /// After the timeout, starts the primary clusters whose role is still unconfirmed.
    func watchAwaited() {
        waitUntil(timeout: Self.peerPatience, every: .milliseconds(100)) { isEnding || setup.awaited.isEmpty }
        for id in setup.awaited.removeAll() where !isEnding {
            logger.warning(
                "starting a primary cluster without confirmation from other regions", metadata: ["cluster": "\(id)"])
            do { try exclusively { try tellMembers(of: id) } } catch {
                logger.error("cannot start a cluster", metadata: ["cluster": "\(id)", "error": "\(error)"])
            }
        }
    }
}
