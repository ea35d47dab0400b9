// SPDX-License-Identifier: Apache-2.0

package import Endpoints
internal import GRDB

/// An endpoint's metadata record. Its address is chosen once and never changes.
package struct EndpointRecord: Sendable, Equatable {
    package var id: String
    package var cluster: String
    package var kind: EndpointTopology.Kind
    package var host: String
    /// The member instances. Nil means all except `excluded`.
    package var members: [String]?
    package var excluded: [String] = []
}

extension EndpointRecord {
    /// The endpoints that every cluster has.
    static let standard: [EndpointTopology.Kind] = [.writer, .reader]

    static func id(_ kind: EndpointTopology.Kind, of cluster: String) -> String { "\(kind.rawValue):\(cluster)" }
    static func id(custom name: String) -> String { "custom:\(name)" }
    /// The id of a cluster's endpoint at a machine's address. Such endpoints have no record.
    static func id(machineOfZone zone: String, of cluster: String) -> String { "machine-\(zone):\(cluster)" }
    /// The id of an instance's own address, which has no record. The engine listens there, or the endpoint process
    /// while the cluster is paused.
    static func id(instance name: String) -> String { "instance:\(name)" }
}

extension MetadataStore {
    package func endpoints() throws -> [EndpointRecord] {
        try remembered(\.endpoints) { db in
            try Row.fetchAll(db, sql: "SELECT * FROM endpoint ORDER BY id").map { row in
                guard let kind = EndpointTopology.Kind(rawValue: row["kind"]) else {
                    throw Self.damaged("the endpoint \(row["id"] as String)")
                }
                return EndpointRecord(
                    id: row["id"], cluster: row["cluster"], kind: kind, host: row["host"],
                    members: try (row["members"] as String?).map(Self.document),
                    excluded: try Self.document(row["excluded"] as String))
            }
        }
    }

    package func save(_ endpoint: EndpointRecord) throws {
        try execute(
            """
            INSERT OR REPLACE INTO endpoint (id, cluster, kind, host, members, excluded) VALUES (?, ?, ?, ?, ?, ?)
            """,
            [
                endpoint.id, endpoint.cluster, endpoint.kind.rawValue, endpoint.host,
                try endpoint.members.map { try Self.text($0) }, try Self.text(endpoint.excluded),
            ])
    }

    package func removeEndpoint(_ id: String) throws {
        try write {
            try $0.execute(sql: "DELETE FROM endpoint WHERE id = ?", arguments: [id])
            try $0.execute(sql: "DELETE FROM networkAddress WHERE owner = ?", arguments: [id])
        }
    }
}
