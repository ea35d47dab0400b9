// SPDX-License-Identifier: Apache-2.0

/// A row of SHOW ALL SLAVES STATUS: mariadb.com/kb/en/show-replica-status.
package struct MariaProgress {
    private let row: [String: String]

    package init(_ row: [String: String]) { self.row = row }

    package func isAt(_ source: ReplicationSource) -> Bool {
        row["Master_Host"] == source.host && row["Master_Port"] == "\(source.port)"
    }

    package var isReceiving: Bool { row["Slave_IO_Running"] == "Yes" }
    /// Whether the I/O thread is connecting. It retries automatically.
    package var isTrying: Bool { ["Connecting", "Preparing"].contains(row["Slave_IO_Running"]) }
    /// Whether the source has no connection to spare (ER_CON_COUNT_ERROR).
    var isSourceFull: Bool { isTrying && row["Last_IO_Errno"] == "1040" }
    package var isApplying: Bool { row["Slave_SQL_Running"] == "Yes" }
    /// The newest transactions that have been fully received.
    var received: GTIDPosition { GTIDPosition(row["Gtid_IO_Pos"] ?? "") }
    var backlogBytes: UInt64 { UInt64(row["Relay_Log_Space"] ?? "") ?? 0 }

    /// A failure although the source responds: its events cannot be applied, or it lacks the next ones
    /// (ER_MASTER_FATAL_ERROR_READING_BINLOG). ER_LOCK_WAIT_TIMEOUT is none: replay can simply be started again.
    package var divergence: String? {
        (isReceiving && row["Last_SQL_Errno"] != "1205") || row["Last_IO_Errno"] == "1236" ? failure : nil
    }

    /// The error that stopped replication. Both threads retry transient errors, so a stopped one will not resume by
    /// itself.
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
    /// The server's replication status; nil until a source is configured.
    func progress() throws -> MariaProgress? { try run("SHOW ALL SLAVES STATUS").first.map(MariaProgress.init) }

    func variable(_ name: String) throws -> String { try run("SELECT @@GLOBAL.\(name) AS value").first?["value"] ?? "" }

    func position(_ variable: String) throws -> GTIDPosition { GTIDPosition(try self.variable(variable)) }

    /// The names of its prepared XA transactions.
    func prepared() throws -> Set<String> { Set(try run("XA RECOVER FORMAT = 'SQL'").compactMap { $0["data"] }) }
}
