// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Testing

/// Major version upgrades in a region with PostgreSQL 15 and 17.
@Suite struct UpgradeTests {
    let fixture: ServiceFixture
    let plane = ScriptedPlane()

    init() async throws {
        fixture = try await ServiceFixture(postgres: ["15.14", "17.6"])
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("i", "c"))
        try await settle()
    }

    private var cluster: ClusterRecord? { fixture.keeper.state.clusters["c"] }
    private var instance: InstanceRecord? { fixture.keeper.state.instances["i"] }
    private static let to17: [String: AWSValue] = ["EngineVersion": "17", "AllowMajorVersionUpgrade": true]

    private func settle() async throws {
        try await fixture.reconcile(plane) {
            $0.clusters["c"]?.status == .available && $0.instances["i"]?.status == .available
        }
    }

    @discardableResult
    private func modify(_ changes: [String: AWSValue]) async throws -> AWSValue {
        try await fixture.perform("ModifyDBCluster", .structure(changes.merging(["DBClusterIdentifier": "c"]) { $1 }))
    }

    private func refusal(_ changes: [String: AWSValue]) async -> String? {
        await #expect(throws: AWSError.self) { try await modify(changes) }?.code
    }

    private func makeGroup(_ name: String, version: Int) async throws {
        _ = try await fixture.perform(
            "CreateDBClusterParameterGroup",
            [
                "DBClusterParameterGroupName": .string(name), "Description": "d",
                "DBParameterGroupFamily": .string("aurora-postgresql\(version)"),
            ])
    }

    private func events() async throws -> [String] {
        let found = try await fixture.perform("DescribeEvents", ["SourceType": "db-cluster", "SourceIdentifier": "c"])
        return found["Events"]?.list?.compactMap { $0["Message"]?.string } ?? []
    }

    @Test(.mustEnd) func `each version lists the newer ones as its targets`() async throws {
        let found = try await fixture.perform("DescribeDBEngineVersions", ["Engine": "aurora-postgresql"])
        let targets = found["DBEngineVersions"]?.list?.map { version in
            version["ValidUpgradeTarget"]?.list?.compactMap { $0["EngineVersion"]?.string } ?? []
        }
        #expect(targets == [["17.6"], []])
    }

    @Test(.mustEnd, arguments: [false, true])
    func `a reboot waits for an upgrade unless the engine fails to start`(fails: Bool) async throws {
        await plane.obstruct(fails ? "the engine's recovery of the data ended with status 1" : "converting")
        try await modify(Self.to17)
        _ = try await fixture.perform("RebootDBInstance", ["DBInstanceIdentifier": "i"])
        try await fixture.reconcile(plane, for: .milliseconds(300))
        #expect(cluster?.status == .upgrading)
        #expect(try await (plane.observe().clusters.first?.writer?.generation == instance?.generation) == fails)
    }

    @Test(.mustEnd) func `an upgrade changes the version and the default groups, and needs no reboot`() async throws {
        let generation = instance?.generation
        let answer = try await modify(Self.to17)["DBCluster"]
        #expect(answer?["Status"]?.string == "upgrading" && answer?["EngineVersion"]?.string == "15.14")
        #expect(await refusal(Self.to17) == "InvalidDBClusterStateFault")
        try await settle()
        #expect(cluster?.engineVersion == "17.6" && cluster?.parameterGroup == "default.aurora-postgresql17")
        #expect(instance?.parameterGroup == "default.aurora-postgresql17" && instance?.generation == generation)
        #expect(try await events().contains("Database cluster engine major version has been upgraded."))
        #expect(await refusal(["EngineVersion": "15", "AllowMajorVersionUpgrade": true]) != nil)
    }

    @Test(.mustEnd) func `an upgrade needs consent and an installed version`() async throws {
        #expect(await refusal(["EngineVersion": "17"]) == "InvalidParameterCombination")
        #expect(await refusal(["EngineVersion": "16", "AllowMajorVersionUpgrade": true]) != nil)
        #expect(cluster?.status == .available)
    }

    @Test(.mustEnd) func `a custom group must be replaced by one of the new family`() async throws {
        try await makeGroup("old", version: 15)
        try await makeGroup("new", version: 17)
        try await modify(["DBClusterParameterGroupName": "old"])
        try await settle()
        #expect(await refusal(Self.to17) == "InvalidParameterCombination")
        #expect(await refusal(Self.to17.merging(["DBClusterParameterGroupName": "old"]) { $1 }) != nil)

        try await modify(Self.to17.merging(["DBClusterParameterGroupName": "new"]) { $1 })
        #expect(cluster?.parameterGroup == "old")
        await #expect(throws: AWSError.self) {
            _ = try await fixture.perform("DeleteDBClusterParameterGroup", ["DBClusterParameterGroupName": "new"])
        }
        try await settle()
        let described = try await fixture.perform("DescribeDBClusters", [:])["DBClusters"]?.list?.first
        #expect(described?["DBClusterParameterGroup"]?.string == "new")
        #expect(described?["DBClusterMembers"]?.list?.first?["DBClusterParameterGroupStatus"]?.string == "in-sync")
    }

    @Test(.mustEnd, arguments: [ScriptedPlane.UpgradeOutcome.refused, .undone])
    func `a failed upgrade changes nothing, and an event says why`(_ outcome: ScriptedPlane.UpgradeOutcome) async throws
    {
        await plane.endUpgrades(outcome)
        try await modify(Self.to17)
        try await settle()
        #expect(cluster?.engineVersion == "15.14" && cluster?.parameterGroup == "default.aurora-postgresql15")
        #expect(try await events().contains("Database cluster is in a state that cannot be upgraded: \(outcome)"))
    }

    @Test(.mustEnd) func `an upgrade ends although its cluster has paused since`() async throws {
        try await modify(Self.to17)
        await plane.pause()
        try await fixture.reconcile(plane) {
            $0.clusters["c"]?.engineVersion == "17.6" && $0.clusters["c"]?.upgrade == nil
        }
    }

    @Test(.mustEnd) func `the records follow an upgrade outside the API`() async throws {
        _ = try await fixture.perform(
            "CreateGlobalCluster", ["GlobalClusterIdentifier": "g", "SourceDBClusterIdentifier": "c"])
        try await plane.upgrade("c", to: 17, id: "by-hand")
        try await fixture.reconcile(plane) { $0.clusters["c"]?.engineVersion == "17.6" }
        #expect(instance?.parameterGroup == "default.aurora-postgresql17")
        #expect(fixture.keeper.state.globalClusters.values.map(\.engineVersion) == ["17.6"])
    }

    @Test func `an instance's parameter group cannot change during an upgrade`() async throws {
        _ = try await fixture.perform("CreateDBParameterGroup", ServiceFixture.parameterGroup("DBParameterGroup", "g"))
        try await modify(Self.to17)
        let error = await #expect(throws: AWSError.self) {
            try await fixture.perform("ModifyDBInstance", ["DBInstanceIdentifier": "i", "DBParameterGroupName": "g"])
        }
        #expect(error?.code == "InvalidDBClusterStateFault")
    }
}
