// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Changing a cluster's master password, on request or on schedule.
extension Reconciler {
    func resetPassword(
        of cluster: ClusterRecord, _ members: [InstanceRecord], _ found: ObservedCluster?
    ) async throws {
        // If no instance can come up, there is no engine to set the password in. The volume may be filled with the old
        // password, so the new one stays in the record until there is a writer.
        guard cluster.password != nil, members.contains(where: { $0.status != .incompatibleParameters }) else {
            try await keeper.update { $0.publishPassword(of: cluster) }
            return try await settle(cluster, .available, .credentialsReset) { $0.passwordAsked = nil }
        }
        try await changePassword(of: cluster, members, found)
    }

    /// Gives up a change of password that cannot succeed, as on a cluster that has become a secondary.
    func dropPassword(of cluster: ClusterRecord, _ event: EventKind? = nil) async throws {
        try await keeper.update { state in
            guard let secret = cluster.masterSecret else { return }
            state.secrets[secret]?.pending = nil
            // A secret that was created for this change has no password to offer.
            guard state.secrets[secret]?.current == nil, var record = state.clusters[cluster.id] else { return }
            state.removeSecret(of: &record)
            state.clusters[cluster.id] = record
        }
        try await settle(cluster, .available, event) { $0.password = nil }
    }

    /// Starts a scheduled master password rotation. No request caused it, so the cluster stays available.
    func rotatePassword(of cluster: ClusterRecord) async throws {
        try await keeper.update { state in
            // A concurrent API request takes precedence.
            guard var record = state.clusters[cluster.id], state.isRotationDue(of: record) else { return }
            try state.renewPassword(of: &record, secrets, account)
            state.clusters[cluster.id] = record
        }
    }

    /// Changes the password on a running writer. `bringUp` handles a writer that is still starting.
    func changePassword(
        of cluster: ClusterRecord, _ members: [InstanceRecord], _ found: ObservedCluster?
    ) async throws {
        guard let writer = members.first(where: { isWriter($0, cluster) }), !writer.status.isComingUp else { return }
        guard let session = found?.writer.flatMap({ session(cluster, $0) }) else {
            guard found?.writer?.isPaused == true else { return }
            return try await plane.ensureInstance(spec(writer, cluster, isRunning: true))
        }
        do { try await givePassword(of: cluster, to: writer, session) } catch {
            if EngineSession.isReuse(error) { return try await dropPassword(of: cluster, .passwordReused) }
            if EngineSession.isRefusal(error) { try await noteTrouble(.passwordChangeWaits, of: cluster) }
            throw error
        }
        try await settle(cluster, .available, cluster.isPasswordAsked ? .credentialsReset : nil) { $0.password = nil }
    }

    /// Sets the pending master password on a running writer, then records it in the data plane.
    func givePassword(of cluster: ClusterRecord, to writer: InstanceRecord, _ session: EngineSession) async throws {
        guard let sealed = cluster.password else { return }
        let password = try secrets.open(sealed, context: cluster.resourceID)
        do {
            try await session.setPassword(password, of: cluster.masterUsername)
        } catch let refusal where EngineSession.isRefusal(refusal) {
            // The password was changed in SQL, or a promoted secondary never replayed the last change.
            do { try await plane.resetPassword(password, ofInstance: writer.planeID) } catch { throw refusal }
        }
        crash.pass("password-set")
        try await plane.setPassword(password, of: cluster.planeID)
        crash.pass("password-noted")
    }
}
