// SPDX-License-Identifier: Apache-2.0

internal import Backup
internal import Engines
internal import Foundation
internal import Glibc
internal import Synchronization
internal import Threads
internal import VolumeDriver

/// Filling a volume from a backup: what `initdb` does for a new database, `borealis fill` does with the files of an old
/// one.
extension InstanceRunner {
    /// The log of the latest attempt. Kept apart from the engine's own files, which its account may replace by links.
    var restoreLogFile: String { "\(role.directory)/restore.log" }

    /// The directory for the downloaded layers.
    var restoreStaging: String { "\(role.directory)/restore" }

    /// The program that fills an empty volume. Exit code 0 means that all of it is durable.
    ///
    /// It has to read the key ring and the object store, so it runs under our account, on a ring that is ours, and
    /// writes files under the engine's.
    func restoration(_ origin: RestoreSource, _ mount: EngineMount) throws -> Launch {
        let command = FillCommand(
            origin: origin, root: mount.root, keyring: keyring, staging: restoreStaging,
            account: role.engine.account)
        let path = "\(role.directory)/restore.json"
        try ConfigurationFile.save(command, to: path)
        var environment = ProcessInfo.processInfo.environment.merging(mount.environment) { $1 }
        environment["BOREALIS_CLIENTS"] = nil
        var launch = Launch(path: Executable.path(), arguments: ["fill", "--config", path], environment: environment)
        launch.isOwnProgram = true
        launch.outputFile = restoreLogFile
        return launch
    }

    /// Reports the restore's progress in the status.
    func followRestoration(_ process: ChildProcess) {
        while process.poll() == nil {
            let last = LogFile.tellingLine(of: restoreLogFile) ?? "asking the object store for the backup"
            state.withLock { if $0.process === process { $0.progress = last } }
            usleep(250_000)
        }
    }

    /// Runs the engine to recover another cluster's files and set the administrator's password that clients are given.
    func adoptData(_ attachment: Attachment) throws {
        var alternative = "choose another time or snapshot"
        if engine.settings.engine == .postgres {
            alternative += ", or set \(PostgresConfiguration.resetAlterSystem)=on if ALTER SYSTEM is the cause"
        }
        try recover(engine.adoption(mount(attachment)), attachment, alternative: alternative)
    }

    /// Runs the engine to recover the cluster's own files. Their accounts and replication slots stay as they are.
    func recoverData(_ attachment: Attachment, with engine: any EngineAdapter) throws {
        try recover(engine.recovery(mount(attachment)), attachment, alternative: nil)
    }

    /// - Parameter alternative: what the user can do if the recovery fails
    private func recover(_ launch: Launch, _ attachment: Attachment, alternative: String?) throws {
        let exit = try spawnAndWait(launch, ring: attachment.ringPath) { process in
            showProgress(of: process, as: "the engine is recovering the data")
            startThread("restore") { [self] in endIfItServes(process, root: attachment.root) }
        }
        try killLeftovers()
        guard exit == .code(0) else {
            throw RegionError(
                "\(ExitReason.recovery) with \(exit): \(LogFile.lastLine(of: engine.logFile))",
                remedy: "read \(engine.logFile)" + (alternative.map { "; \($0)" } ?? ""))
        }
    }

    /// Adds a long step's traffic to its description, because commands give up on a status that does not change.
    func showProgress(of process: ChildProcess, as step: String) {
        guard let driver = state.withLock({ $0.driver }) else { return }
        startThread("progress") { [self] in
            let first = driver.status(isBrief: true)
            while process.poll() == nil {
                let now = driver.status(isBrief: true)
                let megabytes = (now.logBytes &- first.logBytes &+ now.fetchedBytes &- first.fetchedBytes) >> 20
                let text = megabytes > 0 ? "\(step): \(megabytes) MB read and written" : step
                state.withLock { if $0.process === process { $0.progress = text } }
                usleep(1_000_000)
            }
        }
    }

    private func endIfItServes(_ process: ChildProcess, root: String) {
        while process.poll() == nil {
            if engine.readiness(root: root, timeoutMilliseconds: 1000) == .ready { return process.signal(SIGKILL) }
            usleep(250_000)
        }
    }
}
