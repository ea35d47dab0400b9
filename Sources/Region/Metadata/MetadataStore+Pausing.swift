// SPDX-License-Identifier: Apache-2.0

internal import GRDB

extension MetadataStore {
    /// - Parameter seconds: the idle time after which the cluster pauses; 0 means never
    package func setPause(after seconds: Int, cluster: String) throws {
        try execute("UPDATE cluster SET pauseSeconds = ? WHERE id = ?", [seconds, cluster])
    }

    /// - Returns: false if the cluster was already in that state
    package func setPaused(_ isPaused: Bool, cluster: String) throws -> Bool {
        try execute("UPDATE cluster SET isPaused = ? WHERE id = ? AND isPaused <> ?", [isPaused, cluster, isPaused])
    }
}
