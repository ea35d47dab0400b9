// SPDX-License-Identifier: Apache-2.0

internal import GRDB

/// The clusters' instances.
extension MetadataStore {
    func instance(_ id: String?) throws -> InstanceRecord? { try instances().first { $0.id == id } }

    func instances(of cluster: String) throws -> [InstanceRecord] { try instances().filter { $0.cluster == cluster } }

    package func instances() throws -> [InstanceRecord] {
        try remembered(\.instances) { db in
            try Row.fetchAll(db, sql: "SELECT * FROM instance ORDER BY id").map { row in
                InstanceRecord(
                    id: row["id"], cluster: row["cluster"], isRunning: row["isRunning"], generation: row["generation"],
                    settings: try Self.document(row["settings"] as String), host: row["host"], port: row["port"],
                    zone: row["zone"],
                    tier: row["tier"], memoryBytes: row["memoryBytes"], instanceClass: row["class"],
                    number: row["number"], isLeaving: row["isLeaving"], apiName: row["apiName"] as String?,
                    incarnation: row["incarnation"] as String?)
            }
        }
    }

    func setAPIName(_ name: String?, instance: String) throws {
        try execute("UPDATE instance SET apiName = ? WHERE id = ?", [name, instance])
    }

    package func save(_ instance: InstanceRecord) throws {
        try write { try Self.save(instance, $0) }
    }

    static func save(_ instance: InstanceRecord, _ db: Database) throws {
        let settings = try Self.text(instance.settings)
        try db.execute(
            sql: """
                INSERT INTO instance (
                    id, cluster, isRunning, generation, settings, host, port, zone, tier, memoryBytes, class, number,
                    isLeaving, incarnation)
                VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, hex(randomblob(8)))
                ON CONFLICT (id) DO UPDATE SET isRunning = excluded.isRunning, generation = excluded.generation,
                    settings = excluded.settings, host = excluded.host, port = excluded.port, zone = excluded.zone,
                    tier = excluded.tier, memoryBytes = excluded.memoryBytes, class = excluded.class,
                    isLeaving = excluded.isLeaving
                """,
            arguments: [
                instance.id, instance.cluster, instance.isRunning, instance.generation, settings, instance.host,
                instance.port, instance.zone, instance.tier, instance.memoryBytes, instance.instanceClass,
                instance.number, instance.isLeaving,
            ])
        if instance.generation > 0 {
            try db.execute(sql: "UPDATE cluster SET hasAPISettings = 1 WHERE id = ?", arguments: [instance.cluster])
        }
        // If the cluster has no writer yet, this instance becomes the writer.
        try db.execute(
            sql: "UPDATE cluster SET writer = ? WHERE id = ? AND writer IS NULL",
            arguments: [instance.id, instance.cluster])
    }

    /// Deletes an instance. If it is still the writer, a running instance succeeds it, or the cluster has no writer.
    package func removeInstance(_ id: String) throws {
        try write {
            try $0.execute(sql: "DELETE FROM instance WHERE id = ?", arguments: [id])
            try $0.execute(
                sql: """
                    UPDATE cluster SET writer = (
                        SELECT id FROM instance WHERE instance.cluster = cluster.id AND isRunning ORDER BY tier, id)
                    WHERE writer = ?
                    """,
                arguments: [id])
            // A failover to this instance could never complete, and would block all requested ones.
            try $0.execute(
                sql: """
                    UPDATE cluster SET failover = json_set(failover, '$.isComplete', json('true'))
                    WHERE json_extract(failover, '$.to') = ?
                    """,
                arguments: [id])
        }
    }
}
