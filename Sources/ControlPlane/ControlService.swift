// SPDX-License-Identifier: Apache-2.0

internal import Engines
package import Logging

/// The control plane of a region: the API, the desired state, and the reconciler that drives the data plane to it.
package struct ControlService: Sendable {
    private let keeper: StateKeeper
    private let reconciler: Reconciler
    private let delivery: TopicDelivery
    private let watch: MetricWatch
    private let regions: RegionLink
    private let members: GlobalReconciler
    private let activity: ActivityDelivery
    /// The API, without HTTP.
    package let endpoint: APIEndpoint
    private let plane: any DataPlane
    private let host: String
    private let port: Int
    private let network: NetworkPlace?
    private let logger: Logger

    /// - Parameters:
    ///   - host: a loopback address
    ///   - network: where other machines reach the API, at the same port; nil: they do not
    ///   - offers: the engines that are installed
    ///   - authorityFile: the certificate that engines' own ones are from
    ///   - audit: gets a record of every call
    ///   - metrics: gets a sample of each metric a minute
    ///   - streams: gets what clusters' clients do, where that is wanted
    ///   - peers: the file of the regions that this one knows
    package init(
        store: any StateStore, plane: any DataPlane, offers: [EngineOffer], keyFile: AccessKeyFile,
        authority: CertificateFacts, authorityFile: String, topics: TopicFile, logs: LogDirectory, audit: AuditTrail,
        metrics: MetricStore, streams: StreamStore, peers: String, host: String, port: Int,
        network: NetworkPlace? = nil, crash: CrashPoint, logger: Logger
    ) async throws {
        let keys = keyFile.current
        let account = Account(id: keys.account, region: keys.region)
        let secrets = SecretBox(key: keys.sealingKey)
        keeper = try await StateKeeper(store: store)
        try await keeper.takeOver(keys, secrets)
        let callers = Callers(keeper: keeper, keys: keyFile, account: account, box: secrets)
        reconciler = Reconciler(
            keeper: keeper, plane: plane, offers: offers, secrets: secrets, account: account, callers: callers,
            crash: crash, logger: logger)
        let url = network.map { "https://\($0.host):\(port)" }
        delivery = TopicDelivery(
            keeper: keeper, led: topics, account: account, box: secrets, endpoint: url ?? "http://\(host):\(port)",
            logger: logger)
        watch = MetricWatch(keeper: keeper, plane: plane, offers: offers, store: metrics, logger: logger)
        regions = try RegionLink(
            keeper: keeper, plane: plane, account: account, path: peers,
            endpoint: url, authorityFile: authorityFile, logger: logger)
        members = GlobalReconciler(
            keeper: keeper, plane: plane, link: regions, account: account, crash: crash, logger: logger)
        activity = ActivityDelivery(keeper: keeper, plane: plane, store: streams, account: account, logger: logger)
        let rds = RDSService(
            keeper: keeper, offers: offers, account: account, secrets: secrets, logs: logs, authority: authority,
            topics: topics, keys: plane, regions: regions)
        endpoint = APIEndpoint(
            [
                rds, STSService(callers: callers), IAMService(callers: callers), AccessKeyService(callers: callers),
                SecretsService(keeper: keeper, account: account, box: secrets),
                DataAPIService(keeper: keeper, account: account, box: secrets, authority: authorityFile),
                KMSService(account: account, keys: plane), CloudTrailService(trail: audit),
                CloudWatchService(keeper: keeper, account: account, store: metrics),
                EC2Service(keeper: keeper, account: account, addresses: network?.range),
                KinesisService(keeper: keeper, account: account, store: streams),
                SNSService(keeper: keeper, account: account, box: secrets, led: topics),
            ], callers: callers, audit: audit, logger: logger)
        self.plane = plane
        self.host = host
        self.port = port
        self.network = network
        self.logger = logger
    }

    /// Runs until the task is cancelled or the address cannot be listened on.
    package func run(onListening: @escaping @Sendable () -> Void) async throws {
        let http = HTTPEndpoint(endpoint: endpoint, plane: plane, host: host, port: port, logger: logger)
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { await reconciler.run() }
            group.addTask { await delivery.run() }
            group.addTask { await watch.run() }
            group.addTask { await members.run() }
            group.addTask { await activity.run() }
            group.addTask { try await http.run(onListening: onListening) }
            if let network { group.addTask { await serve(network) } }
            try await group.next()
            group.cancelAll()
        }
    }

    /// Serves other machines until the task is cancelled: once this one has the address, which an administrator may have to see to.
    private func serve(_ network: NetworkPlace) async {
        let (logger, place) = (logger, "\(network.host):\(port)")
        var last = ""
        while !Task.isCancelled {
            do {
                guard LocalSocket.isFree(host: network.host, port: port) else {
                    throw ControlError("cannot listen on \(place)", remedy: "see `borealis status`")
                }
                let http = HTTPEndpoint(
                    endpoint: endpoint, plane: plane, host: network.host, port: port, tls: try network.tls(),
                    regions: regions, logger: logger)
                try await http.run { logger.info("the API listens for others", metadata: ["place": "\(place)"]) }
            } catch {
                if last != "\(error)" {
                    logger.warning("other machines do not reach the API", metadata: ["error": "\(error)"])
                }
                last = "\(error)"
            }
            try? await Task.sleep(for: .seconds(1))
        }
    }
}
