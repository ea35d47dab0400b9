// SPDX-License-Identifier: Apache-2.0

internal import GRDB
package import VolumeModel

/// Storage nodes and protection groups.
extension MetadataStore {
    /// The nodes that are not retired.
    package func nodes() throws -> [NodeRecord] { try allNodes().filter { $0.state != .retired } }

    /// All nodes, including retired ones.
    package func allNodes() throws -> [NodeRecord] {
        try remembered(\.nodes) { db in
            try Row.fetchAll(db, sql: "SELECT * FROM node ORDER BY id").map { row in
                guard let id = NodeID(row["id"] as String), let state = NodeRecord.State(rawValue: row["state"]) else {
                    throw Self.damaged("the node \(row["id"] as String)")
                }
                return NodeRecord(
                    id: id, role: row["role"], host: row["host"], port: row["port"], state: state,
                    replaces: (row["replaces"] as String?).flatMap { NodeID($0) }, directory: row["directory"])
            }
        }
    }

    package func save(_ nodes: [NodeRecord]) throws {
        try write { db in
            for node in nodes {
                try db.execute(
                    sql: """
                        INSERT OR REPLACE INTO node (id, role, host, port, state, replaces, directory)
                        VALUES (?, ?, ?, ?, ?, ?, ?)
                        """,
                    arguments: [
                        "\(node.id)", node.role, node.host, node.port, node.state.rawValue,
                        node.replaces.map { "\($0)" }, node.directory,
                    ])
            }
        }
    }

    /// Ends the current replacement. The new node becomes a member and the nodes that it replaces leave. If the
    /// replacement was cancelled, the old node instead rejoins to replace the new one.
    /// - Returns: false if the replacement had already ended
    package func endReplacement(of old: NodeID, by new: NodeID, isCalledOff: Bool) throws -> Bool {
        try write { db in
            let names: StatementArguments = ["old": "\(old)", "new": "\(new)"]
            try db.execute(
                sql: "UPDATE node SET state = 'member' WHERE id = :new AND replaces = :old AND state = 'joining'",
                arguments: names)
            guard db.changesCount > 0 else { return false }
            if isCalledOff {
                try db.execute(
                    sql: """
                        UPDATE node SET replaces = (SELECT replaces FROM node WHERE id = :old) WHERE id = :new;
                        UPDATE node SET state = 'joining', replaces = :new WHERE id = :old
                        """, arguments: names)
            } else {
                try db.execute(
                    sql: """
                        UPDATE node SET state = 'leaving' WHERE id IN (SELECT replaces FROM node);
                        UPDATE node SET replaces = NULL
                        """)
            }
            return true
        }
    }

    package func groups(of volume: VolumeID) throws -> [GroupRecord] {
        try database.read { db in
            let rows = try Row.fetchAll(
                db, sql: "SELECT * FROM protectionGroup WHERE volume = ? ORDER BY number", arguments: ["\(volume)"])
            return try rows.map { row in
                let names: [[String]] = try Self.document(row["sets"] as String)
                let membership = Membership(
                    epoch: MembershipEpoch(row["membershipEpoch"]), sets: names.map { $0.compactMap { NodeID($0) } })
                return GroupRecord(volume: volume, group: GroupID(row["number"]), membership: membership)
            }
        }
    }

    /// Records a group, unless the stored membership is at least as new.
    /// - Returns: whether the record changed
    @discardableResult
    package func save(_ group: GroupRecord) throws -> Bool {
        let names = group.membership.sets.map { $0.map { "\($0)" } }
        let sets = try Self.text(names)
        return try execute(
            """
            INSERT INTO protectionGroup (volume, number, membershipEpoch, sets) VALUES (?, ?, ?, ?)
            ON CONFLICT (volume, number) DO UPDATE SET membershipEpoch = excluded.membershipEpoch, sets = excluded.sets
            WHERE excluded.membershipEpoch > membershipEpoch
            """, ["\(group.volume)", group.group.value, group.membership.epoch.value, sets])
    }
}
