// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Foundation
import Testing

/// Backtracking of Aurora MySQL clusters.
@Suite struct BacktrackTests {
    let fixture: ServiceFixture
    let plane = ScriptedPlane()

    init() async throws { fixture = try await ServiceFixture() }

    private func perform(_ operation: String, _ changes: [String: AWSValue]) async throws -> AWSValue {
        try await fixture.perform(operation, .structure(["DBClusterIdentifier": "c"].merging(changes) { $1 }))
    }

    /// A cluster that is an hour old and has an instance.
    private func make(window: Int64 = 7200) async throws {
        _ = try await perform(
            "CreateDBCluster",
            [
                "Engine": "aurora-mysql", "MasterUsername": "app", "MasterUserPassword": "long-enough",
                "BacktrackWindow": .integer(window),
            ])
        _ = try await perform(
            "CreateDBInstance",
            ["DBInstanceIdentifier": "i", "Engine": "aurora-mysql", "DBInstanceClass": "db.r6g.large"])
        try await fixture.reconcile(plane) {
            $0.clusters["c"]?.status == .available && $0.instances["i"]?.status == .available
        }
        try await fixture.keeper.update { $0.clusters["c"]?.created = Self.timestamp(3600) }
    }

    private static func past(_ seconds: Double) -> Date { Date(timeIntervalSinceNow: -seconds) }

    private static func timestamp(_ seconds: Double) -> Timestamp {
        Timestamp(milliseconds: Int64(past(seconds).timeIntervalSince1970 * 1000))
    }

    private func goBack(_ seconds: Double, _ more: [String: AWSValue] = [:]) async throws -> AWSValue {
        let moment = AWSValue.timestamp(Self.timestamp(seconds))
        return try await perform("BacktrackDBCluster", more.merging(["BacktrackTo": moment]) { $1 })
    }

    private func refusal(_ body: () async throws -> AWSValue) async -> String? {
        await #expect(throws: AWSError.self) { _ = try await body() }?.code
    }

    @Test(.mustEnd) func `a cluster backtracks within its window and reports the status`() async throws {
        try await make()
        #expect(await refusal { try await goBack(60) } == "InvalidDBClusterStateFault")
        await plane.keepHistory(of: "c", from: Self.past(1800))
        try await fixture.reconcile(plane) { $0.clusters["c"]?.backtrackFrom != nil }
        #expect(await plane.backtrackWindows == ["c": 7200])
        #expect(await refusal { try await goBack(-3600) } == "InvalidParameterValue")
        #expect(await refusal { try await goBack(5400) } == "InvalidParameterValue")

        let asked = try await goBack(5400, ["UseEarliestTimeOnPointInTimeUnavailable": true])
        #expect(asked["Status"]?.string == "applying")
        #expect(fixture.keeper.state.clusters["c"]?.status.rawValue == "backtracking")
        #expect(await refusal { try await goBack(60) } == "InvalidDBClusterStateFault")
        #expect(
            await refusal { try await fixture.perform("DeleteDBInstance", ["DBInstanceIdentifier": "i"]) }
                == "InvalidDBClusterStateFault")
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .available }
        let moments = await plane.backtracks.values
        #expect(moments.count == 1 && abs((moments.first ?? .now).timeIntervalSince(Self.past(1800))) < 300)
        let found = try await perform("DescribeDBClusterBacktracks", [:])["DBClusterBacktracks"]?.list
        #expect(found?.map { $0["Status"]?.string } == ["completed"])
        #expect(found?.first?["BacktrackIdentifier"] == asked["BacktrackIdentifier"])
        #expect(found?.first?["BacktrackedFrom"] != nil)
    }

    /// The data plane starts over on another volume if it is interrupted while it restores from the backups.
    @Test(.mustEnd) func `a backtrack ends even if its new volume is replaced`() async throws {
        try await make()
        await plane.keepHistory(of: "c", from: Self.past(3500))
        try await fixture.reconcile(plane) { $0.clusters["c"]?.backtrackFrom != nil }
        await plane.obstruct("restoring")
        _ = try await goBack(60)
        try await fixture.reconcile(plane) { $0.backtracks.values.first?.from != nil }
        await plane.replaceVolume(of: "c")
        await plane.obstruct(nil)
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .available }
        #expect(fixture.keeper.state.backtracks.values.map(\.status) == [.completed])
    }

    @Test(.mustEnd) func `a backtrack that the data plane refuses fails, and the cluster recovers`() async throws {
        try await make()
        await plane.keepHistory(of: "c", from: Self.past(3500))
        try await fixture.reconcile(plane) { $0.clusters["c"]?.backtrackFrom != nil }
        await plane.refuseBacktracks()
        _ = try await goBack(60)
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .available }
        #expect(fixture.keeper.state.backtracks.values.map(\.status) == [.failed])
        #expect(fixture.keeper.state.events.values.contains { $0.message.hasSuffix("not backtracked: it is not kept") })
        // A pending snapshot must capture the state before the backtrack.
        _ = try await perform("CreateDBClusterSnapshot", ["DBClusterSnapshotIdentifier": "before"])
        #expect(await refusal { try await goBack(60) } == "InvalidDBClusterStateFault")
    }

    @Test(.mustEnd) func `events report when the backtrack window falls short and when it recovers`()
        async throws
    {
        func events(_ number: String) -> Int {
            fixture.keeper.state.events.values.count { $0.event == "RDS-EVENT-\(number)" }
        }
        try await make()
        await plane.keepHistory(of: "c", from: Self.past(600))
        try await fixture.reconcile(plane) { _ in events("0131") == 1 }
        _ = try await perform("ModifyDBCluster", ["BacktrackWindow": 300])
        try await fixture.reconcile(plane) { _ in events("0132") == 1 }
        #expect(events("0131") == 1)
    }

    @Test func `backtrack is refused unless enabled, and cannot be enabled for PostgreSQL`() async throws {
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        #expect(await refusal { try await goBack(1) } == "InvalidDBClusterStateFault")
        for (window, code) in [(3600, "InvalidParameterCombination"), (259_201, "InvalidParameterValue")] {
            let change = ["BacktrackWindow": AWSValue.integer(Int64(window))]
            #expect(await refusal { try await perform("ModifyDBCluster", change) } != nil)
            let other = change.merging([
                "DBClusterIdentifier": "d", "Engine": "aurora-postgresql", "MasterUsername": "app",
                "MasterUserPassword": "long-enough",
            ]) { $1 }
            #expect(await refusal { try await fixture.perform("CreateDBCluster", .structure(other)) } == code)
        }
        let unknown = ["BacktrackIdentifier": AWSValue.string(UUID().uuidString)]
        #expect(
            await refusal { try await perform("DescribeDBClusterBacktracks", unknown) }
                == "DBClusterBacktrackNotFoundFault")
    }
}
