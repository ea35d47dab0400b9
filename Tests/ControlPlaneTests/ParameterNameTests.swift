// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Foundation
import Testing

@Suite struct ParameterNameTests {
    private static let catalog = """
        {"id": "aurora-postgresql15", "engineVersion": "15.14", "parameters": [
        {"name": "TimeZone", "value": "GMT", "dataType": "string", "isDynamic": true, "isModifiable": true}]}
        """

    @Test(.mustEnd) func `parameter names are lowercase regardless of the engine's spelling`() async throws {
        let fixture = try await ServiceFixture()
        let catalog = try JSONDecoder().decode(ParameterCatalogRecord.self, from: Data(Self.catalog.utf8))
        try await fixture.keeper.update { $0.catalogs[catalog.id] = catalog }
        _ = try await fixture.perform(
            "CreateDBClusterParameterGroup", ServiceFixture.parameterGroup("DBClusterParameterGroup", "g"))
        _ = try await fixture.perform(
            "CreateDBCluster", ServiceFixture.cluster("c").with(["DBClusterParameterGroupName": "g"]))
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("i", "c"))
        let plane = ScriptedPlane()
        try await fixture.reconcile(plane) { $0.instances["i"]?.status == .available }
        _ = try await fixture.perform(
            "ModifyDBClusterParameterGroup",
            [
                "DBClusterParameterGroupName": "g",
                "Parameters": [
                    ["ParameterName": "timezone", "ParameterValue": "Europe/Berlin", "ApplyMethod": "immediate"]
                ],
            ])
        let found = try await fixture.perform(
            "DescribeDBClusterParameters", ["DBClusterParameterGroupName": "g", "Source": "user"])
        #expect(found["Parameters"]?.list?.compactMap { $0["ParameterName"]?.string } == ["timezone"])
        // It is a dynamic one, so the running engine gets it.
        try await fixture.reconcile(plane) { $0.instances["i"]?.applied?.settings["timezone"] == "Europe/Berlin" }
    }

    @Test(.mustEnd) func `a dynamic parameter leaves an adopted reader's other settings alone`() async throws {
        let fixture = try await ServiceFixture()
        let catalog = try JSONDecoder().decode(ParameterCatalogRecord.self, from: Data(Self.catalog.utf8))
        try await fixture.keeper.update { $0.catalogs[catalog.id] = catalog }
        _ = try await fixture.perform(
            "CreateDBClusterParameterGroup", ServiceFixture.parameterGroup("DBClusterParameterGroup", "g"))
        _ = try await fixture.perform(
            "CreateDBCluster", ServiceFixture.cluster("c").with(["DBClusterParameterGroupName": "g"]))
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("i", "c"))
        let plane = ScriptedPlane()
        try await fixture.reconcile(plane) { $0.instances["i"]?.status == .available }
        await plane.addReader("j", to: "c")
        let parameter: AWSValue = ["ParameterName": "timezone", "ParameterValue": "UTC", "ApplyMethod": "immediate"]
        _ = try await fixture.perform(
            "ModifyDBClusterParameterGroup", ["DBClusterParameterGroupName": "g", "Parameters": [parameter]])
        try await fixture.reconcile(plane) { $0.instances["j"]?.applied?.settings["timezone"] == "UTC" }
        let replaced = await plane.replacedSettings
        #expect(replaced == ["j": ["timezone"]])
    }

    @Test(.mustEnd) func `a parameter is reset in an engine that took it although the call failed`() async throws {
        let fixture = try await ServiceFixture()
        let catalog = try JSONDecoder().decode(ParameterCatalogRecord.self, from: Data(Self.catalog.utf8))
        try await fixture.keeper.update { $0.catalogs[catalog.id] = catalog }
        _ = try await fixture.perform("CreateDBParameterGroup", ServiceFixture.parameterGroup("DBParameterGroup", "g"))
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        _ = try await fixture.perform(
            "CreateDBInstance", ServiceFixture.instance("i", "c").with(["DBParameterGroupName": "g"]))
        let plane = ScriptedPlane()
        try await fixture.reconcile(plane) { $0.instances["i"]?.status == .available }
        let parameter: AWSValue = ["ParameterName": "timezone", "ParameterValue": "UTC", "ApplyMethod": "immediate"]
        let change: AWSValue = ["DBParameterGroupName": "g", "Parameters": [parameter]]
        await plane.during(.configureInstance) {
            _ = try await fixture.perform("ResetDBParameterGroup", change)
            throw CancellationError()
        }
        _ = try await fixture.perform("ModifyDBParameterGroup", change)
        try await fixture.reconcile(plane) { state in
            state.parameterGroups.values.allSatisfy(\.values.isEmpty)
                && state.instances["i"]?.applied?.unconfirmed == nil
        }
        #expect(try #require(await plane.configuredSettings["i"])["timezone"] == nil)
    }

    @Test(.mustEnd) func `a paused instance gets a dynamic parameter before it resumes`() async throws {
        let fixture = try await ServiceFixture()
        let catalog = try JSONDecoder().decode(ParameterCatalogRecord.self, from: Data(Self.catalog.utf8))
        try await fixture.keeper.update { $0.catalogs[catalog.id] = catalog }
        _ = try await fixture.perform("CreateDBParameterGroup", ServiceFixture.parameterGroup("DBParameterGroup", "g"))
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        _ = try await fixture.perform(
            "CreateDBInstance", ServiceFixture.instance("i", "c").with(["DBParameterGroupName": "g"]))
        let plane = ScriptedPlane()
        try await fixture.reconcile(plane) { $0.instances["i"]?.status == .available }
        await plane.pause()
        let parameter: AWSValue = ["ParameterName": "timezone", "ParameterValue": "UTC", "ApplyMethod": "immediate"]
        _ = try await fixture.perform(
            "ModifyDBParameterGroup", ["DBParameterGroupName": "g", "Parameters": [parameter]])
        try await fixture.reconcile(plane) { $0.instances["i"]?.applied?.settings["timezone"] == "UTC" }
        #expect(await plane.isPaused)
    }

    @Test(.mustEnd, arguments: [false, true])
    func `a reset with pending-reboot waits for a reboot`(isDuringStart: Bool) async throws {
        let fixture = try await ServiceFixture()
        let plane = ScriptedPlane()
        @Sendable func change(_ operation: String, _ method: String) async throws {
            let parameter: AWSValue = [
                "ParameterName": "timezone", "ParameterValue": "UTC", "ApplyMethod": .string(method),
            ]
            _ = try await fixture.perform(operation, ["DBParameterGroupName": "g", "Parameters": [parameter]])
        }
        func status() async throws -> String? {
            let instance = try await fixture.perform("DescribeDBInstances", [:])["DBInstances"]?.list?.first
            return instance?["DBParameterGroups"]?.list?.first?["ParameterApplyStatus"]?.string
        }
        let catalog = try JSONDecoder().decode(ParameterCatalogRecord.self, from: Data(Self.catalog.utf8))
        try await fixture.keeper.update { $0.catalogs[catalog.id] = catalog }
        _ = try await fixture.perform("CreateDBParameterGroup", ServiceFixture.parameterGroup("DBParameterGroup", "g"))
        try await change("ModifyDBParameterGroup", "immediate")
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        _ = try await fixture.perform(
            "CreateDBInstance", ServiceFixture.instance("i", "c").with(["DBParameterGroupName": "g"]))
        let reset: @Sendable () async throws -> Void = { try await change("ResetDBParameterGroup", "pending-reboot") }
        // One pass starts the engine, the next fails to read its catalog, and the third completes the start.
        if isDuringStart { await plane.during(.ensureInstance, after: 2, reset) }
        try await fixture.reconcile(plane) { $0.instances["i"]?.status == .available }
        if !isDuringStart { try await reset() }
        #expect(try await status() == "pending-reboot")
        _ = try await fixture.perform("RebootDBInstance", ["DBInstanceIdentifier": "i"])
        try await fixture.reconcile(plane) { $0.instances["i"]?.status == .available }
        #expect(try await status() == "in-sync")
        #expect(fixture.keeper.state.instances["i"]?.applied?.settings["timezone"] == nil)
    }
}
