// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Foundation
internal import Synchronization
internal import Threads
internal import VolumeDriver

/// A new volume's way to its first start: it is created on the storage nodes, and filled once.
extension InstanceRunner {
    func createVolumeIfNeeded(_ driver: VolumeDriver) throws {
        let isNew = role.localAt == nil && role.isCloned != true && !state.withLock { $0.created }
        guard isNew, try !Milestone.volumeMade.isReached(by: role) else { return }
        state.withLock { $0.progress = "creating the volume on its storage nodes" }
        guard try driver.createVolume() else {
            state.withLock { $0.isIncomplete = true }
            throw RegionError(
                "\(role.volume) cannot be created on its storage nodes",
                remedy: "a new volume will replace it automatically")
        }
        try Milestone.volumeMade.reach(role)
    }

    func fillIfNeeded(_ attachment: Attachment, _ driver: VolumeDriver) throws -> Attachment {
        if state.withLock({ $0.created }) {
            guard attachment.isEmpty else { return attachment }
            if role.localAt != nil {
                throw RegionError("the volume \(role.volume) has no files at that LSN", remedy: "choose a newer one")
            }
            throw RegionError(
                "the volume \(role.volume) is empty although it was initialized",
                remedy: "put the storage nodes' own directories back, not older copies; "
                    + "or restore the cluster with `borealis backup restore`")
        }
        if role.isCloned == true {
            enter(.creating)
            try engine.prepare()
            if let former = role.engine.former {
                try upgradeData(from: former, attachment, driver)
            } else if role.isUpgrading == true {
                // A normal start recovers the files too, and this step may be what made the upgrade fail.
                if role.isRollingBack != true { try recoverData(attachment, with: engine) }
            } else {
                try adoptData(attachment)
            }
            return try noteFilled(driver)
        }
        guard attachment.isEmpty else {
            state.withLock { $0.isIncomplete = true }
            throw RegionError(
                "the creation of \(role.cluster) was interrupted",
                remedy: "it will restart automatically on a new volume")
        }
        enter(.creating)
        // A failed creation is retried for as long as the cluster is wanted.
        let log = role.origin == nil ? engine.creationLogFile : restoreLogFile
        if role.origin == nil { LogFile.rotate(log) } else { unlink(log) }
        let logBytes = LogFile.size(of: log)
        try engine.prepare()
        let mount = mount(attachment)
        let launch = try role.origin.map { try restoration($0, mount) } ?? engine.creation(mount)
        let shortage = ShortageWatch(role.directory)
        let exit = try spawnAndWait(launch, ring: attachment.ringPath) { process in
            if role.origin != nil {
                startThread("restore") { [self] in followRestoration(process) }
                shortage.watch(process, patience: .zero)
            } else if isSecondary {
                // `makeRoomForReseeds` gives up the cluster's former copy meanwhile. A faster seed starts again.
                shortage.watch(process, patience: .seconds(15))
            }
        }
        try killLeftovers()
        // A killed restore leaves a protection group's layers in staging, and may have been killed for lack of space.
        try? FileManager.default.removeItem(atPath: restoreStaging)
        guard exit == .code(0) else {
            let what = isSecondary ? "copying the primary cluster ended" : ExitReason.filling
            let said = shortage.found.map { "\($0)" } ?? LogFile.tellingLine(of: log, from: logBytes) ?? "no log"
            throw RegionError("\(what) with \(exit): \(said)", remedy: "read \(log)")
        }
        if role.origin != nil {
            // The previous ring belonged to our account, not the engine's.
            driver.setRingsPrivate(false)
            try adoptData(driver.reattachAfterEngineExit())
        }
        return try noteFilled(driver)
    }

    private func noteFilled(_ driver: VolumeDriver) throws -> Attachment {
        let attachment = try driver.reattachAfterEngineExit()
        // The program ignored the shim, as a statically linked one does.
        guard !attachment.isEmpty else {
            abandonWithoutShim()
            throw RegionError(Self.ranWithoutShim, remedy: "see `ldd` and `getcap`")
        }
        // Otherwise a backtrack to the cluster's first moment would land in the middle of its creation.
        driver.markTime()
        try Milestone.volumeFilled.reach(role)
        state.withLock { $0.created = true }
        return attachment
    }
}
