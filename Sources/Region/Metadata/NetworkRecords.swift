// SPDX-License-Identifier: Apache-2.0

internal import GRDB

/// An address in the region's network and its owner: a cluster endpoint, a proxy endpoint or the AWS API.
package struct NetworkAddressRecord: Sendable, Equatable {
    /// An endpoint id, `api`, or a result of `owner(proxy:)`.
    package var owner: String
    /// Nil if no address was free.
    package var host: String?
    package var port: Int

    package init(owner: String, host: String?, port: Int) {
        self.owner = owner
        self.host = host
        self.port = port
    }
}

extension NetworkAddressRecord {
    static let api = "api"
    /// - Parameter id: the proxy's id for its default endpoint, or the id of an additional endpoint
    static func owner(proxy id: String) -> String { "proxy:\(id)" }
}

extension MetadataStore {
    package func networkAddresses() throws -> [NetworkAddressRecord] {
        try remembered(\.networkAddresses) { db in
            try Row.fetchAll(db, sql: "SELECT * FROM networkAddress ORDER BY owner").map { row in
                NetworkAddressRecord(owner: row["owner"], host: row["host"], port: row["port"])
            }
        }
    }

    /// The assigned addresses, by owner.
    func networkHosts() throws -> [String: String] {
        try networkAddresses().reduce(into: [:]) { hosts, address in hosts[address.owner] = address.host }
    }

    /// The oldest cluster of each port.
    func oldestClusters() throws -> [String] {
        try database.read { try String.fetchAll($0, sql: "SELECT id, min(rowid) FROM cluster GROUP BY port") }
    }

    package func save(_ address: NetworkAddressRecord) throws {
        try execute(
            "INSERT OR REPLACE INTO networkAddress (owner, host, port) VALUES (?, ?, ?)",
            [address.owner, address.host, address.port])
    }

    package func removeNetworkAddress(of owner: String) throws {
        try execute("DELETE FROM networkAddress WHERE owner = ?", [owner])
    }
}
