// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Foundation
import Testing

/// Master passwords that the region makes, and the secrets that tell them.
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

    @Test func `a secret tells what the data plane was given, and goes with the cluster`() async throws {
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

    @Test func `a secret's status follows from what there is`() async throws {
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
        // Without an engine nobody contradicts the new one, which the next writer gets.
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .available }
        #expect(try await status(fixture) == "active")
        #expect(try fixture.secretPassword(of: "c") != first)
        #expect(fixture.keeper.state.clusters["c"]?.password != nil)
        try await fixture.keeper.update { $0.clusters["c"]?.isLocked = true }
        #expect(try await status(fixture) == "impaired")
    }

    @Test func `a secret names its cluster, whatever that is called`() async throws {
        let fixture = try await ServiceFixture()
        _ = try await fixture.perform("CreateDBCluster", Self.cluster)
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .available }
        _ = try await fixture.perform(
            "ModifyDBCluster", ["DBClusterIdentifier": "c", "NewDBClusterIdentifier": "d"])
        let tags = try #require(fixture.keeper.state.secrets.values.first).tags
        #expect(tags.map(\.value) == ["rds", "arn:aws:rds:us-east-1:123456789012:cluster:d"])
    }

    /// The control plane ends after the engine has been given the new password, and before it has noted that.
    @Test func `a password that is a week old is changed, and its secret follows`() async throws {
        let clients = try MasterPasswordTests.makeClients()
        defer { try? FileManager.default.removeItem(at: clients) }
        let fixture = try await ServiceFixture { _ in clients.path }
        _ = try await fixture.perform("CreateDBCluster", Self.cluster)
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("i", "c"))
        try await fixture.reconcile(plane) { $0.instances["i"]?.status == .available }
        let first = try #require(try fixture.secretPassword(of: "c"))
        let name = try #require(fixture.keeper.state.clusters["c"]?.masterSecret)
        try await fixture.keeper.update { $0.secrets[name]?.current?.created = Self.past }

        // What was decided is stored; what comes of it is not.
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
}
