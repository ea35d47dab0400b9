// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Files
internal import Synchronization
internal import VolumeDriver

/// Converting a clone's files to the engine's major version. There is one attempt: after a failure or an interruption,
/// the supervisor discards the clone (`Supervisor+Upgrades`).
extension InstanceRunner {
    /// Leaves the volume as `recoverData` does. A failure ends the runner, and stays in its status.
    func upgradeData(from former: InstalledEngine, _ attachment: Attachment, _ driver: VolumeDriver) throws {
        let isBegun = try Milestone.upgradeBegun.isReached(by: role)
        // An earlier writer may have finished, and taken commits before the metadata learned of it.
        if !isBegun, !PrivateFile.isAbsent(engine.upgradeMark(in: attachment.root)) {
            return try recoverData(attachment, with: engine)
        }
        do {
            guard !isBegun else { throw RegionError("the upgrade was interrupted", remedy: "request it again") }
            try Milestone.upgradeBegun.reach(role)
            // The conversion needs files that their own version has shut down cleanly.
            var old = engine.settings
            old.installed = former
            try recoverData(attachment, with: old.adapter)
            try convert(from: former, driver.reattachAfterEngineExit())
            try recoverData(driver.reattachAfterEngineExit(), with: engine)
        } catch {
            state.withLock { $0.upgradeFailure = "\(error)" }
            throw error
        }
    }

    private func convert(from former: InstalledEngine, _ attachment: Attachment) throws {
        let log = engine.creationLogFile
        LogFile.rotate(log)
        let exit = try spawnAndWait(engine.upgrade(from: former, mount(attachment)), ring: attachment.ringPath) {
            showProgress(of: $0, as: "converting the catalogs to the new version")
        }
        try killLeftovers()
        guard exit == .code(0) else {
            throw RegionError("the conversion ended with \(exit): \(LogFile.lastLine(of: log))", remedy: "read \(log)")
        }
    }
}
