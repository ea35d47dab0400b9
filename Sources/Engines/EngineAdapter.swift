// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import Glibc

/// What an engine of one instance needs to know that is not in its volume.
package struct EngineSettings: Codable, Hashable, Sendable {
    package var engine: EngineKind
    /// The directory of the engine's programs.
    package var binaries: String
    /// The account it runs under; nil keeps the caller's.
    package var account: EngineAccount?
    /// Its local directory, outside the volume: configuration, sockets, log.
    package var directory: String
    package var host: String
    package var port: Int
    package var superuser: String
    package var password: String
    /// Settings that somebody asked for with `--set`.
    package var overrides: [String: String]
    /// Addresses beside `host` that it listens on.
    package var otherHosts: [String]?
    /// The addresses of the region's machines, from which its endpoints lead clients here, and other instances replicate over TLS; nil: all
    /// of them are on this one.
    package var machines: [String]?
    /// Who may connect to `host` itself, where that is a machine's: ranges as `10.0.0.0/8`. Nil: it is on loopback.
    package var guests: [String]?
    /// The instance's name.
    package var name: String?
    /// What it shows to clients that want TLS; nil: they cannot have it.
    package var identity: Identity?
    /// Its part in its cluster; nil: it is alone and nobody replicates from it.
    package var replication: ReplicationSettings?
    /// Whether a commit wakes several storage processes, so that few large ones cost less than many small ones; nil: no.
    package var gathersCommits: Bool?
    /// Whether endpoints bring it clients of other machines; nil: they do not.
    package var isPublic: Bool?
    /// Who logs in with IAM tokens; nil: nobody.
    package var logins: TokenLogins?
    /// Who checks these for the engine: whoever runs it says so. Nil: nobody, and no token lets anybody in.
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
        /// Whose certificates the other instances of its cluster show; nil: they are not asked for any.
        package var authority: String?

        package init(certificate: String, key: String, authority: String?) {
            self.certificate = certificate
            self.key = key
            self.authority = authority
        }

        package var files: [String] { [certificate, key] + (authority.map { [$0] } ?? []) }
    }

    /// Where an engine with this local directory gets the clients of endpoints: see `borealis_client.h`.
    package static func mailbox(in directory: String) -> String { "\(directory)/run/clients" }

    /// Every address that it listens on, its own first.
    var hosts: [String] { [host] + (otherHosts ?? []) }

    /// `user:password` as a URL has it.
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

/// What an engine answers to a client that knocks.
package enum EngineReadiness: Sendable, Equatable {
    /// Connections are accepted.
    case ready
    /// It answers, but recovers, starts or stops.
    case notYet(String)
    /// Nobody answers.
    case silent(String)
}

/// Everything that is particular to one database engine. Nothing below it knows one from another.
///
/// An adapter describes; whoever runs the instance spawns, watches and kills. All calls block for milliseconds at most,
/// bar `readiness`, which is bounded by its time limit.
package protocol EngineAdapter: Sendable {
    var settings: EngineSettings { get }
    /// fnmatch(3) patterns of file names that stay local: they are never shipped and may be lost.
    var localNames: [String] { get }
    /// fnmatch(3) patterns of paths within the volume whose blocks a size cap of the cache leaves alone: logs that are read
    /// once more at most, and go as a whole soon.
    var logPaths: [String] { get }
    /// Extended fnmatch(3) patterns of the files of which a reader has the same pages as its writer: 8 KiB each, beginning with their LSN.
    /// Nil if readers replay rows.
    var replayedPaths: [String]? { get }
    /// Directories in `settings.directory` that rows get into, and that may be emptied while no engine runs.
    var scratchDirectories: [String] { get }
    /// The engine's data directory within the volume's root.
    var dataDirectory: String { get }
    /// Where the running engine's messages go, and those of the program that fills a volume.
    var logFile: String { get }
    var creationLogFile: String { get }

    /// Where an engine that was launched with these settings tells what its clients do; nil: it does not.
    var activity: ActivitySource? { get }

    /// Makes the local directory and writes the configuration into it. Repeatable; run before each start.
    func prepare() throws
    /// The program that fills an empty volume. Exit code 0 means that all of it is synced.
    func creation(_ mount: EngineMount) throws -> Launch
    /// The program that takes over a volume which was filled from a backup: recovers it, gives the administrator the password that he has
    /// by `settings`, whatever he had then, and shuts down. Exit code 0 means that all of it is synced. One that serves (`readiness`)
    /// has failed, and does not end by itself.
    func adoption(_ mount: EngineMount) throws -> Launch
    /// The program to start on a filled volume.
    func launch(_ mount: EngineMount) -> Launch
    /// Removes what a killed engine leaves beside its data: the files by which it keeps others off, and shared memory. No
    /// engine of the instance runs.
    func removeLeftovers(root: String)
    /// Whether clients would be served, found out as they do: by knocking.
    func readiness(root: String, timeoutMilliseconds: Int) -> EngineReadiness
    /// What was changed in the running engine so that it acknowledges commits too early; nil: nothing, or it does not answer.
    func weakness(timeoutMilliseconds: Int) -> String?
    /// Whether the settings have it refuse clients that come over TCP without TLS.
    var demandsTLS: Bool { get }
    /// A complete URL for clients, password included, that works as it is.
    var url: String { get }
    /// A reader, before it is mounted: calls `find`, which finds an LSN, at a moment at which the writer's files are a state that
    /// the reader can replicate from exactly; nil, and without calling it, if every durable LSN is one.
    ///
    /// - Returns: what was found, and why it is not such a moment (the mount may prove dead, or differ in what has no
    ///   transactions); an `obstacle` of nil: it is
    func startPoint<P>(_ find: () throws -> P) throws -> (found: P, obstacle: String?)?
    /// A reader (`settings.replication` has a source): changes what has to be changed in a fresh mount before the engine
    /// starts on it. What is written there stays local.
    func prepareReader(root: String) throws
    /// The instance that has the volume, in a secondary cluster: has the engine that is started next replicate and take no writes.
    func prepareSecondary(root: String) throws
    /// A session with the running engine that needs no password of the user's.
    func openLink(timeoutMilliseconds: Int) throws -> any EngineLink
    /// Why a running engine with the old settings has to be restarted to serve as these say; the same part in the cluster is
    /// given. Nil: it need not. What users set waits for a restart that they ask for, and does not count.
    func restartReason(from old: EngineSettings) -> String?
    /// What has an engine that runs with other overrides go by these, if it does not read its configuration again.
    func statements(after old: [String: String]) -> [String]
    /// Asks for a clean shutdown that ends sessions.
    var stopSignal: Int32 { get }
    /// Makes a running engine read its configuration again; nil if it cannot.
    var reloadSignal: Int32? { get }
    /// Asks for an immediate exit without a checkpoint.
    var quitSignal: Int32 { get }
}

extension EngineAdapter {
    /// As `restartReason`, of an engine that took writes and is to take none any more.
    func demotion(from old: EngineSettings) -> String? {
        let isDemoted = settings.replication?.isSecondary == true && old.replication?.isSecondary != true
        return isDemoted ? "the primary cluster is in another region" : nil
    }
}
