// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Foundation
internal import Keyring
internal import Logging
internal import Threads
internal import VolumeDriver
internal import VolumeModel

/// Reclaiming the space of removed clusters' volumes.
///
/// The transaction that deletes a cluster marks its volume as removed. One thread retries the removal on every storage
/// process until all confirm that their nodes hold nothing of the volume, and then deletes its record. A process that
/// is down, or a supervisor crash, only delays the removal.
extension Supervisor {
    private static let pauseSeconds: UInt32 = 1
    /// Unlinking a large volume's files takes a while.
    private static let removalSeconds = 120

    func watchVolumes() {
        var announced: Set<VolumeID> = []
        var unsaved: [VolumeID: ContinuousClock.Instant] = [:]
        while !isEnding {
            do {
                let now = Date(microseconds: ExpiryClock.now)
                try setup.metadata.expireFormerVolumes(now: now)
                try saveDiscardedVolumes(&unsaved)
                try makeRoomForReseeds()
                for volume in try setup.metadata.removedVolumes()
                where isForgotten(volume, &announced) && removeFromNodes(volume) {
                    CrashPoint.pass("volume-told")
                    try setup.metadata.erase(volume)
                    CrashPoint.pass("volume-erased")
                    try setup.saveRoles()
                    // The deletion of an expired master key may have been waiting for this volume.
                    if !setup.keyring.expired(at: now).isEmpty { backups.leftovers.signal() }
                    logger.notice(
                        "a removed volume has been erased from all nodes", metadata: ["volume": "\(volume)"])
                }
            } catch {
                logger.error("cannot remove a volume", metadata: ["error": "\(error)"])
            }
            sleep(Self.pauseSeconds)
        }
    }

    /// True once no machine whose metadata still has the volume's cluster could take over the region.
    private func isForgotten(_ volume: VolumeID, _ announced: inout Set<VolumeID>) -> Bool {
        guard !hosts.isEmpty else { return true }
        if !announced.contains(volume), (try? setup.saveCopies()) != nil { announced.insert(volume) }
        return announced.contains(volume) && setup.copies.isOnMajority
    }

    /// Returns whether every storage process has confirmed the volume's removal.
    private func removeFromNodes(_ volume: VolumeID) -> Bool {
        var request = AdminRequest(.removeVolume)
        request.removedVolume = "\(volume)"
        var isGone = true
        for keeper in keepers where keeper.hostsNodes {
            do {
                guard keeper.pid != nil, !isSilent(keeper) else {
                    throw RegionError("it is down or frozen", remedy: "will retry when it is up")
                }
                _ = try keeper.client.send(request, timeoutSeconds: Self.removalSeconds)
            } catch {
                isGone = false
                logger.debug(
                    "a storage process still has a removed volume",
                    metadata: ["process": "\(keeper.role)", "volume": "\(volume)", "error": "\(error)"])
            }
        }
        return isGone
    }
}
