// SPDX-License-Identifier: Apache-2.0

internal import Engines

/// A message between regions: JSON in a POST over TLS, authenticated with their shared key.
struct RegionMessage: Codable, Sendable {
    static let path = "/regions"
    /// The path for downloading a primary cluster's files. See `KnownRegions.Peer.volumeAuthorization`.
    static let volumePath = "/regions/volume"
    static let scheme = "Bearer "

    /// The replication progress of the sender's member of a global cluster.
    struct Progress: Codable, Sendable {
        /// The replay position in the primary cluster's log; nil if the member is not running.
        var position: UInt64?
        var lagMilliseconds: Int?
        /// The `lossTerm` of the history that the member follows. Nil from an older version.
        var lossTerm: Int?
        /// As in `GlobalClusterRecord.Member`.
        var isUnreachable: Bool?
    }

    /// What the receiver is asked to decide.
    struct Question: Codable, Sendable {
        var global: String
        var wish: GlobalRequest
    }

    var region: String
    /// As in `KnownRegions.Peer`.
    var endpoint: String
    var authority: String
    /// The addresses of the region's machines; nil if it has only one.
    var machines: [String]?
    var globalClusters: [GlobalClusterRecord]
    /// By global cluster.
    var progress: [String: Progress]
    var question: Question?
}

struct RegionAnswer: Codable, Sendable {
    var globalClusters: [GlobalClusterRecord]
    /// How the asking region's members replicate from primary clusters that are here, by global cluster.
    var sources: [String: GlobalSource]
    /// Why the request was refused.
    var refusal: GlobalRefusal?
}
