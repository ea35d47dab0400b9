// SPDX-License-Identifier: Apache-2.0

/// Finds XA transactions that are prepared in a secondary cluster and that the primary one will never finish.
///
/// MariaDB logs `XA PREPARE` and `XA COMMIT` before InnoDB does them, and recovery completes neither. So after a crash of the primary
/// cluster a secondary one may have a transaction that never was, and after its own it may not have committed one that was.
package struct OrphanSearch: Sendable {
    /// What is prepared at the primary cluster, and how far its log was after that had been asked.
    package typealias Answer = (prepared: Set<String>, position: UInt64)

    /// Clients use a name again, so once proves nothing.
    private static let rounds = 10

    /// Nil before the first step.
    private var suspects: Set<String>?
    private var awaited: UInt64?
    private var round = 0

    package init() {}

    /// One that may be an orphan; nil: there is none.
    package var suspect: String? { suspects?.min() }
    /// Whether what is still suspected is one.
    package var isSure: Bool { round == Self.rounds }

    /// Asks nobody once it is sure, or nothing is suspected any more.
    ///
    /// - Parameters:
    ///   - position: how far the secondary cluster has replayed
    ///   - own: what is prepared there now
    ///   - ask: nil: the primary cluster does not answer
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
