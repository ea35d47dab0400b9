// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Foundation
internal import Keyring
internal import Logging
internal import Synchronization
internal import Threads
internal import VolumeDriver
internal import VolumeModel

/// Major version upgrades. A volume belongs to one major version, so an upgrade is an exchange of volumes, like a
/// backtrack to the present:
///
///     stop the engines ─▶ fence the volume ─▶ clone it ─▶ exchange ─▶ the writer converts the clone ─▶ available
///                                                                           │ fails or is interrupted
///                                         exchange for another clone of the old volume ◀─┘
///
/// The old volume is never changed, and is kept like any other that a cluster has left. Backtracks and restores to a
/// time before the upgrade therefore get the old version.
extension Supervisor {
    /// Returns once the cluster has its new volume. The status shows the outcome.
    ///
    /// - Parameter emit: receives progress messages
    func upgrade(_ id: String, to: Int, request: String, emit: (AdminReply) -> Bool) throws {
        try awaitTurn(of: request, in: id, as: .upgrading)
        defer { memory.withLock { $0.exchanging[id] = nil } }
        if try setup.metadata.backtracks(of: id).contains(where: { $0.id == request }) {
            // The status shows the outcome of the latest upgrade only.
            guard try self.cluster(id).upgrade?.id != request else { return }
            throw RegionError("\(id) has been upgraded again since", remedy: "check its version")
        }
        try checkWriteQuorum(of: id, emit: emit)
        try awaken(id)
        var cluster = try cluster(id)
        let from = try version(of: cluster, upgradingTo: to)
        cluster.majorVersion = from
        try checkStandsAlone(cluster, toBe: "upgraded")
        try backups.checkNoSnapshotIsRetried(of: id)
        try checkHasWriter(cluster)
        let source = try setup.metadata.volume(of: cluster)
        let nodes = try checkNodes(of: cluster)

        _ = emit(.progress("stopping \(id)"))
        var clone: VolumeRecord?
        defer { if let clone { giveUp(clone) } }
        try exchangeVolume(of: cluster, on: nodes) {
            // An engine that only seems to have stopped must commit nothing that the clone lacks.
            let end = try backups.recover(source.id)
            let (volume, _) = try share(source, of: id, under: nil, emit: emit) { reader, _ in
                try reader.tail(reaching: end)
            }
            clone = volume
            // Another region may have joined while the engines stopped.
            try checkStandsAlone(self.cluster(id), toBe: "upgraded")
            var exchange = VolumeExchange(
                cluster: cluster, volume: volume, origin: nil, id: request, moment: Date().microseconds)
            exchange.majorVersion = to
            exchange.upgrade = UpgradeRecord(id: request, from: from, to: to, volume: "\(volume.id)")
            return exchange
        }
        logger.notice("upgrading a cluster", metadata: ["cluster": "\(id)", "from": "\(from)", "to": "\(to)"])
    }

    /// - Throws: unless the cluster can be upgraded to that version
    private func version(of cluster: ClusterRecord, upgradingTo to: Int) throws -> Int {
        guard let from = try setup.installed(cluster.engine, cluster.majorVersion).majorVersion else {
            throw RegionError(
                "\(cluster.id) runs the installed version of \(cluster.engine.title)",
                remedy: "upgrade the package, and restart the region")
        }
        // The record has the new version already, but the conversion may yet fail.
        guard cluster.pendingUpgrade == nil else {
            throw RegionError(
                "\(cluster.id) is already upgrading",
                remedy: "wait until `borealis status` says available, and check its version there")
        }
        guard to > from else {
            throw RegionError("\(cluster.id) already has version \(from)", remedy: "choose a newer major version")
        }
        try cluster.checkIsFilled()
        try checkCanRun(cluster, as: to)
        return from
    }

    /// - Throws: unless all instances of the cluster could start with that major version
    func checkCanRun(_ cluster: ClusterRecord, as version: Int) throws {
        let binaries = try setup.installed(cluster.engine, version).binaries
        try checkSettings(of: cluster, suit: version)
        let instances = try setup.metadata.instances(of: cluster.id)
        if let zone = instances.map(\.zone).first(where: { hosts[$0]?.report?.lacks(cluster.engine, version) == true })
        {
            throw RegionError.notInstalled(cluster.engine, version, inZone: zone)
        }
        let isAudited = instances.contains { $0.settings[ActivityIdentity.setting] != nil }
        if isAudited, let missing = cluster.engine.missingAuditLibrary(binaries: binaries) {
            throw RegionError("the activity stream of \(cluster.id) needs \(missing)", remedy: "install it")
        }
    }

    /// Settings stay with a cluster when its major version changes, and the engine would not start with an unknown one.
    private func checkSettings(of cluster: ClusterRecord, suit version: Int) throws {
        let own = try setup.metadata.instances(of: cluster.id).flatMap(\.settings.keys)
        let names = try Set(own).union(setup.metadata.engineSettings(cluster: cluster.id).keys)
        let current = try setup.installed(cluster.engine, cluster.majorVersion)
        let target = try setup.installed(cluster.engine, version)
        // Neither version knows the settings of extensions, or ours.
        let lost = names.sorted().filter {
            PostgresEngine.lacks(setting: $0, in: target) && !PostgresEngine.lacks(setting: $0, in: current)
        }
        guard lost.isEmpty else {
            throw RegionError(
                "PostgreSQL \(version) does not have \(lost.joined(separator: ", "))",
                remedy: "remove that from the settings or parameter groups of \(cluster.id), or clone it with --unset")
        }
    }

    /// Returns a cluster whose upgrade has failed to its former version, in the background. Call it until that is done.
    func rollBackUpgrade(of cluster: ClusterRecord, because reason: String) {
        guard var upgrade = cluster.pendingUpgrade else { return }
        let request = "undo-\(upgrade.id)"
        guard claimTurn(of: request, in: cluster.id, as: .upgrading) == nil else { return }
        upgrade.failure = reason
        startThread("upgrade") { [self, upgrade] in
            defer { memory.withLock { $0.exchanging[cluster.id] = nil } }
            do {
                guard try self.cluster(cluster.id).volume == cluster.volume else { return }
                // An earlier attempt may have been interrupted with the engines stopped.
                _ = try resume(cluster.id)
                try rewind(cluster, BacktrackRequest(id: request, time: nil), ending: upgrade) { _ in true }
            } catch {
                logger.error(
                    "cannot undo a failed upgrade", metadata: ["cluster": "\(cluster.id)", "error": "\(error)"])
            }
        }
    }
}
