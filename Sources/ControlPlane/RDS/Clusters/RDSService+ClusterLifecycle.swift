// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Deleting, stopping, starting and failing over a cluster.
extension RDSService {
    static let clusterLifecycleHandlers: [String: Handler] = [
        "DeleteDBCluster": { try await $0.deleteCluster($1) },
        "StartDBCluster": { try await $0.startCluster($1) },
        "StopDBCluster": { try await $0.stopCluster($1) },
        "FailoverDBCluster": { try await $0.failoverCluster($1) },
    ]

    private func deleteCluster(_ input: Input) async throws -> AWSValue {
        let name = try input.required("DBClusterIdentifier")
        return try await update { state in
            var record = try cluster(name, in: state)
            guard record.status != .deleting else {
                throw invalidCluster("Cluster \(record.id) is already being deleted.")
            }
            try checkAlone(record, in: state)
            guard !record.isDeletionProtected else {
                throw AWSError.invalidCombination(
                    "Cannot delete protected Cluster, please disable deletion protection and try again.")
            }
            let snapshot = try Self.finalSnapshot(input)
            let members = state.members(of: record.id)
            guard members.allSatisfy({ $0.status == .deleting || $0.isAutoScaled }) else {
                throw invalidCluster("Cluster cannot be deleted, it still contains DB instances in non-deleting state.")
            }
            if let snapshot {
                // An unfilled cluster with no origin or backups has no data to lose. One whose backtrack is unfinished
                // has the data from before that.
                if record.origin != nil || record.restorable != nil, record.hasFormerData != true {
                    try checkFilled(record)
                }
                try makeSnapshot(snapshot, of: record, tags: [], in: &state)
            }
            // Delete the auto-scaled instances, which the cluster's creator does not know about.
            for member in members where member.status != .deleting {
                state.instances[member.id]?.status = .deleting
                state.instances[member.id]?.deleted = .now
            }
            record.keepsBackups = input.boolean("DeleteAutomatedBackups").map { !$0 }
            record.status = .deleting
            state.removeSecret(of: &record)
            for endpoint in state.endpoints.values where endpoint.cluster == record.id {
                state.endpoints[endpoint.id]?.status = .deleting
            }
            state.clusters[record.id] = record
            return ["DBCluster": describe(record, state)]
        }
    }

    /// The name of the final snapshot, or nil if it is skipped.
    private static func finalSnapshot(_ input: Input) throws(AWSError) -> String? {
        let isSkipped = input.boolean("SkipFinalSnapshot") == true
        guard input.has("FinalDBSnapshotIdentifier") else {
            guard isSkipped else {
                throw .invalidCombination(
                    "FinalDBSnapshotIdentifier is required unless SkipFinalSnapshot is specified.")
            }
            return nil
        }
        guard !isSkipped else {
            throw .invalidCombination(
                "FinalDBSnapshotIdentifier cannot be specified when skipping final snapshot creation.")
        }
        return try input.identifier("FinalDBSnapshotIdentifier")
    }

    private func stopCluster(_ input: Input) async throws -> AWSValue {
        try await turn(input, from: .available, to: .stopping) { state, id in
            let record = try cluster(id, in: state)
            try checkAlone(record, in: state)
            guard state.hasSettledMembers(record) else {
                throw invalidInstance(
                    "DbCluster \(id) must have at least one instance, and all of them must be available.")
            }
            for member in state.members(of: id) {
                state.instances[member.id]?.status = .stopping
                state.instances[member.id]?.generation += 1
            }
        }
    }

    /// An engine needs its programs to start and, as at AWS, its key.
    func checkCanStart(_ cluster: ClusterRecord) async throws {
        guard offers.offer(for: cluster) != nil else {
            throw invalidCluster("The engine of DB cluster \(cluster.id), \(cluster.family), is not installed.")
        }
        try await checkKey(of: cluster)
    }

    private func startCluster(_ input: Input) async throws -> AWSValue {
        let record = try cluster(input.required("DBClusterIdentifier"), in: state)
        try await checkCanStart(record)
        // AWS requires this call once the key is usable again. Here the cluster recovers on its own.
        if record.isLocked == true { return ["DBCluster": describe(record, state)] }
        return try await turn(input, from: .stopped, to: .starting) { state, id in state.start(membersOf: id) }
    }

    private func failoverCluster(_ input: Input) async throws -> AWSValue {
        let name = try input.required("DBClusterIdentifier")
        let wanted = input.string("TargetDBInstanceIdentifier")
        // Without a usable key, the old writer could not restart as a reader.
        try await checkKey(of: cluster(name, in: state))
        if let obstacle = await plane.quorumObstacle() {
            throw invalidCluster("Cluster \(name) cannot be failed over, \(obstacle).")
        }
        return try await update { state in
            var record = try cluster(name, in: state)
            try checkAvailable(record)
            guard record.isUnfilled != true else {
                throw invalidCluster("Cluster \(record.id) cannot be failed over, its data is still being copied.")
            }
            let target = try wanted.map { try failoverTarget($0, of: record, in: state) }
            let readers = state.members(of: record.id).filter { !state.isWriter($0, of: record) }
            guard readers.contains(where: \.isUsable) else {
                throw invalidCluster("Cluster \(record.id) cannot be failed over, it has no available Aurora Replica.")
            }
            record.status = .failingOver
            record.failoverWish = ClusterRecord.FailoverRequest(
                target: target?.planeID, after: record.failover?.number ?? 0, asked: .now)
            state.clusters[record.id] = record
            return ["DBCluster": describe(record, state)]
        }
    }

    private func failoverTarget(
        _ name: String, of cluster: ClusterRecord, in state: DesiredState
    ) throws -> InstanceRecord {
        let target = try instance(name, in: state)
        guard target.cluster == cluster.id, !state.isWriter(target, of: cluster) else {
            throw invalidInstance("The instance \(target.id) is not an Aurora Replica of the cluster \(cluster.id).")
        }
        guard target.isUsable else {
            throw invalidInstance("The instance \(target.id) is not in available state: it is \(target.condition).")
        }
        return target
    }

    private func turn(
        _ input: Input, from old: ResourceStatus, to new: ResourceStatus,
        _ members: @Sendable (inout DesiredState, String) throws -> Void
    ) async throws -> AWSValue {
        let name = try input.required("DBClusterIdentifier")
        return try await update { state in
            var record = try cluster(name, in: state)
            guard record.status == old else {
                throw invalidCluster("DbCluster \(record.id) is not in \(old.rawValue) state.")
            }
            try members(&state, record.id)
            record.status = new
            state.clusters[record.id] = record
            return ["DBCluster": describe(record, state)]
        }
    }
}
