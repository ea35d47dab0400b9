// SPDX-License-Identifier: Apache-2.0

/// What a cluster is in a global cluster, whose members are in several regions and have the same data.
package struct GlobalPart: Codable, Hashable, Sendable {
    /// Whether it takes writes. If not, it replicates from `source`.
    package var isPrimary: Bool
    /// Nil: nobody knows yet where the primary cluster is, or this one is about to hand over. It takes no writes all the same.
    package var source: GlobalSource?
    /// The addresses from which other regions replicate.
    package var followers: [String]
    /// How many members there are in other regions, whether or not their addresses are known yet; nil: an older version has not said.
    package var otherMembers: Int?
    /// Stands for the newest failover that may have lost writes. What a secondary cluster has from before may never have been so:
    /// it is filled anew.
    package var lossTerm: Int

    package init(isPrimary: Bool, source: GlobalSource? = nil, followers: [String] = [], lossTerm: Int = 0) {
        self.isPrimary = isPrimary
        self.source = source
        self.followers = followers
        self.lossTerm = lossTerm
    }

    /// Whether another region counts on getting all that is written here.
    package var isShared: Bool { (otherMembers ?? followers.count) > 0 }
}

/// What another region has to know to replicate from a cluster. Has passwords in it.
package struct GlobalSource: Codable, Hashable, Sendable {
    /// Of the writer endpoint, for other machines.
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
    /// Put in by the region that has asked, which knows how it reaches the other one.
    package var volume: RemoteVolume?

    package init(
        host: String, port: Int, authority: String, account: ReplicationAccount, superuser: String, password: String,
        minimums: [String: Int]
    ) {
        self.host = host
        self.port = port
        self.authority = authority
        self.account = account
        self.superuser = superuser
        self.password = password
        self.minimums = minimums
    }
}

/// Where another region gives a cluster's volume as a tar archive.
package struct RemoteVolume: Codable, Hashable, Sendable {
    package var url: String
    /// The value of the header of that name.
    package var authorization: String

    package init(url: String, authorization: String) {
        self.url = url
        self.authorization = authorization
    }
}
