// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
internal import NetworkModel

/// A global cluster. The same document is replicated to all regions that know each other.
///
/// One region, the *decider*, changes it: the primary cluster's region or, until there is a primary, the region that
/// created it. Each change raises `revision`. A failover replaces a lost decider by raising `term`. A region that comes
/// back learns this from any other region, because the newer document replaces the older one everywhere.
package struct GlobalClusterRecord: StateRecord {
    package static let kind = "globalCluster"
    /// A primary cluster and ten others, as at AWS.
    static let membersMax = 11
    /// A failover skips this many terms, so that it outranks the switchovers that its region has not heard of.
    private static let skippedTerms = 1000
    /// The start of 2025, from which a failover's term counts seconds.
    private static let firstSecond = 1_735_689_600

    /// The region name breaks the tie when two regions claim the same number concurrently.
    package struct Term: Codable, Comparable, Sendable {
        package var number: Int
        package var region: String

        package static func < (one: Term, other: Term) -> Bool {
            (one.number, one.region) < (other.number, other.region)
        }
    }

    /// At most one in each region.
    package struct Member: Codable, Equatable, Sendable {
        package var region: String
        /// The cluster's name in that region.
        package var cluster: String
        /// The source address of the region's requests, as seen by the primary's region; nil until one arrives.
        package var address: String?
        /// The addresses that the region reports for its machines, if it has several. Any may run the member's writer.
        package var machines: [String]?
        /// Whether the member is replicating.
        package var isConnected = false
        /// Whether other machines cannot reach it, so that it could not be replicated from; nil means false.
        package var isUnreachable: Bool?

        /// Where it replicates from. Behind NAT, the reported addresses may be those of other machines here.
        fileprivate var addresses: [String] {
            guard let address else { return [] }
            guard let machines, machines.contains(address) else { return [address] }
            return machines
        }
    }

    /// A change of the primary cluster, from when it is asked for until the new one takes writes.
    package struct Transition: Codable, Equatable, Sendable {
        package var from: String
        package var to: String
        package var allowsDataLoss: Bool
        package var began: Timestamp
    }

    /// `cluster-` and 26 letters and digits. Unchanged by a rename.
    package var id: String
    package var name: String
    package var engine: String
    package var engineVersion: String
    package var databaseName: String?
    package var engineLifecycleSupport: String?
    package var isDeletionProtected: Bool
    package var tags: [Tag]
    package var term: Term
    package var revision = 0
    /// Uniquely identifies the latest failover that may have lost writes; 0 if there was none.
    package var lossTerm = 0
    package var members: [Member] = []
    /// The primary cluster's region; nil: there is no member yet.
    package var primary: String?
    package var transition: Transition?
    /// A tombstone, which keeps regions that missed the deletion from resurrecting the global cluster.
    package var isDeleted = false

    /// Whether a report concerns the present history. Older versions name no `lossTerm`, and are believed.
    func isCurrent(lossTerm reported: Int?) -> Bool { reported == nil || reported == lossTerm }

    package func isNewer(than other: GlobalClusterRecord) -> Bool {
        term != other.term ? term > other.term : revision > other.revision
    }

    /// Whether counting on from its numbers cannot overflow. The record may come from another region.
    fileprivate var isInRange: Bool {
        (0..<1 << 30).contains(term.number) && (0..<1 << 48).contains(revision)
            && (0..<1 << 48).contains(transition?.began.milliseconds ?? 0)
    }

    /// The region that decides on changes to this document.
    package var decider: String { primary ?? term.region }

    func member(in region: String) -> Member? { members.first { $0.region == region } }

    /// The IPv4 addresses of the other regions' members, ascending. They go into `pg_hba.conf`, and the record may come
    /// from another region.
    package func followers(of region: String) -> [String] {
        members.filter { $0.region != region }.flatMap(\.addresses)
            .filter { text in AddressRange(text).map { $0.isIPv4 && $0.address(at: 0) == text } == true }.sorted()
    }

    /// Whether the primary cluster has stopped accepting writes and its successor has yet to catch up.
    package var isHandingOver: Bool { transition.map { $0.from == primary } ?? false }
}

/// A request to the deciding region.
package enum GlobalRequest: Codable, Sendable {
    /// - Parameter asPrimary: the role for which the cluster was prepared; nil accepts either
    case join(region: String, cluster: String, asPrimary: Bool? = nil)
    case leave(region: String)
    case change(name: String?, isDeletionProtected: Bool?)
    case retag(TagChange)
    case delete
    case switchOver(to: String)
}

/// Why a request was refused: an RDS fault's shape name and message.
package struct GlobalRefusal: Error, Codable {
    package var shape: String
    package var message: String

    static func state(_ message: String) -> GlobalRefusal {
        GlobalRefusal(shape: "InvalidGlobalClusterStateFault", message: message)
    }
}

extension GlobalClusterRecord {
    package mutating func perform(_ request: GlobalRequest) throws(GlobalRefusal) {
        guard !isDeleted else {
            throw GlobalRefusal(shape: "GlobalClusterNotFoundFault", message: "Global cluster \(name) not found.")
        }
        if let transition {
            throw .state("Global cluster \(name) is changing its primary cluster to the one in \(transition.to).")
        }
        switch request {
        case .join(let region, let cluster, let asPrimary): try join(region, cluster, asPrimary: asPrimary)
        case .leave(let region): try leave(region)
        case .change(let name, let isProtected):
            self.name = name ?? self.name
            isDeletionProtected = isProtected ?? isDeletionProtected
        case .retag(let change):
            tags = try change.applied(to: tags) { GlobalRefusal(shape: "InvalidParameterValue", message: $0) }
        case .delete:
            guard !isDeletionProtected else {
                throw GlobalRefusal(
                    shape: "InvalidParameterCombination",
                    message:
                        "Cannot delete protected global cluster \(name): disable deletion protection and try again.")
            }
            guard members.isEmpty else {
                throw .state("Global cluster \(name) is not empty: remove its members first.")
            }
            isDeleted = true
        case .switchOver(let region):
            guard let primary, region != primary, let target = member(in: region) else {
                throw .state("Global cluster \(name) has no secondary cluster in \(region).")
            }
            guard target.isConnected else {
                throw .state("The secondary cluster \(target.cluster) in \(region) is not currently replicating.")
            }
            guard target.isUnreachable != true else {
                throw .state(
                    "The secondary cluster \(target.cluster) in \(region) has no network address to be replicated from."
                )
            }
            transition = Transition(from: primary, to: region, allowsDataLoss: false, began: .now)
        }
        revision += 1
    }

    private mutating func join(_ region: String, _ cluster: String, asPrimary: Bool?) throws(GlobalRefusal) {
        if let known = member(in: region) {
            // Joining again with the same cluster is a retry after a lost response.
            guard known.cluster == cluster else {
                throw .state("Global cluster \(name) already has the cluster \(known.cluster) in \(region).")
            }
            return
        }
        guard members.count < Self.membersMax else {
            throw .state("Global cluster \(name) already has the maximum of \(members.count) members.")
        }
        guard asPrimary == nil || asPrimary == (primary == nil) else {
            throw .state("The primary cluster of \(name) has changed: try again.")
        }
        members.append(Member(region: region, cluster: cluster))
        primary = primary ?? region
    }

    private mutating func leave(_ region: String) throws(GlobalRefusal) {
        guard region != primary || members.count == 1 else {
            throw .state("The primary cluster of \(name) can only be removed when it is the last member.")
        }
        members.removeAll { $0.region == region }
        guard members.isEmpty else { return }
        // The last member's region remains the decider.
        term = Term(number: term.number + 1, region: decider)
        primary = nil
    }

    /// Passes the primary role to the switchover's target, once that has caught up.
    package mutating func handOver() {
        guard let transition, isHandingOver else { return }
        begin(with: transition.to, decidedBy: transition.from)
    }

    /// Makes a region's cluster the primary, regardless of any writes that it has not received from the old primary.
    package mutating func takeOver(in region: String, at time: Timestamp = .now) {
        transition = Transition(from: primary ?? region, to: region, allowsDataLoss: true, began: time)
        // The time makes it outrank earlier failovers too. The limit leaves room for more terms if the clock is wrong.
        term.number = max(term.number + Self.skippedTerms, min(Int(time.seconds) - Self.firstSecond, 1 << 29))
        begin(with: region, decidedBy: region)
        // Another region may begin a term of this number at the same time.
        lossTerm = term.number << 32 | Int(UInt32.random(in: 0 ... .max))
    }

    /// No member has had a heartbeat for as long as the switchover took, so none can be the target of another one yet.
    mutating func abandonSwitchover() {
        transition = nil
        for index in members.indices { members[index].isConnected = false }
    }

    private mutating func begin(with region: String, decidedBy decider: String) {
        primary = region
        term = Term(number: term.number + 1, region: decider)
        // The new primary has not heard from any member yet.
        for index in members.indices { members[index].isConnected = false }
    }
}

extension ClusterRecord {
    /// Whether it was requested as a secondary and is not created yet. Only a primary can give it users and data.
    var needsPrimary: Bool { status == .creating && password == nil && origin == nil }
}

extension DesiredState {
    /// Carries out a request in the deciding region, and returns the changed record.
    package mutating func perform(
        _ request: GlobalRequest, on global: GlobalClusterRecord
    ) throws(GlobalRefusal) -> GlobalClusterRecord {
        if case .change(let name?, _) = request, let other = globalCluster(named: name), other.id != global.id {
            throw GlobalRefusal(
                shape: "GlobalClusterAlreadyExistsFault", message: "Global cluster \(name) already exists.")
        }
        // The cluster stops accepting writes, so the change could never be completed.
        if case .switchOver = request, let id = global.primary.flatMap(global.member)?.cluster,
            clusters[id]?.password != nil
        {
            throw .state("The master password of \(id) is being changed: try again.")
        }
        // The new member would get the version that the primary is leaving.
        if case .join = request, let id = global.primary.flatMap(global.member)?.cluster,
            clusters[id]?.hasFormerData == true
        {
            throw .state("\(id) is being upgraded or backtracked: try again.")
        }
        var changed = global
        try changed.perform(request)
        globalClusters[changed.id] = changed
        return changed
    }

    /// Two regions may have taken a name before hearing of each other. It then means the one with a member here.
    func globalCluster(named name: String) -> GlobalClusterRecord? {
        let named = globalClusters.values.filter { !$0.isDeleted && $0.name == name.lowercased() }.sorted {
            $0.id < $1.id
        }
        return named.first { global in clusters.values.contains { $0.globalCluster == global.id } } ?? named.first
    }

    /// The global cluster that a cluster is a member of.
    func globalCluster(of cluster: ClusterRecord) -> GlobalClusterRecord? {
        cluster.globalCluster.flatMap { globalClusters[$0] }
    }

    /// Like `globalCluster(of:)`, but nil for a cluster that was removed and could not be detached yet. Another cluster
    /// may have taken its place.
    func globalCluster(listing cluster: ClusterRecord, in region: String) -> GlobalClusterRecord? {
        globalCluster(of: cluster).flatMap { $0.member(in: region)?.cluster == cluster.id ? $0 : nil }
    }

    /// Whether the primary cluster is in another region.
    func isSecondary(_ cluster: ClusterRecord, in region: String) -> Bool {
        guard let global = globalCluster(listing: cluster, in: region) else { return false }
        return global.primary != region
    }

    /// Adopts the records that are newer than the local copies.
    package mutating func learn(_ records: [GlobalClusterRecord]) {
        for record in records where record.isInRange {
            if globalClusters[record.id].map(record.isNewer) ?? true { globalClusters[record.id] = record }
        }
    }
}
