// SPDX-License-Identifier: Apache-2.0

internal import Synchronization

/// Passing a recorded change on to all of a cluster's instances, and again if that fails.
extension Supervisor {
    /// Sends a cluster's current settings to its instances. If this fails, `retell` tries again.
    ///
    /// - Parameter changed: an instance that the caller handles. The others learn from this whether the cluster has
    ///   readers, and the minimum limits that readers need.
    func tellInstances(of cluster: String, except changed: String? = nil) throws {
        try retellingOnError(cluster) {
            for instance in try setup.metadata.instances(of: cluster) where instance.id != changed && instance.isRunning
            {
                try adopt(instance, keyKnown: true)
            }
        }
    }

    /// Like `tellInstances`, after saving the settings files. A repeated command may find nothing left to change in the
    /// metadata, so it is `retell` that makes up for a failure.
    func saveAndTellInstances(of cluster: String) throws {
        try retellingOnError(cluster) { try setup.saveRoles() }
        try tellInstances(of: cluster)
    }

    func retellingOnError(_ cluster: String, _ body: () throws -> Void) throws {
        do { try body() } catch {
            outdated.insert(cluster)
            throw error
        }
    }

    /// Brings the settings files and a cluster's processes up to date with the metadata. If this fails, `retell` tries
    /// again. The caller holds `commandLock`.
    func tellMembers(of cluster: String) throws {
        _ = outdated.remove(cluster)
        try retellingOnError(cluster) {
            try setup.saveRoles()
            let writer = try self.cluster(cluster).writer
            let members = try setup.metadata.instances(of: cluster).filter(\.isRunning)
            // The writer comes last: see `tellReaders`.
            for member in members.filter({ $0.id != writer }) + members.filter({ $0.id == writer }) {
                if try setup.mayRun(member) { try adopt(member) } else { try release(member.id) }
            }
        }
    }

    /// Passes on a recorded change that an error kept from a cluster's processes. That error was already reported.
    /// - Parameter retries: each attempt copies the metadata, and other work waits until those copies are complete
    func retell(_ cluster: ClusterRecord, _ retries: inout RetryPacer) {
        guard outdated.contains(cluster.id), !cluster.isPaused, (try? setup.writeRoles()) != nil,
            cluster.pendingFailover == nil, retries.takeTurn(cluster.id)
        else { return }
        try? exclusively {
            // Pauses and failovers tell the instances in their own order.
            let cluster = try self.cluster(cluster.id)
            if !cluster.isPaused, cluster.pendingFailover == nil { try tellMembers(of: cluster.id) }
        }
    }
}
