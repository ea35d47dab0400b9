// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import Glibc

/// The configuration of an instance's engine that is not stored in its volume.
package struct EngineSettings: Codable, Hashable, Sendable {
    package var engine: EngineKind
    /// The directory of the engine's programs.
    package var binaries: String
    /// As in `InstalledEngine`.
    package var majorVersion: Int?
    /// The version that wrote the volume's files, if they have yet to be upgraded.
    package var former: InstalledEngine?
    /// The account it runs under; nil keeps the caller's.
    package var account: EngineAccount?
    /// Its local directory, outside the volume: configuration, sockets, log.
    package var directory: String
    package var host: String
    package var port: Int
    package var superuser: String
    package var password: String
    /// User settings given with `--set`.
    package var overrides: [String: String]
    /// Addresses to listen on besides `host`.
    package var otherHosts: [String]?
    /// The addresses of the region's machines, from which endpoints forward clients and other instances replicate over
    /// TLS. Nil in a single-machine region.
    package var machines: [String]?
    /// The ranges, such as `10.0.0.0/8`, that may connect directly to `host`. Nil if `host` is a loopback address.
    package var guests: [String]?
    /// The instance's name.
    package var name: String?
    /// The engine's TLS identity; nil if TLS is unavailable.
    package var identity: Identity?
    /// The instance's role in its cluster; nil if it is standalone, with no replicas.
    package var replication: ReplicationSettings?
    /// Whether a commit wakes several storage processes, so that a few large batches cost less than many small ones.
    /// Nil means false.
    package var gathersCommits: Bool?
    /// Whether endpoints route clients from other machines to the engine. Nil means false.
    package var isPublic: Bool?
    /// Whether the engine's changes will be discarded, so that `passiveSettings` must prevail. Nil means false.
    package var isPassive: Bool?
    /// Who may log in with IAM tokens; nil if token login is off.
    package var logins: TokenLogins?
    /// Verifies tokens for the engine. Set by the instance runner. If nil, all tokens are rejected.
    package var verifier: TokenVerifier?

    package init(
        engine: EngineKind, binaries: String, account: EngineAccount?, directory: String, host: String, port: Int,
        superuser: String, password: String, overrides: [String: String]
    ) {
        self.engine = engine
        self.binaries = binaries
        self.account = account
        self.directory = directory
        self.host = host
        self.port = port
        self.superuser = superuser
        self.password = password
        self.overrides = overrides
    }
}

extension EngineSettings {
    /// A certificate and its key: paths of PEM files.
    package struct Identity: Codable, Hashable, Sendable {
        package var certificate: String
        package var key: String
        /// The CA of the cluster's other instances; nil if their certificates are not checked.
        package var authority: String?

        package init(certificate: String, key: String, authority: String?) {
            self.certificate = certificate
            self.key = key
            self.authority = authority
        }

        package var files: [String] { [certificate, key] + (authority.map { [$0] } ?? []) }
    }

    /// Where an engine with this local directory receives client connections from endpoints: see `borealis_client.h`.
    package static func mailbox(in directory: String) -> String { "\(directory)/run/clients" }

    /// `binaries` and `majorVersion`.
    package var installed: InstalledEngine {
        get { InstalledEngine(binaries: binaries, majorVersion: majorVersion) }
        set { (binaries, majorVersion) = (newValue.binaries, newValue.majorVersion) }
    }

    /// Every address that it listens on, its own first.
    var hosts: [String] { [host] + (otherHosts ?? []) }

    /// `user:password`, encoded for a URL.
    var credentials: String { "\(Self.encoded(superuser)):\(Self.encoded(password))" }

    /// RFC 3986: everything but unreserved characters is percent-encoded.
    private static func encoded(_ text: String) -> String {
        let unreserved = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~"
        return text.addingPercentEncoding(withAllowedCharacters: CharacterSet(charactersIn: unreserved)) ?? text
    }
}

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
    /// The engine responds, but is recovering, starting or stopping.
    case notYet(String)
    /// The engine does not respond.
    case silent(String)
}

/// Everything specific to one database engine. The layers below are engine-agnostic.
///
/// An adapter only describes processes; the instance runner spawns, monitors and kills them. All calls block for
/// milliseconds at most, except `readiness`, which is bounded by its timeout.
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
    /// The files whose 8 KiB pages are identical on a reader and its writer, as extended fnmatch(3) patterns, and the
    /// bits at the start of a page that identify its version. Pages begin with their LSN. Nil if readers replay rows.
    var replayedFiles: (paths: [String], versionMask: [UInt8])? { get }
    /// Directories in `settings.directory` that may contain row data, and can be emptied while no engine runs.
    var scratchDirectories: [String] { get }
    /// The logs of the running engine and of the program that fills a volume.
    var logFile: String { get }
    var creationLogFile: String { get }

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
    /// - Returns: the result of `find`, and an `obstacle` if that state was not reached. The mount may then prove dead,
    ///   or differ in non-transactional data.
    func startPoint<P>(_ find: () throws -> P) throws -> (found: P, obstacle: String?)?
    /// Prepares the fresh mount of a reader (`settings.replication` has a source) before the engine starts on it. The
    /// changes stay local.
    func prepareReader(root: String) throws
    /// What a reader is waiting for, if its engine's exit means that it is too early to start.
    func readerObstacle(after exit: ChildProcess.Exit) -> String?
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
    /// Makes a running engine read its configuration again; nil if it cannot.
    var reloadSignal: Int32? { get }
    /// Asks for an immediate exit without a checkpoint.
    var quitSignal: Int32 { get }
}

extension EngineAdapter {
    package var dataDirectory: String { settings.engine.dataDirectory }

    /// An empty file that shows that a volume has been converted to this version.
    package func upgradeMark(in root: String) -> String { "\(root)/upgraded-to-\(settings.majorVersion ?? 0)" }

    package func readerObstacle(after exit: ChildProcess.Exit) -> String? { nil }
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
