// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Foundation
package import Logging
internal import NIOSSL

/// Exchanges global cluster documents with other regions.
///
/// Every second, and on every change, each region sends its documents to its peers and adopts any newer ones from the
/// response. Regions that can reach each other therefore converge, whatever order messages arrive in.
package actor RegionLink {
    private static let interval: Duration = .seconds(1)
    /// The interval during a switchover or failover.
    private static let busyInterval: Duration = .milliseconds(100)
    private static let answerBytesMax = 4 << 20
    /// A secondary cluster that is silent for longer counts as disconnected.
    private static let silenceMax: Duration = .seconds(10)

    struct Heard: Sendable {
        /// By global cluster.
        var progress: [String: RegionMessage.Progress]
        var at: ContinuousClock.Instant
    }

    let keeper: StateKeeper
    let plane: any DataPlane
    let region: String
    private let path: String
    private let known: KnownRegionsFile
    private let endpoint: String?
    private let authorityFile: String
    private let machines: [String]?
    private let logger: Logger
    /// Regions with a request in flight, and the error of each region whose last request failed.
    private var asked: Set<String> = []
    private var troubles: [String: String] = [:]
    /// Where primary clusters of other regions are, by global cluster.
    private var sources: [String: (region: String, source: GlobalSource)] = [:]
    /// The replication progress of other regions' members, by region.
    private var followers: [String: Heard] = [:]
    /// The replication progress of this region's members, by global cluster.
    private var progress: [String: RegionMessage.Progress] = [:]

    /// - Parameters:
    ///   - path: the file of known regions
    ///   - endpoint: the network URL of this region's AWS API; nil if other machines cannot reach it
    ///   - authorityFile: the CA certificate that verifies the API's certificate, in PEM
    ///   - machines: as in `RegionMessage`
    package init(
        keeper: StateKeeper, plane: any DataPlane, account: Account, path: String, endpoint: String?,
        authorityFile: String, machines: [String]? = nil, logger: Logger
    ) throws {
        self.keeper = keeper
        self.plane = plane
        region = account.region
        self.path = path
        known = try KnownRegionsFile(regions: path)
        self.endpoint = endpoint
        self.authorityFile = authorityFile
        self.machines = machines
        self.logger = logger
    }

    // MARK: - Asking

    /// Runs until the task is cancelled.
    func exchange() async {
        while !Task.isCancelled {
            let seen = keeper.version
            for peer in known.current.peers where asked.insert(peer.region).inserted {
                Task {
                    await exchange(with: peer)
                    asked.remove(peer.region)
                }
            }
            try? await Task.sleep(for: Self.busyInterval)
            let isBusy = keeper.state.globalClusters.values.contains { $0.transition != nil }
            if !isBusy { await keeper.awaitChange(since: seen, for: Self.interval) }
        }
    }

    /// Contacts every region once, waiting for each to respond or time out.
    ///
    /// - Returns: the regions that responded
    func exchangeOnce() async -> Set<String> {
        await withTaskGroup(of: String?.self) { group in
            for peer in known.current.peers { group.addTask { await self.exchange(with: peer) ? peer.region : nil } }
            var regions: Set<String> = []
            for await case let region? in group { regions.insert(region) }
            return regions
        }
    }

    @discardableResult
    private func exchange(with peer: KnownRegions.Peer) async -> Bool {
        do {
            _ = try await send(nil, to: peer)
            if troubles.removeValue(forKey: peer.region) != nil {
                logger.notice("another region is reachable again", metadata: ["region": "\(peer.region)"])
            }
            return true
        } catch {
            if troubles.updateValue("\(error)", forKey: peer.region) == nil {
                logger.warning(
                    "another region does not answer", metadata: ["region": "\(peer.region)", "error": "\(error)"])
            }
            return false
        }
    }

    /// Forwards a request about a global cluster to its deciding region.
    func ask(_ request: GlobalRequest, of global: GlobalClusterRecord) async throws -> GlobalClusterRecord {
        guard let peer = known.current.peers.first(where: { $0.region == global.decider }) else {
            throw GlobalRefusal.state(
                "The region \(global.decider), which manages global cluster \(global.name), is not a known peer.")
        }
        let answer: RegionAnswer
        do { answer = try await send(RegionMessage.Question(global: global.id, wish: request), to: peer) } catch {
            logger.warning(
                "another region does not answer", metadata: ["region": "\(peer.region)", "error": "\(error)"])
            throw GlobalRefusal.state(
                "The region \(peer.region), which has the primary cluster of \(global.name), does not answer. If it is lost, "
                    + "call FailoverGlobalCluster with AllowDataLoss.")
        }
        if let refusal = answer.refusal { throw refusal }
        return answer.globalClusters.first { $0.id == global.id } ?? global
    }

    private func send(_ question: RegionMessage.Question?, to peer: KnownRegions.Peer) async throws -> RegionAnswer {
        guard let endpoint else {
            throw ControlError("this region has no network", remedy: "start it with `borealis up --network RANGE`")
        }
        // The request carries the shared key.
        guard peer.endpoint.hasPrefix("https://") else {
            throw ControlError("\(peer.endpoint) is not an HTTPS address", remedy: "invite the region again")
        }
        let message = RegionMessage(
            region: region, endpoint: endpoint,
            authority: try String(contentsOfFile: authorityFile, encoding: .utf8), machines: machines,
            globalClusters: Array(keeper.state.globalClusters.values), progress: progress, question: question)
        var configuration = TLSConfiguration.makeClientConfiguration()
        configuration.trustRoots = .certificates(try NIOSSLCertificate.fromPEMBytes(Array(peer.authority.utf8)))
        let call = HTTPCall(
            url: peer.endpoint + RegionMessage.path, tls: configuration, answerBytesMax: Self.answerBytesMax)
        let keys = [peer.key, peer.invitation].compactMap { $0 }.joined(separator: " ")
        let answer = try await call.post(
            headers: [("authorization", RegionMessage.scheme + keys), ("content-type", "application/json")],
            body: try JSONEncoder().encode(message))
        guard answer.status == 200 else {
            throw ControlError(
                "the peer region returned status \(answer.status)",
                remedy: "if it does not know this region's key, remove the peer in both regions and invite it again")
        }
        if !peer.hasAnswered {
            try KnownRegions.change(path) { known in
                if let index = known.peers.firstIndex(where: { $0.key == peer.key }) {
                    known.peers[index].hasAnswered = true
                }
            }
        }
        let found = try JSONDecoder().decode(RegionAnswer.self, from: answer.body)
        // What the peer no longer offers may be a former primary, from which no new secondary must be created.
        sources = sources.filter { $0.value.region != peer.region }
        for (global, var source) in found.sources {
            source.volume = RemoteVolume(
                url: peer.endpoint + RegionMessage.volumePath, authorization: peer.volumeAuthorization(for: global))
            sources[global] = (peer.region, source)
        }
        try await keeper.update { $0.learn(found.globalClusters) }
        return found
    }

    // MARK: - Answering

    /// - Parameters:
    ///   - authorization: the `Authorization` header, with the pair's key and perhaps an invitation's
    ///   - address: the client's address
    /// - Returns: nil if the client is not a known region
    func answer(_ body: Data, _ authorization: String, from address: String) async throws -> Data? {
        let keys = authorization.dropFirst(RegionMessage.scheme.count).split(separator: " ").prefix(2).map(String.init)
        let current = known.current
        guard authorization.hasPrefix(RegionMessage.scheme), keys.contains(where: current.isGood),
            let message = try? JSONDecoder().decode(RegionMessage.self, from: body), message.region != region
        else { return nil }
        let peer = KnownRegions.Peer(
            region: message.region, endpoint: message.endpoint, authority: message.authority,
            key: keys[0], hasAnswered: true)
        func admit(to regions: inout KnownRegions) -> Bool { regions.admit(peer, invitation: keys[keys.count - 1]) }
        // Most messages change nothing, and need no lock on the file.
        var updated = current
        guard admit(to: &updated), try updated == current || KnownRegions.change(path, admit) else { return nil }
        followers[peer.region] = Heard(progress: message.progress, at: .now)
        let region = region
        let refusal = try await keeper.update { state -> GlobalRefusal? in
            state.learn(message.globalClusters)
            state.note(message, from: address, deciding: region)
            guard let question = message.question, let global = state.globalClusters[question.global] else {
                return nil
            }
            guard global.decider == region else {
                return .state("The primary cluster of \(global.name) is in \(global.decider): try again.")
            }
            do throws(GlobalRefusal) { _ = try state.perform(question.wish, on: global) } catch { return error }
            return nil
        }
        let answer = RegionAnswer(
            globalClusters: Array(keeper.state.globalClusters.values), sources: await sources(for: peer.region),
            refusal: refusal)
        return try JSONEncoder().encode(answer)
    }

    private func sources(for region: String) async -> [String: GlobalSource] {
        let state = keeper.state
        var found: [String: GlobalSource] = [:]
        for cluster in state.clusters.values {
            guard let global = state.globalCluster(listing: cluster, in: self.region), global.primary == self.region,
                global.member(in: region) != nil
            else { continue }
            do { found[global.id] = try await plane.globalSource(of: cluster.planeID) } catch {
                logger.info(
                    "other regions cannot replicate yet", metadata: ["cluster": "\(cluster.id)", "error": "\(error)"])
            }
        }
        return found
    }

    /// Streams a primary cluster's files to a member's region. Returns nil if the header matches no such region.
    func volume(_ authorization: String) async throws -> AsyncThrowingStream<[UInt8], any Error>? {
        let (state, peers) = (keeper.state, known.current.peers)
        let cluster = state.clusters.values.first { cluster in
            guard let global = state.globalCluster(listing: cluster, in: region), global.primary == region else {
                return false
            }
            return peers.contains { peer in
                global.member(in: peer.region) != nil
                    && KnownRegions.isSame(peer.volumeAuthorization(for: global.id), authorization)
            }
        }
        guard let cluster else { return nil }
        logger.notice("another region is copying a cluster", metadata: ["cluster": "\(cluster.id)"])
        return try await plane.volume(of: cluster.planeID)
    }

    // MARK: - Facts

    /// How to reach a global cluster's primary; nil until its region has reported that.
    ///
    /// A source makes this region discard its copy after a failover. What the same region reported before that failover
    /// does not count: it may have discarded its own copy since.
    func source(of global: GlobalClusterRecord) -> GlobalSource? {
        guard let (region, source) = sources[global.id], region == global.primary else { return nil }
        return global.isCurrent(lossTerm: source.lossTerm) ? source : nil
    }

    func note(_ progress: [String: RegionMessage.Progress]) { self.progress = progress }

    /// What the member in another region has reported recently.
    func progress(of global: GlobalClusterRecord, in region: String) -> RegionMessage.Progress? {
        guard let heard = followers[region], heard.at.duration(to: .now) < Self.silenceMax,
            let progress = heard.progress[global.id], global.isCurrent(lossTerm: progress.lossTerm)
        else { return nil }
        return progress
    }
}

extension DesiredState {
    /// Records a peer's address and replication status in the global clusters whose primary is in `region`.
    fileprivate mutating func note(_ message: RegionMessage, from address: String, deciding region: String) {
        for var global in globalClusters.values where global.primary == region && !global.isDeleted {
            guard let index = global.members.firstIndex(where: { $0.region == message.region }) else { continue }
            let before = global
            global.members[index].address = address
            global.members[index].machines = message.machines
            global.members[index].isConnected =
                message.progress[global.id].map { global.isCurrent(lossTerm: $0.lossTerm) && $0.lagMilliseconds != nil }
                ?? false
            global.members[index].isUnreachable = message.progress[global.id]?.isUnreachable
            guard global != before else { continue }
            global.revision += 1
            globalClusters[global.id] = global
        }
    }
}
