// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Foundation
import Testing

/// Master passwords that the region generates, and the secrets that hold them.
@Suite(.mustEnd) struct ManagedPasswordTests {
    private static let cluster: AWSValue = [
        "DBClusterIdentifier": "c", "Engine": "aurora-postgresql", "MasterUsername": "app",
        "ManageMasterUserPassword": true,
    ]
    private static let rotation: AWSValue = [
        "DBClusterIdentifier": "c", "RotateMasterUserPassword": true, "ApplyImmediately": true,
    ]
    private static let past = Timestamp(seconds: 1)

    private let plane = ScriptedPlane()

    private func status(_ fixture: ServiceFixture) async throws -> String? {
        let found = try await fixture.perform("DescribeDBClusters", ["DBClusterIdentifier": "c"])["DBClusters"]
        return found?.list?.first?["MasterUserSecret"]?["SecretStatus"]?.string
    }

    @Test func `a secret holds the data plane's password and is deleted with the cluster`() async throws {
        let fixture = try await ServiceFixture()
        let made = try await fixture.perform("CreateDBCluster", Self.cluster)["DBCluster"]
        #expect(made?["MasterUserSecret"]?["SecretStatus"] == "creating")
        #expect(try fixture.secretPassword(of: "c") == nil)
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .available }
        let password = try #require(try fixture.secretPassword(of: "c"))
        #expect(await plane.passwords == ["c": password])
        #expect(try await status(fixture) == "active")
        _ = try await fixture.perform("DeleteDBCluster", ["DBClusterIdentifier": "c", "SkipFinalSnapshot": true])
        #expect(fixture.keeper.state.secrets.isEmpty)
    }

    @Test func `a secret's status reflects its rotation and the cluster's state`() async throws {
        let fixture = try await ServiceFixture()
        _ = try await fixture.perform("CreateDBCluster", Self.cluster)
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .available }
        let first = try fixture.secretPassword(of: "c")
        _ = try await fixture.perform("ModifyDBCluster", Self.rotation)
        #expect(try await status(fixture) == "rotating")
        let name = try #require(fixture.keeper.state.clusters["c"]?.masterSecret)
        try await fixture.keeper.update { $0.secrets[name]?.pending?.created = Self.past }
        #expect(try await status(fixture) == "impaired")
        #expect(try fixture.secretPassword(of: "c") == first)
        // With no engine running, the new password takes effect at once and is applied to the next writer.
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .available }
        #expect(try await status(fixture) == "active")
        #expect(try fixture.secretPassword(of: "c") != first)
        #expect(fixture.keeper.state.clusters["c"]?.password != nil)
        try await fixture.keeper.update { $0.clusters["c"]?.isLocked = true }
        #expect(try await status(fixture) == "impaired")
    }

    @Test func `a secret's tags follow a cluster rename`() async throws {
        let fixture = try await ServiceFixture()
        _ = try await fixture.perform("CreateDBCluster", Self.cluster)
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .available }
        _ = try await fixture.perform(
            "ModifyDBCluster", ["DBClusterIdentifier": "c", "NewDBClusterIdentifier": "d"])
        let tags = try #require(fixture.keeper.state.secrets.values.first).tags
        #expect(tags.map(\.value) == ["rds", "arn:aws:rds:us-east-1:123456789012:cluster:d"])
    }

    /// The control plane stops after giving the engine the new password, but before recording that it did.
    @Test(.mustEnd) func `a week-old password is rotated and its secret updated`() async throws {
        let fixture = try await ServiceFixture()
        await plane.acceptStatements(true)
        _ = try await fixture.perform("CreateDBCluster", Self.cluster)
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("i", "c"))
        try await fixture.reconcile(plane) { $0.instances["i"]?.status == .available }
        let first = try #require(try fixture.secretPassword(of: "c"))
        let name = try #require(fixture.keeper.state.clusters["c"]?.masterSecret)
        try await fixture.keeper.update { $0.secrets[name]?.current?.created = Self.past }

        // The decision to rotate is stored, but its result is not.
        await fixture.store.refuse(after: 1)
        while await plane.passwords["c"] == first { try await fixture.reconcile(plane, for: .milliseconds(50)) }
        let kept = try DesiredState(try await fixture.store.load())
        #expect(kept.clusters["c"]?.password != nil && kept.secrets[name]?.pending != nil)
        #expect(kept.clusters["c"]?.status == .available)
        await fixture.store.refuse(after: nil)
        try await fixture.reconcile(plane) { $0.clusters["c"]?.password == nil }
        let second = try #require(try fixture.secretPassword(of: "c"))
        #expect(second != first)
        #expect(await plane.passwords == ["c": second])
        #expect(try await status(fixture) == "active")
    }

    @Test func `a rotation keeps a password that the engine may already have`() async throws {
        let fixture = try await ServiceFixture()
        _ = try await fixture.perform("CreateDBCluster", Self.cluster)
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .available }
        _ = try await fixture.perform("ModifyDBCluster", Self.rotation)
        // As during a scheduled rotation.
        try await fixture.keeper.update { $0.clusters["c"]?.status = .available }
        let staged = try #require(fixture.keeper.state.clusters["c"]?.password)
        _ = try await fixture.perform("ModifyDBCluster", Self.rotation)
        #expect(fixture.keeper.state.clusters["c"]?.password == staged)
    }

    @Test func `a cluster restored from a snapshot of a stuck rotation keeps the published password`() async throws {
        let fixture = try await ServiceFixture()
        await plane.acceptStatements(true)
        _ = try await fixture.perform("CreateDBCluster", Self.cluster)
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("i", "c"))
        try await fixture.reconcile(plane) { $0.instances["i"]?.status == .available }
        await plane.acceptStatements(false)
        let name = try #require(fixture.keeper.state.clusters["c"]?.masterSecret)
        try await fixture.keeper.update { $0.secrets[name]?.current?.created = Self.past }
        try await fixture.reconcile(plane) { $0.secrets[name]?.pending != nil }

        _ = try await fixture.perform(
            "CreateDBClusterSnapshot", ["DBClusterIdentifier": "c", "DBClusterSnapshotIdentifier": "s"])
        try await fixture.reconcile(plane) { $0.snapshots["s"]?.status == .available }
        _ = try await fixture.perform(
            "RestoreDBClusterFromSnapshot",
            ["DBClusterIdentifier": "d", "SnapshotIdentifier": "s", "Engine": "aurora-postgresql"])
        #expect(fixture.keeper.state.clusters["c"]?.password != nil)
        #expect(try #require(fixture.keeper.state.clusters["d"]).password == nil)
    }

    @Test func `a chosen password waits for a rotation unless that is stuck`() async throws {
        let fixture = try await ServiceFixture()
        _ = try await fixture.perform("CreateDBCluster", Self.cluster)
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .available }
        _ = try await fixture.perform("ModifyDBCluster", Self.rotation)
        // As during a scheduled rotation.
        try await fixture.keeper.update { $0.clusters["c"]?.status = .available }
        let staged = try #require(fixture.keeper.state.clusters["c"]?.password)
        let choice: AWSValue = [
            "DBClusterIdentifier": "c", "ManageMasterUserPassword": false, "MasterUserPassword": "another-one",
        ]
        let error = await #expect(throws: AWSError.self) { _ = try await fixture.perform("ModifyDBCluster", choice) }
        #expect(error?.code == "InvalidDBClusterStateFault")
        #expect(fixture.keeper.state.clusters["c"]?.password == staged)
        let name = try #require(fixture.keeper.state.clusters["c"]?.masterSecret)
        try await fixture.keeper.update { $0.secrets[name]?.pending?.created = Self.past }
        _ = try await fixture.perform("ModifyDBCluster", choice)
        #expect(fixture.keeper.state.secrets.isEmpty)
    }
}
