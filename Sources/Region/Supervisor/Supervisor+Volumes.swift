// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import Keyring
internal import Logging
internal import StorageNode
internal import VolumeModel

/// Giving back the space of volumes whose clusters are gone.
///
/// That a volume is removed stands in the metadata, in the transaction that forgets its cluster. One thread tells every storage
/// process, again and again, until all have answered that nothing of it is left on any of their nodes; then the metadata
/// forget it as well. So a process that was down, or a supervisor that ended on the way, only make it later.
extension Supervisor {
    private static let pauseSeconds: UInt32 = 1
    /// Unlinking what a large volume has takes a while.
    private static let removalSeconds = 120

    func watchVolumes() {
        var announced: Set<VolumeID> = []
        while !isEnding {
            do {
                try setup.metadata.expireFormerVolumes()
                for volume in try setup.metadata.removedVolumes()
                where isForgotten(volume, &announced) && removeFromNodes(volume) {
                    CrashPoint.pass("volume-told")
                    try setup.metadata.erase(volume)
                    CrashPoint.pass("volume-erased")
                    try setup.saveRoles()
                    // Its master key may have waited for that to go.
                    if !setup.keyring.expired.isEmpty { backups.leftovers.signal() }
                    logger.notice(
                        "no node has anything of a removed volume any more", metadata: ["volume": "\(volume)"])
                }
            } catch {
                logger.error("cannot remove a volume", metadata: ["error": "\(error)"])
            }
            sleep(Self.pauseSeconds)
        }
    }

    /// Whether no machine could take the region over that still has its cluster.
    private func isForgotten(_ volume: VolumeID, _ announced: inout Set<VolumeID>) -> Bool {
        guard !hosts.isEmpty else { return true }
        if !announced.contains(volume), (try? setup.saveCopies()) != nil { announced.insert(volume) }
        return announced.contains(volume) && Succession.isEnough(setup.copies.carried)
    }

    /// Whether every storage process has answered that it is gone.
    private func removeFromNodes(_ volume: VolumeID) -> Bool {
        var request = AdminRequest(.removeVolume)
        request.removedVolume = "\(volume)"
        var isGone = true
        for keeper in keepers where keeper.hostsNodes {
            do {
                guard keeper.pid != nil else { throw RegionError("it is down", remedy: "it is asked when it is back") }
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
