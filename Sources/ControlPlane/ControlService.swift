// SPDX-License-Identifier: Apache-2.0

package import Logging

/// The control plane of a region: the API, the desired state, and the reconciler that drives the data plane to it.
package struct ControlService: Sendable {
    private let reconciler: Reconciler
    private let delivery: TopicDelivery
    private let watch: MetricWatch
    private let members: GlobalReconciler
    private let activity: ActivityDelivery
    private let load: LoadRecorder
    private let export: LogExport
    private let scaler: ReaderScaler
    /// The API, without HTTP.
    package let endpoint: APIEndpoint
    /// The HTTP listeners: for this machine, for other machines if there is a network, and for VPC endpoints.
    private let local: HTTPEndpoint
    private let remote: HTTPEndpoint?
    private let vpcEndpoints: VPCEndpointListener

    /// - Parameters:
    ///   - host: a loopback address
    ///   - network: where other machines reach the API, on the same port; nil for local access only
    ///   - offers: the installed engines
    ///   - authorityFile: the certificate of the CA that issues the engines' certificates
    ///   - instances: the directory of this machine's instances
    ///   - audit: receives a record of every call
    ///   - metrics: receives one sample of each metric per minute
    ///   - streams: receives the client activity of clusters that have an activity stream
    ///   - insights: the Performance Insights file; nil keeps the data in memory
    ///   - exportedLogs: likewise for CloudWatch Logs
    ///   - peers: the file of known regions
    ///   - machines: the addresses of the region's machines, if it has several
    package init(
        store: any StateStore, plane: any DataPlane, offers: [EngineOffer], keyFile: AccessKeyFile,
        authority: CertificateFacts, authorityFile: String, topics: TopicFile, instances: String, audit: AuditTrail,
        metrics: MetricStore, streams: StreamStore, insights: String? = nil, exportedLogs: String? = nil, peers: String,
        host: String, port: Int, network: NetworkPlace? = nil, machines: [String]? = nil, crash: CrashPoint,
        logger: Logger
    ) async throws {
        let keys = keyFile.current
        let account = Account(id: keys.account, region: keys.region)
        let secrets = SecretBox(key: keys.sealingKey)
        let keeper = try await StateKeeper(store: store)
        try await keeper.takeOver(keys, secrets)
        let callers = Callers(keeper: keeper, keys: keyFile, account: account, box: secrets)
        reconciler = Reconciler(
            keeper: keeper, plane: plane, offers: offers, secrets: secrets, account: account, callers: callers,
            crash: crash, logger: logger)
        let url = network.map { "https://\($0.host):\(port)" }
        delivery = TopicDelivery(
            keeper: keeper, routes: topics, account: account, box: secrets, endpoint: url ?? "http://\(host):\(port)",
            logger: logger)
        let loadStore = try SealedStore(path: insights, keys: plane, box: secrets, logger: logger)
        let logStore = try SealedStore(path: exportedLogs, keys: plane, box: secrets, logger: logger)
        load = LoadRecorder(keeper: keeper, plane: plane, store: loadStore, logger: logger)
        let logs = InstanceLogs(directory: instances, plane: plane)
        export = LogExport(keeper: keeper, plane: plane, logs: logs, store: logStore, logger: logger)
        watch = MetricWatch(keeper: keeper, plane: plane, offers: offers, store: metrics, load: load, logger: logger)
        let regions = try RegionLink(
            keeper: keeper, plane: plane, account: account, path: peers,
            endpoint: url, authorityFile: authorityFile, machines: machines, logger: logger)
        members = GlobalReconciler(
            keeper: keeper, plane: plane, link: regions, account: account, crash: crash, logger: logger)
        activity = ActivityDelivery(keeper: keeper, plane: plane, store: streams, account: account, logger: logger)
        let rds = RDSService(
            keeper: keeper, offers: offers, account: account, secrets: secrets, logs: logs, authority: authority,
            topics: topics, keys: plane, plane: plane, regions: regions)
        scaler = ReaderScaler(rds: rds, metrics: metrics, logger: logger)
        let ports = VPCEndpointPorts(network: network?.host, loopback: host)
        let endpoint = APIEndpoint(
            [
                rds, STSService(callers: callers), IAMService(callers: callers), AccessKeyService(callers: callers),
                SecretsService(keeper: keeper, account: account, box: secrets),
                DataAPIService(keeper: keeper, account: account, box: secrets, authority: authorityFile),
                KMSService(account: account, keys: plane), CloudTrailService(trail: audit),
                CloudWatchService(keeper: keeper, account: account, store: metrics),
                EC2Service(keeper: keeper, account: account, addresses: network?.range, ports: ports),
                KinesisService(keeper: keeper, account: account, store: streams, box: secrets),
                SNSService(keeper: keeper, account: account, box: secrets, routes: topics),
                ConfigService(keeper: keeper, plane: plane, trail: audit, account: account, routes: topics),
                InsightsService(keeper: keeper, account: account, recorder: load, keys: plane),
                LogsService(keeper: keeper, account: account, store: logStore, keys: plane),
                AutoScalingService(keeper: keeper, account: account),
            ], callers: callers, audit: audit, logger: logger)
        self.endpoint = endpoint
        local = HTTPEndpoint(endpoint: endpoint, role: .local(plane), host: host, port: port, logger: logger)
        remote = network.map {
            HTTPEndpoint(
                endpoint: endpoint, role: .network(regions), host: $0.host, port: port, place: $0, logger: logger)
        }
        vpcEndpoints = VPCEndpointListener(keeper: keeper, ports: ports, servers: [local, remote].compactMap { $0 })
    }

    /// Runs until the task is cancelled or the address cannot be listened on.
    package func run(onListening: @escaping @Sendable () -> Void) async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { await reconciler.run() }
            group.addTask { await delivery.run() }
            group.addTask { await watch.run() }
            group.addTask { await members.run() }
            group.addTask { await activity.run() }
            group.addTask { await load.run() }
            group.addTask { await export.run() }
            group.addTask { await scaler.run() }
            group.addTask { try await local.run(onListening: onListening) }
            if let remote { group.addTask { await remote.keepRunning() } }
            group.addTask { await vpcEndpoints.run() }
            try await group.next()
            group.cancelAll()
        }
    }
}
