// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines
internal import Foundation

/// Backtrack rewinds a cluster in place to an earlier time. AWS offers it for Aurora MySQL.
extension RDSService {
    static let backtrackHandlers: [String: Handler] = [
        "BacktrackDBCluster": { try await $0.backtrackCluster($1) },
        "DescribeDBClusterBacktracks": { try $0.describeBacktracks($1) },
    ]

    private static let windowSeconds = 0...259_200

    func changeBacktrack(of cluster: inout ClusterRecord, _ input: Input) throws(AWSError) {
        guard let seconds = try input.integer("BacktrackWindow", in: Self.windowSeconds) else { return }
        guard seconds == 0 || cluster.engine == .mariadb else {
            throw .invalidCombination("Backtrack is not enabled for the \(cluster.engine.awsName) engine.")
        }
        cluster.backtrackWindow = seconds == 0 ? nil : seconds
    }

    private func backtrackCluster(_ input: Input) async throws -> AWSValue {
        let name = try input.required("DBClusterIdentifier")
        guard let wanted = input.timestamp("BacktrackTo") else { throw AWSError.missingParameter("BacktrackTo") }
        guard wanted <= .now else { throw AWSError.invalidValue("BacktrackTo \(wanted.iso8601) is in the future.") }
        // Without a usable key, the engine could not restart.
        try await checkKey(of: cluster(name, in: state))
        return try await update { state in
            var record = try cluster(name, in: state)
            func refuse(_ reason: String) -> AWSError {
                invalidCluster("The DB cluster \(record.id) cannot be backtracked: \(reason).")
            }
            guard record.backtrackWindow != nil else { throw refuse("backtrack is not enabled for it") }
            try checkAvailable(record)
            guard state.globalCluster(listing: record, in: account.region)?.members.count ?? 1 == 1 else {
                throw refuse("other regions share its global cluster")
            }
            // A snapshot or copy in progress would get the data from after the backtrack.
            guard !state.isInUse(record) else { throw refuse("a snapshot, clone or restore of it is in progress") }
            guard state.hasSettledMembers(record) else {
                throw refuse("it must have at least one DB instance, and all of them must be available")
            }
            let hasBinlog = state.members(of: record.id).contains {
                MariaConfiguration(overrides: InstanceSettings($0, record, state).wanted).hasBinlog
            }
            guard !hasBinlog || input.boolean("Force") == true else {
                throw refuse("binary logging is enabled, and binlog consumers would not be rewound; specify Force")
            }
            guard let earliest = record.earliestBacktrack() else { throw refuse("it has no backtrack history yet") }
            // Compare in milliseconds, so that clients can pass the earliest time exactly as it was reported.
            guard wanted >= Timestamp(earliest) || input.boolean("UseEarliestTimeOnPointInTimeUnavailable") == true
            else {
                throw AWSError.invalidValue(
                    "BacktrackTo \(wanted.iso8601) is before the earliest backtrack time, \(Timestamp(earliest).iso8601)."
                )
            }
            let backtrack = BacktrackRecord(
                id: UUID().uuidString.lowercased(), cluster: record.resourceID, moment: max(wanted.date, earliest),
                asked: .now)
            // Backtrack records are kept as long as events.
            let oldest = Timestamp.now.seconds - DesiredState.eventSeconds
            state.backtracks = state.backtracks.filter { $0.value.asked.seconds > oldest }
            state.backtracks[backtrack.id] = backtrack
            record.status = .backtracking
            state.clusters[record.id] = record
            return describe(backtrack, of: record)
        }
    }

    private func describeBacktracks(_ input: Input) throws -> AWSValue {
        let state = state
        let cluster = try cluster(input.required("DBClusterIdentifier"), in: state)
        var backtracks = state.backtracks.values.filter { $0.cluster == cluster.resourceID }
        if let id = input.nonEmpty("BacktrackIdentifier") {
            backtracks = backtracks.filter { $0.id == id.lowercased() }
            guard !backtracks.isEmpty else {
                throw fault("DBClusterBacktrackNotFoundFault", "Backtrack \(id.prefix(100)) not found.")
            }
        }
        let filters = try Filters<BacktrackRecord>(
            input, ["db-cluster-backtrack-id": { [$0.id] }, "db-cluster-backtrack-status": { [$0.status.rawValue] }])
        return try Page(input).answer(
            backtracks.filter(filters.admits), as: "DBClusterBacktracks", key: \.id
        ) { describe($0, of: cluster) }
    }

    private func describe(_ backtrack: BacktrackRecord, of cluster: ClusterRecord) -> AWSValue {
        var fields: [String: AWSValue] = [
            "DBClusterIdentifier": .string(cluster.id), "BacktrackIdentifier": .string(backtrack.id),
            "BacktrackTo": .timestamp(Timestamp(backtrack.moment)),
            "BacktrackRequestCreationTime": .timestamp(backtrack.asked), "Status": .string(backtrack.status.rawValue),
        ]
        if let from = backtrack.from { fields["BacktrackedFrom"] = .timestamp(from) }
        return .structure(fields)
    }
}
