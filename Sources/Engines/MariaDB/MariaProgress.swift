// SPDX-License-Identifier: Apache-2.0

/// A row of SHOW ALL SLAVES STATUS: mariadb.com/kb/en/show-replica-status.
package struct MariaProgress {
    private let row: [String: String]

    package init(_ row: [String: String]) { self.row = row }

    package func isAt(_ source: ReplicationSource) -> Bool {
        row["Master_Host"] == source.host && row["Master_Port"] == "\(source.port)"
    }

    package var isReceiving: Bool { row["Slave_IO_Running"] == "Yes" }
    /// Connects, and will try again by itself.
    package var isTrying: Bool { ["Connecting", "Preparing"].contains(row["Slave_IO_Running"]) }
    package var isApplying: Bool { row["Slave_SQL_Running"] == "Yes" }
    /// The newest transactions that have arrived as a whole.
    var received: GTIDPosition { GTIDPosition(row["Gtid_IO_Pos"] ?? "") }

    /// A failure at a source that answers: what it sends cannot be applied, or it has not got what comes next
    /// (ER_MASTER_FATAL_ERROR_READING_BINLOG).
    package var divergence: String? { isReceiving || row["Last_IO_Errno"] == "1236" ? failure : nil }

    /// Why it will not go on by itself. Both threads try again after what may pass, so one that has stopped has a reason.
    package var failure: String? {
        for (running, number, text) in [
            ("Slave_SQL_Running", "Last_SQL_Errno", "Last_SQL_Error"),
            ("Slave_IO_Running", "Last_IO_Errno", "Last_IO_Error"),
        ] where row[running] == "No" && row[number] ?? "0" != "0" {
            return "replication stopped: \(row[text] ?? "") [\(row[number] ?? "")]"
        }
        return nil
    }
}

extension MariaSession {
    /// What the server says of its replication; nil before it was told of a source.
    func progress() throws -> MariaProgress? { try run("SHOW ALL SLAVES STATUS").first.map(MariaProgress.init) }

    func variable(_ name: String) throws -> String { try run("SELECT @@GLOBAL.\(name) AS value").first?["value"] ?? "" }

    func position(_ variable: String) throws -> GTIDPosition { GTIDPosition(try self.variable(variable)) }

    /// The names of its prepared XA transactions.
    func prepared() throws -> Set<String> { Set(try run("XA RECOVER FORMAT = 'SQL'").compactMap { $0["data"] }) }
}
