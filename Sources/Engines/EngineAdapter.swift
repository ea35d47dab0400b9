// SPDX-License-Identifier: Apache-2.0

internal import Glibc

/// An attached volume as an engine sees it.
package struct EngineMount: Sendable {
    /// The directory that is the volume's root.
    package var root: String
    /// What the shim reads: LD_PRELOAD and the BOREALIS_* variables.
    package var environment: [String: String]

    package init(root: String, environment: [String: String]) {
        self.root = root
        self.environment = environment
    }
}

/// The result of probing an engine.
package enum EngineReadiness: Sendable, Equatable {
    /// Connections are accepted.
    case ready
    /// The engine responds, but is recovering or starting, or logins wait for a lock.
    case notYet(String)
    case stopping
    /// The engine does not respond at all.
    case silent(String)
}

/// Everything specific to one database engine. The layers below are engine-agnostic.
///
/// An adapter only describes processes; the instance runner spawns, monitors and kills them. Calls block for
/// milliseconds at most, except those with a timeout, and `startPoint`, which may take seconds.
package protocol EngineAdapter: Sendable {
    var settings: EngineSettings { get }
    /// fnmatch(3) patterns of file names that stay local: they are never shipped and may be lost.
    var localNames: [String] { get }
    /// Extended fnmatch(3) patterns of the log files that the engine fills one after another. The newest stay in the
    /// local cache.
    var logPaths: [String] { get }
    /// Patterns of files that exist while a program that may bypass the shim has yet to read a log file. No log is
    /// evicted meanwhile.
    var logHoldPaths: [String] { get }
    /// Plain fnmatch(3) patterns of the files that tell crash recovery what was committed. After a crash they are read
    /// from the volume, because recovery would take damage in the local cache for the end of the log.
    var recoveryPaths: [String] { get }
    /// The files whose 8 KiB pages are identical on a reader and its writer, as extended fnmatch(3) patterns, and the
    /// bits at the start of a page that identify its version. Pages begin with their LSN. Nil if readers replay rows.
    var replayedFiles: (paths: [String], versionMask: [UInt8])? { get }
    /// Directories in `settings.directory` that may contain row data, and can be emptied while no engine runs.
    var scratchDirectories: [String] { get }
    /// The logs of the running engine and of the program that fills a volume.
    var logFile: String { get }
    var creationLogFile: String { get }
    /// The path of the engine's Unix socket.
    var socket: String { get }

    /// Where an engine launched with these settings records client activity; nil if it records none.
    var activity: ActivitySource? { get }

    /// Creates the local directory and writes the configuration into it. Idempotent; run before each start.
    func prepare() throws
    /// The program that fills an empty volume. Exit code 0 means that all of it is synced.
    func creation(_ mount: EngineMount) throws -> Launch
    /// The program that adopts a volume filled from a backup: it runs recovery, resets the administrator's password to
    /// the one in `settings`, and shuts down. Exit code 0 means that everything is synced. If it starts serving
    /// (`readiness`), it has failed and will not exit by itself.
    func adoption(_ mount: EngineMount) throws -> Launch
    /// Like `adoption`, but it only runs recovery and shuts down. Used before and after an upgrade.
    func recovery(_ mount: EngineMount) throws -> Launch
    /// The program that converts files which an older major version has shut down cleanly. It writes to
    /// `creationLogFile`, and creates `upgradeMark` last. Without that, the volume suits neither version.
    func upgrade(from former: InstalledEngine, _ mount: EngineMount) throws -> Launch
    /// The program to start on a filled volume.
    func launch(_ mount: EngineMount) -> Launch
    /// Removes the lock files and shared memory left by a killed engine. The instance's engine must not be running.
    func removeLeftovers(root: String)
    /// Probes the engine as a client would, to see whether it accepts connections.
    func readiness(root: String, timeoutMilliseconds: Int) -> EngineReadiness
    /// Describes a runtime change that makes the engine acknowledge commits before they are durable. Nil if there is
    /// none.
    func weakness(timeoutMilliseconds: Int) throws -> String?
    /// Whether the settings require TLS for TCP connections.
    var demandsTLS: Bool { get }
    /// A complete URL for clients, password included, that works as it is.
    var url: String { get }
    /// Chooses the LSN at which to mount a reader. Calls `find` while the writer's files are in a state from which the
    /// reader can replicate exactly. Returns nil without calling `find` if any durable LSN will do.
    ///
    /// - Parameter mustBeExact: throw if that state is not reached
    /// - Returns: the result of `find`, and an `obstacle` if that state was not reached. The mount may then prove dead,
    ///   or silently differ from the writer.
    func startPoint<P>(mustBeExact: Bool, _ find: () throws -> P) throws -> (found: P, obstacle: String?)?
    /// Prepares the fresh mount of a reader (`settings.replication` has a source) before the engine starts on it. The
    /// changes stay local.
    func prepareReader(root: String) throws
    /// What a reader is waiting for, if its engine's exit means that it is too early to start.
    func readerObstacle(after exit: ChildProcess.Exit) -> String?
    /// Whether a writer's next start on these files will replay its log.
    func needsRecovery(root: String, after exit: ChildProcess.Exit) -> Bool
    /// On the instance that owns a secondary cluster's volume, sets the engine up to start as a read-only replica.
    func prepareSecondary(root: String) throws
    /// Opens a session with the running engine that does not depend on a user's password.
    func openLink(timeoutMilliseconds: Int) throws -> any EngineLink
    /// Why an engine running with `old` must restart to apply these settings, given the same role in the cluster; nil
    /// if it need not. User settings do not count: they wait until the user requests a restart.
    func restartReason(from old: EngineSettings) -> String?
    /// The statements that change the overrides from `old` to the current ones, for an engine that cannot reload its
    /// configuration.
    func statements(after old: [String: String]) -> [String]
    /// Asks for a clean shutdown that ends sessions.
    var stopSignal: Int32 { get }
    /// Disconnects the replication clients that a clean shutdown would wait for. The shutdown stays clean.
    func disconnectReplicas(among processes: [Int32])
    /// Makes a running engine read its configuration again; nil if it cannot.
    var reloadSignal: Int32? { get }
    /// Asks for an immediate exit without a checkpoint.
    var quitSignal: Int32 { get }
}

extension EngineAdapter {
    package var dataDirectory: String { settings.engine.dataDirectory }

    /// The path of the engine's socket or mailbox, if it does not exist.
    package var missingSocket: String? {
        [socket, EngineSettings.mailbox(in: settings.directory)].first { EngineFile.isMissing($0) }
    }

    /// An empty file that shows that a volume has been converted to this version.
    package func upgradeMark(in root: String) -> String { "\(root)/upgraded-to-\(settings.majorVersion ?? 0)" }

    /// Runs one of the engine's programs under its account, with the shim.
    ///
    /// - Parameters:
    ///   - variables: added to the environment, unless nil
    ///   - output: the file that gets what it prints
    func launch(
        _ path: String, _ arguments: [String], on mount: EngineMount, variables: [String: String?], output: String
    ) -> Launch {
        // As in Aurora. Otherwise MariaDB's NOW() would depend on the machine, and on the shell that started it.
        let common: [String: String?] = ["LANG": "C.UTF-8", "HOME": settings.directory, "TZ": "UTC"]
        let added = common.merging(variables) { $1 }.compactMapValues(\.self)
        var launch = Launch(path: path, arguments: arguments, environment: mount.environment.merging(added) { $1 })
        launch.directory = settings.directory
        launch.account = settings.account
        launch.isBatch = true
        launch.outputFile = output
        return launch
    }

    package func readerObstacle(after exit: ChildProcess.Exit) -> String? { nil }

    package func needsRecovery(root: String, after exit: ChildProcess.Exit) -> Bool { exit != .code(0) }
    package func recovery(_ mount: EngineMount) throws -> Launch { throw noUpgrade }
    package func upgrade(from former: InstalledEngine, _ mount: EngineMount) throws -> Launch { throw noUpgrade }

    /// For an engine of which a machine has one version.
    private var noUpgrade: EngineError {
        EngineError("\(settings.engine.title) has no upgrade program", remedy: "upgrade its package instead")
    }

    /// The `restartReason` of an engine that accepted writes and must no longer do so.
    func demotion(from old: EngineSettings) -> String? {
        let isDemoted = settings.replication?.isSecondary == true && old.replication?.isSecondary != true
        return isDemoted ? "the primary cluster is in another region" : nil
    }
}
