// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Keyring
import Testing

/// Master keys that clusters name. The cluster `c` has one, and an instance.
@Suite(.mustEnd) struct ClusterKeyTests {
    private let fixture: ServiceFixture
    private let plane = ScriptedPlane()
    private let key: String
    private let other: String

    init() async throws {
        fixture = try await ServiceFixture()
        key = try await Self.makeKey(fixture)
        other = try await Self.makeKey(fixture)
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c").with(["KmsKeyId": .string(key)]))
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("i", "c"))
        try await fixture.reconcile(plane) { $0.instances["i"]?.status == .available }
        _ = try await fixture.perform(
            "CreateDBClusterSnapshot", ["DBClusterIdentifier": "c", "DBClusterSnapshotIdentifier": "s"])
        try await fixture.reconcile(plane) { $0.snapshots["s"]?.status == .available }
    }

    private static func makeKey(_ fixture: ServiceFixture) async throws -> String {
        try await fixture.keys.answer(.create(description: "", tags: [:], policy: nil)).keys[0].id
    }

    private func change(_ change: KeyChange) async throws { _ = try await fixture.keys.answer(.change(key, change)) }

    private func restore(_ id: String, _ members: [String: AWSValue] = [:]) async throws -> AWSValue? {
        let input: AWSValue = [
            "DBClusterIdentifier": .string(id), "SnapshotIdentifier": "s", "Engine": "aurora-postgresql",
        ]
        return try await fixture.perform("RestoreDBClusterFromSnapshot", input.with(members))["DBCluster"]
    }

    private func refusal(_ operation: String, _ input: AWSValue) async -> String? {
        await #expect(throws: AWSError.self) { try await fixture.perform(operation, input) }?.code
    }

    @Test func `a cluster and its snapshots report their key, and the data plane uses it`() async throws {
        let arn = AWSValue.string("arn:aws:kms:us-east-1:123456789012:key/\(key)")
        for (operation, list) in [
            ("DescribeDBClusters", "DBClusters"), ("DescribeDBInstances", "DBInstances"),
            ("DescribeDBClusterSnapshots", "DBClusterSnapshots"),
        ] {
            let found = try await fixture.perform(operation, [:])[list]?.list?.first
            #expect(found?["KmsKeyId"] == arn && found?["StorageEncryptionType"] == "sse-kms")
        }
        #expect(await plane.masterKeys["c"] == key)
        let plain = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("d"))["DBCluster"]
        #expect(plain?["KmsKeyId"] == nil && plain?["StorageEncryptionType"] == "sse-rds")
    }

    @Test func `a restore or copy inherits its source's key unless another is given`() async throws {
        _ = try await restore("same")
        _ = try await restore("another", ["KmsKeyId": .string(other)])
        _ = try await fixture.perform(
            "CopyDBClusterSnapshot",
            [
                "SourceDBClusterSnapshotIdentifier": "s", "TargetDBClusterSnapshotIdentifier": "copy",
                "KmsKeyId": .string(other),
            ])
        try await fixture.reconcile(plane) { state in
            ["same", "another"].allSatisfy { state.clusters[$0]?.status == .available }
                && state.snapshots["copy"]?.status == .available
        }
        #expect(await plane.masterKeys == ["c": key, "same": key, "another": other, "copy": other])
        #expect(fixture.keeper.state.snapshots["copy"]?.cluster.masterKey == other)
    }

    @Test func `nothing is made, restored or started under a key that cannot be used`() async throws {
        let fault = "KMSKeyNotAccessibleFault"
        for disabling in [KeyChange.disable, .delete(afterDays: 7)] {
            try await change(disabling)
            let cluster = ServiceFixture.cluster("d").with(["KmsKeyId": .string(key)])
            #expect(await refusal("CreateDBCluster", cluster) == fault)
            #expect(await refusal("CreateDBInstance", ServiceFixture.instance("j", "c")) == fault)
            #expect(await refusal("RebootDBInstance", ["DBInstanceIdentifier": "i"]) == fault)
            #expect(await refusal("StartDBCluster", ["DBClusterIdentifier": "c"]) == fault)
            #expect(await refusal("FailoverDBCluster", ["DBClusterIdentifier": "c"]) == fault)
            // Its data cannot be read either.
            await #expect(throws: AWSError.self) { try await restore("d", ["KmsKeyId": .string(other)]) }
        }
        try await change(.keep)
        try await change(.enable)
        _ = try await restore("d")
    }

    @Test func `a cluster reports an inaccessible key and recovers once it is accessible`() async throws {
        func status() async throws -> [AWSValue?] {
            let cluster = try await fixture.perform("DescribeDBClusters", [:])["DBClusters"]?.list?.first?["Status"]
            let instance = try await fixture.perform("DescribeDBInstances", [:])["DBInstances"]?.list?.first
            return [cluster, instance?["DBInstanceStatus"]]
        }
        await plane.lock(true)
        try await fixture.reconcile(plane) { $0.clusters["c"]?.isLocked == true }
        let locked: AWSValue = "inaccessible-encryption-credentials-recoverable"
        #expect(try await status() == [locked, locked])
        let code = await refusal("ModifyDBCluster", ["DBClusterIdentifier": "c", "BackupRetentionPeriod": 3])
        #expect(code == "InvalidDBClusterStateFault")
        try await fixture.keeper.update { $0.clusters["c"]?.status = .resettingMasterCredentials }
        #expect(try await status() == [locked, locked])
        try await fixture.keeper.update { $0.clusters["c"]?.status = .available }
        // As on AWS, the user starts the cluster once the key is usable again.
        _ = try await fixture.perform("StartDBCluster", ["DBClusterIdentifier": "c"])
        await plane.lock(false)
        try await fixture.reconcile(plane) { $0.clusters["c"]?.isLocked == nil }
        #expect(try await status() == ["available", "available"])
    }
}
