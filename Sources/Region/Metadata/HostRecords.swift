// SPDX-License-Identifier: Apache-2.0

internal import GRDB

/// A zone that is not on the supervisor's machine.
package struct HostRecord: Sendable, Equatable, CustomStringConvertible {
    /// The zone's letter.
    package var zone: String
    /// Nil if the zone's machine is lost and has not been replaced.
    package var address: MachineAddress?

    package init(zone: String, address: MachineAddress?) {
        self.zone = zone
        self.address = address
    }

    /// Reads `b=10.0.2.10` or `b=10.0.2.10:14500`.
    package init?(argument text: String) {
        let parts = text.split(separator: "=", maxSplits: 1).map(String.init)
        guard parts.count == 2, RegionDefaults.zones.contains(parts[0]),
            let address = MachineAddress(argument: parts[1])
        else {
            return nil
        }
        self.init(zone: parts[0], address: address)
    }

    package var description: String { "\(zone)=\(address?.description ?? "")" }
}

extension MetadataStore {
    package func hosts() throws -> [HostRecord] {
        try database.read { db in
            try Row.fetchAll(db, sql: "SELECT zone, address FROM host ORDER BY zone").map { row in
                HostRecord(
                    zone: row["zone"], address: (row["address"] as String?).flatMap { MachineAddress(argument: $0) })
            }
        }
    }

    /// Atomically replaces all host records.
    package func replace(hosts: [HostRecord]) throws {
        try write { db in
            try db.execute(sql: "DELETE FROM host")
            for host in hosts {
                try db.execute(
                    sql: "INSERT INTO host (zone, address) VALUES (?, ?)",
                    arguments: [host.zone, host.address.map { "\($0)" }])
            }
        }
    }
}
