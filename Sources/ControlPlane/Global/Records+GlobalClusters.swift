// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol

/// A global cluster: the same document in all regions that know each other.
///
/// One region decides about it: the primary cluster's, or before there is one, the region that has made it. Each of its changes has a
/// higher `revision`. A failover takes the decision away from a region that is lost, by a higher `term`; whoever comes back learns that
/// from any other region, for the higher document takes the lower one's place everywhere.
package struct GlobalClusterRecord: StateRecord {
    package static let kind = "globalCluster"
    /// A primary cluster and ten others, as at AWS.
    static let membersMax = 11

    /// Two regions that take the same number at the same time differ in their names.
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
        /// Its name there.
        package var cluster: String
        /// Where its region's requests come from, as the primary cluster's region sees it; nil until it does.
        package var address: String?
        /// Whether it replicates.
        package var isConnected = false
    }

    /// A change of the primary cluster, from when it is asked for until the new one takes writes.
    package struct Transition: Codable, Equatable, Sendable {
        package var from: String
        package var to: String
        package var allowsDataLoss: Bool
        package var began: Timestamp
    }

    /// `cluster-` and 26 letters and digits: stays when it is renamed.
    package var id: String
    package var name: String
    package var engine: String
    package var engineVersion: String
    package var databaseName: String?
    package var isDeletionProtected: Bool
    package var tags: [Tag]
    package var term: Term
    package var revision = 0
    /// Tells the newest failover that may have lost writes from all others; 0: there was none.
    package var lossTerm = 0
    package var members: [Member] = []
    /// The primary cluster's region; nil: there is no member yet.
    package var primary: String?
    package var transition: Transition?
    /// What is left of one that was deleted keeps regions that did not hear of it from bringing it back.
    package var isDeleted = false

    package func isNewer(than other: GlobalClusterRecord) -> Bool {
        term != other.term ? term > other.term : revision > other.revision
    }

    /// The region that decides about it.
    package var decider: String { primary ?? term.region }

    func member(in region: String) -> Member? { members.first { $0.region == region } }

    /// Whether the primary cluster takes no writes any more, and its successor has yet to follow to the last one.
    package var isHandingOver: Bool { transition.map { $0.from == primary } ?? false }
}

/// What a region asks the one that decides.
package enum GlobalWish: Codable, Sendable {
    case join(region: String, cluster: String)
    case leave(region: String)
    case change(name: String?, isDeletionProtected: Bool?)
    case retag(TagChange)
    case delete
    case switchOver(to: String)
}

/// Why not: the shape of a fault of RDS, and its message.
package struct GlobalRefusal: Error, Codable {
    package var shape: String
    package var message: String

    static func state(_ message: String) -> GlobalRefusal {
        GlobalRefusal(shape: "InvalidGlobalClusterStateFault", message: message)
    }
}

extension GlobalClusterRecord {
    package mutating func perform(_ wish: GlobalWish) throws(GlobalRefusal) {
        guard !isDeleted else {
            throw GlobalRefusal(shape: "GlobalClusterNotFoundFault", message: "Global cluster \(name) not found.")
        }
        if let transition {
            throw .state("Global cluster \(name) is changing its primary cluster to the one in \(transition.to).")
        }
        switch wish {
        case .join(let region, let cluster): try join(region, cluster)
        case .leave(let region): try leave(region)
        case .change(let name, let isProtected):
            self.name = name ?? self.name
            isDeletionProtected = isProtected ?? isDeletionProtected
        case .retag(let change):
            guard let changed = change.applied(to: tags) else {
                throw GlobalRefusal(shape: "InvalidParameterValue", message: TagChange.tooMany)
            }
            tags = changed
        case .delete:
            guard members.isEmpty else {
                throw .state("Global cluster \(name) is not empty: remove its members first.")
            }
            isDeleted = true
        case .switchOver(let region):
            guard let primary, region != primary, let target = member(in: region) else {
                throw .state("Global cluster \(name) has no secondary cluster in \(region).")
            }
            guard target.isConnected else {
                throw .state("The secondary cluster \(target.cluster) in \(region) does not replicate at the moment.")
            }
            transition = Transition(from: primary, to: region, allowsDataLoss: false, began: .now)
        }
        revision += 1
    }

    private mutating func join(_ region: String, _ cluster: String) throws(GlobalRefusal) {
        if let known = member(in: region) {
            // Whoever asks again has had no answer.
            guard known.cluster == cluster else {
                throw .state("Global cluster \(name) has the cluster \(known.cluster) in \(region) already.")
            }
            return
        }
        guard members.count < Self.membersMax else {
            throw .state("Global cluster \(name) has \(members.count) members, the most there can be.")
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
        // Whoever had the last one goes on deciding.
        term = Term(number: term.number + 1, region: decider)
        primary = nil
    }

    /// The primary cluster's region gives its part away, now that nothing is missing elsewhere.
    package mutating func handOver() {
        guard let transition, isHandingOver else { return }
        begin(with: transition.to, decidedBy: transition.from)
    }

    /// A region makes its cluster the primary one, whatever the old one has written since it heard from it last.
    package mutating func takeOver(in region: String) {
        transition = Transition(from: primary ?? region, to: region, allowsDataLoss: true, began: .now)
        begin(with: region, decidedBy: region)
        // Another region may begin a term of this number at the same time.
        lossTerm = term.number << 32 | Int(UInt32.random(in: 0 ... .max))
    }

    private mutating func begin(with region: String, decidedBy decider: String) {
        primary = region
        term = Term(number: term.number + 1, region: decider)
        // It has not heard from anybody yet.
        for index in members.indices { members[index].isConnected = false }
    }
}

extension DesiredState {
    func globalCluster(named name: String) -> GlobalClusterRecord? {
        globalClusters.values.first { !$0.isDeleted && $0.name == name.lowercased() }
    }

    /// The global cluster that a cluster is a member of.
    func globalCluster(of cluster: ClusterRecord) -> GlobalClusterRecord? {
        cluster.globalCluster.flatMap { globalClusters[$0] }
    }

    /// Whether the primary cluster is in another region.
    func isSecondary(_ cluster: ClusterRecord, in region: String) -> Bool {
        guard let global = globalCluster(of: cluster), global.member(in: region) != nil else { return false }
        return global.primary != region
    }

    /// Takes what is newer than what is here.
    package mutating func learn(_ records: [GlobalClusterRecord]) {
        for record in records where globalClusters[record.id].map({ record.isNewer(than: $0) }) ?? true {
            globalClusters[record.id] = record
        }
    }
}
