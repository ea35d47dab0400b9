// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Testing

@Suite struct ServerlessTests {
    private static let member = "ServerlessV2ScalingConfiguration"

    private let fixture: ServiceFixture
    private let plane = ScriptedPlane()

    init() async throws { fixture = try await ServiceFixture() }

    /// A scaling configuration as an input member.
    private static func scaling(_ minimum: Double?, _ maximum: Double?, pause: Int64? = nil) -> [String: AWSValue] {
        var fields: [String: AWSValue] = [:]
        fields["MinCapacity"] = minimum.map(AWSValue.double)
        fields["MaxCapacity"] = maximum.map(AWSValue.double)
        fields["SecondsUntilAutoPause"] = pause.map(AWSValue.integer)
        return [member: .structure(fields)]
    }

    /// A cluster that is paused after 300 seconds, with serverless instances.
    private func make(_ instances: String...) async throws {
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c").with(Self.scaling(0, 4)))
        for id in instances {
            _ = try await fixture.perform(
                "CreateDBInstance", ServiceFixture.instance(id, "c").with(["DBInstanceClass": "db.serverless"]))
        }
    }

    private func modify(_ members: [String: AWSValue]) async throws -> AWSValue? {
        try await fixture.keeper.update { $0.clusters["c"]?.status = .available }
        let input = AWSValue.structure(["DBClusterIdentifier": "c"]).with(members)
        let answer = try await fixture.perform("ModifyDBCluster", input)
        return answer["DBCluster"]?[Self.member]
    }

    private func settle() async throws {
        try await fixture.reconcile(plane) { state in
            state.clusters["c"]?.status == .available && state.instances.values.allSatisfy { $0.status == .available }
        }
    }

    private func messages() -> [String] {
        fixture.keeper.state.events.values.filter { $0.source == "i" }.sorted { $0.id < $1.id }.map(\.message)
    }

    // MARK: - Requests

    @Test func `the auto-pause delay applies only with a minimum capacity of 0`() async throws {
        try await make()
        let found = try await fixture.perform("DescribeDBClusters", [:])["DBClusters"]?.list?.first
        #expect(found?[Self.member] == Self.scaling(0, 4, pause: 300)[Self.member])
        #expect(try await modify(Self.scaling(nil, nil, pause: 600)) == Self.scaling(0, 4, pause: 600)[Self.member])
        #expect(try await modify(Self.scaling(nil, 8)) == Self.scaling(0, 8, pause: 600)[Self.member])
        #expect(try await modify(Self.scaling(0.5, nil)) == Self.scaling(0.5, 8)[Self.member])
        #expect(try await modify(Self.scaling(0, nil)) == Self.scaling(0, 8, pause: 300)[Self.member])
    }

    private static let refused: [(minimum: Double?, maximum: Double?, pause: Int64?, message: String)] = [
        (0, 0.5, nil, "Serverless v2 maximum capacity 0.5 isn't valid. The maximum capacity must be at least 1.0."),
        (0.5, 4, 300, "SecondsUntilAutoPause can only be specified when minimum capacity is 0."),
        (-1, 4, nil, "at least 0.0"), (8, 4, nil, "must not exceed the maximum"), (0, 257, nil, "at most 256.0"),
        (0.3, 4, nil, "steps of 0.5"), (0, 4, 299, "between 300 and 86400"), (0, 4, 86_401, "between 300 and 86400"),
        (0, nil, nil, "both MinCapacity and MaxCapacity"),
    ]

    @Test(arguments: refused.indices) func `invalid scaling settings are refused`(index: Int) async throws {
        let (minimum, maximum, pause, message) = Self.refused[index]
        let scaling = Self.scaling(minimum, maximum, pause: pause)
        let error = await #expect(throws: AWSError.self) {
            try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c").with(scaling))
        }
        #expect(error?.message.contains(message) == true)
        #expect(error?.code == (maximum == nil ? "InvalidParameterCombination" : "InvalidParameterValue"))
    }

    @Test func `a serverless instance requires a scaling configuration on its cluster`() async throws {
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        let input = ServiceFixture.instance("i", "c").with(["DBInstanceClass": "db.serverless"])
        let error = await #expect(throws: AWSError.self) { try await fixture.perform("CreateDBInstance", input) }
        #expect(error?.code == "InvalidDBClusterStateFault")
        _ = try await modify(Self.scaling(0.5, 1))
        let made = try await fixture.perform("CreateDBInstance", input)
        #expect(made["DBInstance"]?["DBInstanceClass"] == "db.serverless")
    }

    // MARK: - Effects

    @Test(.mustEnd) func `a provisioned instance prevents its cluster from pausing`() async throws {
        try await make("i")
        try await settle()
        try await fixture.reconcile(plane) { $0.clusters["c"]?.appliedPauseSeconds == 300 }
        #expect(await plane.pauseSeconds == ["c": 300])
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("j", "c"))
        try await fixture.reconcile(plane) { $0.clusters["c"]?.appliedPauseSeconds == 0 }
        #expect(await plane.pauseSeconds == ["c": 0])
    }

    @Test(.mustEnd) func `a cluster that is renamed during a pass still pauses`() async throws {
        try await make("i")
        try await settle()
        try await fixture.reconcile(plane) { $0.clusters["c"]?.appliedPauseSeconds == 300 }
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("a"))
        await plane.during(.ensureCluster) { [fixture] in
            _ = try await fixture.perform(
                "ModifyDBCluster",
                ["DBClusterIdentifier": "c", "NewDBClusterIdentifier": "d", "ApplyImmediately": true])
        }
        try await fixture.reconcile(plane) { $0.clusters["d"]?.status == .available }
        #expect(await plane.pauseSeconds == ["c": 300])
    }

    @Test(.mustEnd) func `an instance that is paused is available, and has no capacity`() async throws {
        try await make("i")
        try await settle()
        func capacities() async throws -> [String: Double] {
            let observed = try await plane.observe().clusters
            let readings = fixture.keeper.state.capacities(of: observed)
            return Dictionary(readings.map { ($0.name, $0.value) }) { $1 }
        }
        #expect(try await capacities() == ["ServerlessDatabaseCapacity": 4, "ACUUtilization": 100])
        await plane.pause()
        try await fixture.reconcile(plane) { $0.instances["i"]?.isPaused == true }
        #expect(
            try await capacities() == ["ServerlessDatabaseCapacity": 0, "ACUUtilization": 0, "CPUUtilization": 0])
        #expect(fixture.keeper.state.instances["i"]?.status == .available)
        #expect(
            messages().suffix(2) == ["Initiated pause for the DB instance.", "Successfully paused the DB instance."])
    }

    @Test(.mustEnd) func `a paused cluster resumes for a change that needs an engine`() async throws {
        try await make("i")
        try await settle()
        await plane.pause()
        try await fixture.reconcile(plane) { $0.instances["i"]?.isPaused == true }
        _ = try await modify(["MasterUserPassword": "another-one"])
        try await fixture.reconcile(plane) { $0.instances["i"]?.isPaused == nil }
        #expect(await !plane.isPaused)
        #expect(
            messages().suffix(2) == ["Initiated resume for the DB instance.", "Successfully resumed the DB instance."])
    }
}
