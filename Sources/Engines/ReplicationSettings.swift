// SPDX-License-Identifier: Apache-2.0

/// An instance's role in its cluster, as its engine sees it.
///
/// A reader's files are a copy-on-write mount of the volume at a durable LSN, so they are what the writer's files would
/// be after a crash at that moment: the engine recovers them as usual, and then uses its native replication.
package struct ReplicationSettings: Codable, Hashable, Sendable {
    /// The writer's address; nil on the writer itself.
    package var source: ReplicationSource?
    /// The account with which readers log in to the writer.
    package var account: ReplicationAccount
    /// Whether the cluster has readers. If not, an engine whose replication burdens the writer leaves it off.
    package var hasReaders: Bool
    /// A number from 1, unique among the instances that replicate from the same writer or may replace it.
    package var serverNumber: Int
    /// Values of the cluster's other instances that a reader must not be below, by name (`EngineKind.sharedMinimums`).
    package var minimums: [String: Int]
    /// For the instance that owns the volume in a global cluster: whether it accepts writes. If not, its source is in
    /// another region. Nil if the cluster was never part of a global cluster.
    package var isPrimary: Bool?
    /// For the same instance, as in `GlobalPart`.
    package var globalCluster: String?
    package var detachedFrom: String?
    /// Ranges of addresses from which other regions replicate.
    package var remotes: [String]?

    package init(
        source: ReplicationSource?, account: ReplicationAccount, hasReaders: Bool, serverNumber: Int,
        minimums: [String: Int]
    ) {
        self.source = source
        self.account = account
        self.hasReaders = hasReaders
        self.serverNumber = serverNumber
        self.minimums = minimums
    }

    /// Whether the instance owns the volume but accepts no writes, because the primary cluster is in another region or
    /// is about to be.
    package var isSecondary: Bool { isPrimary == false }
    /// Whether the instance replicates from the one that owns the volume.
    package var isReader: Bool { source != nil && isPrimary == nil }
    package var isReplica: Bool { isReader || isSecondary }
}

package struct ReplicationSource: Codable, Hashable, Sendable {
    package var host: String
    package var port: Int
    /// Whether the source offers TLS, which a reader then requires; nil if unknown.
    package var hasTLS: Bool?
    /// The source's CA certificate, as PEM; nil for the region's own CA.
    package var authority: String?
    /// The account to log in with; nil for the cluster's own.
    package var account: ReplicationAccount?
    /// Nil if the source is in this region.
    package var volume: RemoteVolume?

    package init(host: String, port: Int, hasTLS: Bool? = nil) {
        self.host = host
        self.port = port
        self.hasTLS = hasTLS
    }

    /// The primary cluster, in another region.
    package init(_ remote: GlobalSource) {
        self.init(host: remote.host, port: remote.port, hasTLS: true)
        (authority, account, volume) = (remote.authority, remote.account, remote.volume)
    }
}

package struct ReplicationAccount: Codable, Hashable, Sendable {
    package var user: String
    package var password: String

    package init(user: String, password: String) {
        self.user = user
        self.password = password
    }
}
