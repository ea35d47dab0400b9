// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import ControlPlane
internal import Engines
internal import Files
internal import Foundation
internal import Glibc
internal import Keyring
internal import Logging
internal import Region
internal import Synchronization
internal import Threads

/// The control plane process, started by the supervisor. Engines and volumes keep running if it dies.
struct ControlRole: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "control", abstract: "Serve the AWS API from a configuration file.", shouldDisplay: false)

    @Option(help: ArgumentHelp("The process's configuration.", valueName: "file")) var config: String

    func run() throws {
        let signals = SignalWaiter()
        Terminal.bootstrapLogging()
        let configuration = try ControlConfiguration.load(config)
        do {
            try serve(configuration, until: signals)
        } catch {
            try? Data("\(error)".utf8).write(to: URL(fileURLWithPath: configuration.failureFile))
            throw error
        }
    }

    private func serve(_ configuration: ControlConfiguration, until signals: SignalWaiter) throws {
        guard case .held(let lock) = try FileLock.acquire(configuration.lock, waitMilliseconds: 10_000) else {
            throw RegionError("another process is running the control plane", remedy: "stop it first")
        }
        var logger = Logger(label: "control")
        logger.logLevel = Logger.Level(rawValue: configuration.logLevel) ?? .info
        let keys = try Self.keys(configuration)
        let authority = CertificateFacts(
            thumbprint: configuration.authority.thumbprint, validFrom: configuration.authority.validFrom,
            validTill: configuration.authority.validTill)
        let offers = try configuration.engines.map { engine in
            EngineOffer(
                kind: engine.kind, version: try EngineOffer.version(of: engine.kind, binaries: engine.binaries),
                binaries: engine.binaries, shim: configuration.shim)
        }
        let log = logger
        let audit = AuditTrail(
            directory: configuration.audit, hasReads: configuration.auditedCalls != .changes, logger: log)
        let leadership = Leadership()
        Task {
            do {
                let store = try await Self.store(configuration, keys, leadership, logger: log)
                let network = configuration.network.map {
                    NetworkPlace(range: $0.range, host: $0.host, certificate: $0.certificate, key: $0.key)
                }
                let service = try await ControlService(
                    store: store, plane: LocalDataPlane(socket: configuration.regionSocket), offers: offers,
                    keyFile: try AccessKeyFile(path: configuration.accessKeys), authority: authority,
                    authorityFile: configuration.authorityFile, topics: try TopicFile(path: configuration.topics),
                    instances: configuration.instances, audit: audit,
                    metrics: try MetricStore(path: configuration.metrics, logger: log),
                    streams: StreamStore(directory: configuration.streams, logger: log),
                    insights: configuration.insights, exportedLogs: configuration.exportedLogs,
                    peers: configuration.peers,
                    host: configuration.host,
                    port: configuration.port, network: network, machines: configuration.machines,
                    crash: CrashPoint(environment: ProcessInfo.processInfo.environment), logger: log)
                try Self.forgetUsers(configuration)
                try await service.run { log.info("the API is listening", metadata: ["endpoint": "\(keys.endpoint)"]) }
            } catch {
                Self.fail(error, configuration, logger: log)
            }
        }
        // Requests are persisted before they are answered, so only the leadership needs handing over.
        _ = signals.wait()
        leadership.resign()
        audit.close()
        withExtendedLifetime(lock) {}
    }

    private static func fail(_ error: any Error, _ configuration: ControlConfiguration, logger: Logger) -> Never {
        logger.error("the control plane is exiting", metadata: ["error": "\(error)"])
        try? Data("\(error)".utf8).write(to: URL(fileURLWithPath: configuration.failureFile))
        _exit(1)
    }

    /// Opens the state store: a local file, or etcd once this control plane is the leader. On losing leadership the
    /// process exits, is restarted and waits again.
    private static func store(
        _ configuration: ControlConfiguration, _ keys: AccessKeys, _ leadership: Leadership, logger: Logger
    ) async throws -> any StateStore {
        guard let address = EtcdAddress(configuration.store) else {
            return try SQLiteStateStore(path: configuration.store)
        }
        let name = "\(ProcessInfo.processInfo.hostName):\(configuration.lock)"
        let files = configuration.storeFiles
        let security = EtcdSecurity(authority: files?.authority, certificate: files?.certificate, key: files?.key)
        let store = try await EtcdStateStore.lead(
            address, security, name: name, term: configuration.term ?? 0, keys: keys, logger: logger)
        leadership.begin(store)
        Task {
            await store.keepLeading()
            fail(LeadershipLost(), configuration, logger: logger)
        }
        return store
    }

    /// Holds the store in which this process is the leader, so that it can resign at shutdown.
    private final class Leadership: Sendable {
        private let store = Mutex<EtcdStateStore?>(nil)

        func begin(_ store: EtcdStateStore) { self.store.withLock { $0 = store } }

        /// Saves the next leader from waiting for the lease to expire.
        func resign() {
            guard let store = store.withLock({ $0 }) else { return }
            let done = Latch()
            Task {
                await store.resign()
                done.open()
            }
            _ = done.wait(.seconds(2))
        }
    }

    /// Loads the keys, creating them on first start, and updates them with the API's current endpoint.
    private static func keys(_ configuration: ControlConfiguration) throws -> AccessKeys {
        let endpoint = "http://\(configuration.host):\(configuration.port)"
        let known = try AccessKeys.load(configuration.accessKeys)
        // etcd may be unreachable now. The metrics, which are opened after it, show that it has been used.
        let isLocal = EtcdAddress(configuration.store) == nil
        let trace = isLocal ? configuration.store : configuration.metrics
        // New keys would open none of the state's secrets, and would replace the hosts' copies of the old ones.
        if known == nil, !PrivateFile.isAbsent(trace) {
            throw RegionError(
                "\(configuration.accessKeys) is missing",
                remedy:
                    "restore it from a host or a backup; or give up the API's users, secrets and settings by moving "
                    + "\(trace) away\(isLocal ? "" : " and deleting the region's keys in etcd")")
        }
        var keys = known ?? AccessKeys.make(endpoint: endpoint, region: configuration.region)
        keys.endpoint = endpoint
        keys.networkEndpoint = configuration.network.map { "https://\($0.host):\(configuration.port)" }
        try ConfigurationFile.save(keys, to: configuration.accessKeys)
        return keys
    }

    /// Removes the users from the key file once they have been migrated to the desired state.
    private static func forgetUsers(_ configuration: ControlConfiguration) throws {
        guard let keys = try AccessKeys.load(configuration.accessKeys), keys != keys.withoutUsers else { return }
        try ConfigurationFile.save(keys.withoutUsers, to: configuration.accessKeys)
    }

    /// Whether a process is listening on the endpoint's port.
    static func isListening(_ keys: AccessKeys) -> Bool {
        guard let port = URL(string: keys.endpoint)?.port else { return false }
        return !Ports.isFree(port)
    }
}
