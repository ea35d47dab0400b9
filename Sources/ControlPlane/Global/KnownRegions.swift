// SPDX-License-Identifier: Apache-2.0

internal import ClientText
internal import Files
internal import Foundation
internal import PostgresWire

/// The regions that this one exchanges global clusters with, in a file that only its owner can read.
///
/// Each pair of regions shares a key that is used for nothing else.
package struct KnownRegions: Codable, Sendable, Equatable {
    package struct Peer: Codable, Sendable, Equatable {
        package var region: String
        /// The network URL of the region's AWS API.
        package var endpoint: String
        /// The CA certificate that verifies the region's certificate, in PEM.
        package var authority: String
        package var key: String
        /// The key of the invitation that this region accepted. It is sent along, for a peer that lacks `key` yet.
        package var invitation: String?
        /// Whether it has ever answered.
        package var hasAnswered: Bool

        package init(region: String, endpoint: String, authority: String, key: String, hasAnswered: Bool = false) {
            self.region = region
            self.endpoint = endpoint
            self.authority = authority
            self.key = key
            self.hasAnswered = hasAnswered
        }

        /// A credential that lets either region fetch the other's files of one global cluster. It grants nothing else,
        /// because engine accounts have access to it.
        func volumeAuthorization(for global: String) -> String {
            RegionMessage.scheme + PasswordDigests.hmac(Array(key.utf8), global.utf8).hexadecimal
        }
    }

    package var peers: [Peer] = []
    /// The keys of invitations that have not been accepted yet.
    package var invitations: [String] = []

    package init() {}

    package static func load(_ path: String) throws -> KnownRegions {
        guard let data = try PrivateFile.read(path) else { return KnownRegions() }
        do { return try JSONDecoder().decode(KnownRegions.self, from: data) } catch {
            throw ControlError("\(path) is damaged", remedy: "remove it, and invite the regions again")
        }
    }

    /// Changes the file under an exclusive lock.
    @discardableResult
    package static func change<Result>(_ path: String, _ body: (inout KnownRegions) throws -> Result) throws -> Result {
        try PrivateFile.withLock(path) {
            var known = try load(path)
            let before = known
            let result = try body(&known)
            if known != before { try PrivateFile.write(try JSONEncoder().encode(known), to: path) }
            return result
        }
    }

    /// Creates an invitation for another region. Until it is accepted, anyone who holds it can become a peer.
    package mutating func invite(from region: String, endpoint: String, authority: String) -> Peer {
        let key = RandomText.alphanumerics(40)
        invitations.append(key)
        return Peer(region: region, endpoint: endpoint, authority: authority, key: key)
    }

    /// Accepts another region's invitation. The pair gets a new key, so that the file is worthless afterwards.
    /// Idempotent.
    package mutating func join(_ inviter: Peer) throws {
        if let index = peers.firstIndex(where: { $0.region == inviter.region }) {
            let old = peers[index]
            guard old.invitation != inviter.key else {
                peers[index].hasAnswered = false
                return
            }
            // A stale invitation must not replace a key that works.
            guard !old.hasAnswered else {
                throw ControlError(
                    "\(old.region) is already a peer",
                    remedy: "to replace its key, first run `borealis peer remove \(old.region)`")
            }
        }
        var peer = inviter
        (peer.key, peer.invitation, peer.hasAnswered) = (RandomText.alphanumerics(40), inviter.key, false)
        peers.removeAll { $0.region == peer.region }
        peers.append(peer)
    }

    /// Whether a region, or an invitation, has the key.
    func isGood(_ key: String) -> Bool { (peers.map(\.key) + invitations).contains { Self.isSame($0, key) } }

    /// Records the address that a region reports for itself, if its key is known or comes with an open invitation.
    ///
    /// - Returns: whether it is a peer now
    package mutating func admit(_ peer: Peer, invitation: String) -> Bool {
        if let index = peers.firstIndex(where: { Self.isSame($0.key, peer.key) }) {
            guard peers[index].region == peer.region else { return false }
            (peers[index].endpoint, peers[index].authority) = (peer.endpoint, peer.authority)
            peers[index].hasAnswered = true
            return true
        }
        // The holder of an invitation chooses its name, and must not take that of an established peer.
        guard let index = invitations.firstIndex(where: { Self.isSame($0, invitation) }),
            !peers.contains(where: { $0.region == peer.region && $0.hasAnswered })
        else { return false }
        invitations.remove(at: index)
        peers.removeAll { $0.region == peer.region }
        peers.append(peer)
        return true
    }

    /// Compares two keys in constant time.
    static func isSame(_ one: String, _ other: String) -> Bool {
        one.utf8.equalsInConstantTime(other.utf8)
    }
}

package typealias KnownRegionsFile = SettingsFile<KnownRegions>

extension SettingsFile where Settings == KnownRegions {
    package convenience init(regions path: String) throws { try self.init(path: path) { try KnownRegions.load(path) } }
}
