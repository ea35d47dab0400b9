// SPDX-License-Identifier: Apache-2.0

/// Finds XA transactions that are prepared in a secondary cluster and that the primary one will never finish.
///
/// MariaDB logs `XA PREPARE` and `XA COMMIT` before InnoDB performs them, and recovery completes neither. So after a
/// crash of the primary cluster a secondary may hold a transaction that the primary never prepared, and after its own
/// crash it may have missed a commit.
package struct OrphanSearch: Sendable {
    /// The primary cluster's prepared transactions, and its log position read afterwards.
    package typealias Answer = (prepared: Set<String>, position: UInt64)

    /// Clients reuse transaction names, so a single round proves nothing.
    private static let rounds = 10

    /// Nil before the first step.
    private var suspects: Set<String>?
    private var awaited: UInt64?
    private var round = 0

    package init() {}

    /// A possible orphan, if any.
    package var suspect: String? { suspects?.min() }
    /// Whether the remaining suspects are confirmed orphans.
    package var isSure: Bool { round == Self.rounds }

    /// Runs no more queries once the result is certain or no suspect remains.
    ///
    /// - Parameters:
    ///   - position: how far the secondary cluster has replayed
    ///   - own: returns its current prepared transactions
    ///   - ask: queries the primary cluster; returns nil if that does not respond
    package mutating func step(at position: UInt64, own: () throws -> Set<String>, ask: () -> Answer?) rethrows {
        if suspects == nil { suspects = try own() }
        guard !isSure, suspects?.isEmpty == false else { return }
        if let awaited {
            guard position >= awaited else { return }
            suspects?.formIntersection(try own())
            (self.awaited, round) = (nil, round + 1)
        } else if let answer = ask() {
            suspects?.subtract(answer.prepared)
            awaited = answer.position
        }
    }
}
