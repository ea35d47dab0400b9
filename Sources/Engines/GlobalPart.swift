// SPDX-License-Identifier: Apache-2.0

/// A cluster's role in a global cluster, whose members are in several regions and have the same data.
package struct GlobalPart: Codable, Hashable, Sendable {
    /// Whether it takes writes. If not, it replicates from `source`.
    package var isPrimary: Bool
    /// Nil if the primary cluster's location is not yet known, or this cluster is about to hand over. It accepts no
    /// writes in either case.
    package var source: GlobalSource?
    /// The addresses from which other regions replicate.
    package var followers: [String]
    /// How many members there are in other regions, whether or not their addresses are known yet. Nil if written by an
    /// older version.
    package var otherMembers: Int?
    /// Identifies the latest failover that may have lost writes. A secondary cluster with data from before it may have
    /// diverged, and is refilled.
    package var lossTerm: Int
    /// The global cluster's id. Nil if the cluster has left it, or if written by an older version.
    package var globalCluster: String?
    /// The global cluster that it last left while another member was the primary. Unlike the target of a failover, it
    /// has not replaced the cluster that it is a copy of. See `noteDetachment`.
    package private(set) var detachedFrom: String?

    package init(isPrimary: Bool, source: GlobalSource? = nil, followers: [String] = [], lossTerm: Int = 0) {
        self.isPrimary = isPrimary
        self.source = source
        self.followers = followers
        self.lossTerm = lossTerm
    }

    /// Derives `detachedFrom` from the cluster's previous role. It lasts until the cluster is next demoted, because the
    /// engine may not have acted on it yet.
    package mutating func noteDetachment(after old: GlobalPart?) {
        guard isPrimary, let old else { return }
        // A primary that was unreachable may learn of a failover only together with its removal.
        let wasPrimary = old.isPrimary && [0, old.lossTerm].contains(lossTerm)
        if let left = old.globalCluster, left != globalCluster, !wasPrimary {
            detachedFrom = left
        } else if old.isPrimary {
            detachedFrom = old.detachedFrom
        }
    }

    /// Whether another region depends on receiving every write made here.
    package var isShared: Bool { (otherMembers ?? followers.count) > 0 }
    /// Whether it neither replicates from another region nor to one.
    package var standsAlone: Bool { isPrimary && !isShared }
}

/// What another region has to know to replicate from a cluster. Contains passwords.
package struct GlobalSource: Codable, Hashable, Sendable {
    /// The writer endpoint's address, as seen from other machines.
    package var host: String
    package var port: Int
    /// The region's certificate, PEM.
    package var authority: String
    package var account: ReplicationAccount
    /// The administrator, who is the same in all members.
    package var superuser: String
    package var password: String
    /// As in `ReplicationSettings`.
    package var minimums: [String: Int]
    /// The `GlobalPart.lossTerm` in which the cluster became primary. Nil if reported by an older version.
    package var lossTerm: Int?
    /// Filled in by the requesting region, which knows how to reach the source region.
    package var volume: RemoteVolume?

    package init(
        host: String, port: Int, authority: String, account: ReplicationAccount, superuser: String, password: String,
        minimums: [String: Int], lossTerm: Int
    ) {
        self.host = host
        self.port = port
        self.authority = authority
        self.account = account
        self.superuser = superuser
        self.password = password
        self.minimums = minimums
        self.lossTerm = lossTerm
    }
}

/// Where another region serves a cluster's volume as a tar archive.
package struct RemoteVolume: Codable, Hashable, Sendable {
    package var url: String
    /// The value of the `Authorization` header.
    package var authorization: String

    package init(url: String, authorization: String) {
        self.url = url
        self.authorization = authorization
    }
}
