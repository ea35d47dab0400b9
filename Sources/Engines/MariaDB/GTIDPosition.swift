// SPDX-License-Identifier: Apache-2.0

/// How far a MariaDB is: the newest transaction of each replication domain (mariadb.com/kb/en/gtid).
package struct GTIDPosition: Sendable, CustomStringConvertible {
    /// A read-only server still logs a client's `FLUSH`, which would take the number of the primary cluster's next transaction. So
    /// a secondary cluster's does that in a domain from here on, another one at each start. Nothing in them changes any data.
    static let firstIdleDomain: UInt64 = 4_000_000_000

    private var newest: [UInt64: (server: UInt64, number: UInt64)] = [:]

    /// - Parameter text: `domain-server-number`, with commas between them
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

    /// As one number: two servers with the same history have the same one only if they have the same data.
    package var sum: UInt64 { newest.reduce(0) { $1.key < Self.firstIdleDomain ? $0 &+ $1.value.number : $0 } }

    /// Whether the newest transaction of some domain is that server's.
    func ends(with server: Int) -> Bool { newest.values.contains { $0.server == server } }

    /// Past what is idle at a source, which would refuse to go on where it does not have that in its binlog any more.
    package func skippingIdle(of source: GTIDPosition) -> GTIDPosition {
        var position = self
        position.newest.merge(source.newest.filter { $0.key >= Self.firstIdleDomain }) {
            $0.number > $1.number ? $0 : $1
        }
        return position
    }
}
