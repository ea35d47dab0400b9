// SPDX-License-Identifier: Apache-2.0

internal import Engines

/// What one region says to another: JSON in a POST over TLS, with the key that the two have in common.
struct RegionMessage: Codable, Sendable {
    static let path = "/regions"
    /// Where a primary cluster's files are got: see `KnownRegions.Peer.volumeAuthorization`.
    static let volumePath = "/regions/volume"
    static let scheme = "Bearer "

    /// How the sender's member of a global cluster follows.
    struct Progress: Codable, Sendable {
        /// Of the primary cluster's log; nil: it does not run.
        var position: UInt64?
        var lagMilliseconds: Int?
    }

    /// What the receiver is asked to decide.
    struct Question: Codable, Sendable {
        var global: String
        var wish: GlobalWish
    }

    var region: String
    /// As in `KnownRegions.Peer`.
    var endpoint: String
    var authority: String
    var globalClusters: [GlobalClusterRecord]
    /// By global cluster.
    var progress: [String: Progress]
    var question: Question?
}

struct RegionAnswer: Codable, Sendable {
    var globalClusters: [GlobalClusterRecord]
    /// How the asking region's members replicate from primary clusters that are here, by global cluster.
    var sources: [String: GlobalSource]
    /// Why what was asked for is not done.
    var refusal: GlobalRefusal?
}
