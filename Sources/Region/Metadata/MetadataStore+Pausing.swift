// SPDX-License-Identifier: Apache-2.0

internal import GRDB

extension MetadataStore {
    static let pausingSchema = """
        ALTER TABLE cluster ADD COLUMN pauseSeconds INTEGER NOT NULL DEFAULT 0;
        ALTER TABLE cluster ADD COLUMN isPaused INTEGER NOT NULL DEFAULT 0;
        """

    /// - Parameter seconds: the idle time after which the cluster pauses; 0 means never
    package func setPause(after seconds: Int, cluster: String) throws {
        try database.write {
            try $0.execute(sql: "UPDATE cluster SET pauseSeconds = ? WHERE id = ?", arguments: [seconds, cluster])
        }
    }

    /// - Returns: false if the cluster was already in that state
    package func setPaused(_ isPaused: Bool, cluster: String) throws -> Bool {
        try database.write {
            try $0.execute(
                sql: "UPDATE cluster SET isPaused = ? WHERE id = ? AND isPaused <> ?",
                arguments: [isPaused, cluster, isPaused])
            return $0.changesCount > 0
        }
    }
}
