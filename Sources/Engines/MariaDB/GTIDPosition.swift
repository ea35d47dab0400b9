// SPDX-License-Identifier: Apache-2.0

/// A MariaDB server's replication position: the newest transaction of each replication domain (mariadb.com/kb/en/gtid).
package struct GTIDPosition: Sendable, CustomStringConvertible {
    /// A read-only server still logs a client's `FLUSH`, which would take the number of the primary cluster's next
    /// transaction. A secondary cluster's server therefore logs to a domain at or above this one, chosen at each start.
    /// These idle domains contain no data changes.
    static let firstIdleDomain: UInt64 = 4_000_000_000

    private var newest: [UInt64: (server: UInt64, number: UInt64)] = [:]

    /// - Parameter text: comma-separated `domain-server-number` triples
    package init(_ text: String) {
        for gtid in text.split(separator: ",").map({ $0.split(separator: "-").compactMap { UInt64($0) } })
        where gtid.count == 3 {
            newest[gtid[0]] = (gtid[1], gtid[2])
        }
    }

    package var description: String {
        newest.sorted { $0.key < $1.key }.map { "\($0.key)-\($0.value.server)-\($0.value.number)" }
            .joined(separator: ",")
    }

    /// The position as one number. Two servers with the same history have equal sums only if they have the same data.
    package var sum: UInt64 { newest.reduce(0) { $1.key < Self.firstIdleDomain ? $0 &+ $1.value.number : $0 } }

    /// Whether the newest transaction of some domain is that server's.
    func ends(with server: Int) -> Bool { newest.values.contains { $0.server == server } }

    /// Moves the idle domains to the source's position. The source would refuse to replicate from an earlier one that
    /// it has purged, and from a later one: a former primary may log a `FLUSH` after its successor has taken over.
    package func skippingIdle(of source: GTIDPosition) -> GTIDPosition {
        var position = self
        position.newest.merge(source.newest.filter { $0.key >= Self.firstIdleDomain }) { $1 }
        return position
    }
}
