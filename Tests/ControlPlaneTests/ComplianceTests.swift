// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Foundation
import NetworkModel
import Testing

/// Rules that would take months or several machines to test in a real region.
@Suite struct ComplianceTests {
    private static func judge(
        _ name: String, _ state: DesiredState, _ observed: [ObservedCluster] = [], inDays days: Int64 = 0
    ) throws -> [Bool] {
        let facts = ComplianceRule.Facts(
            state: state, observed: observed, keys: [], trail: AuditLog(directory: "/none"), account: Account(),
            now: Timestamp(seconds: Int64(Date().timeIntervalSince1970) + days * 86_400))
        return try #require(ComplianceRule.all.first { $0.name == name }).findings(facts).map(\.isCompliant)
    }

    /// One cluster, as desired and as observed by the data plane.
    private static func cluster() async throws -> (DesiredState, ObservedCluster) {
        let fixture = try await ServiceFixture()
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("shop"))
        let state = fixture.keeper.state
        let writer = ObservedCluster.Instance(id: "shop-1", generation: 0, isAvailable: true, url: "", reason: nil)
        let observed = ObservedCluster(
            id: try #require(state.clusters["shop"]).planeID, engine: .postgres, host: "", port: 1,
            masterUsername: "app", instanceIDs: [writer.id], writer: writer)
        return (state, observed)
    }

    @Test func `an access key becomes noncompliant after 90 days`() async throws {
        let (fixture, rule) = (try await ServiceFixture(), "access-keys-rotated")
        _ = try await fixture.iam.perform("CreateUser", ["UserName": "ada"])
        #expect(try Self.judge(rule, fixture.keeper.state, inDays: 92) == [])
        _ = try await fixture.iam.perform("CreateAccessKey", ["UserName": "ada"])
        #expect(try Self.judge(rule, fixture.keeper.state, inDays: 89) == [true])
        #expect(try Self.judge(rule, fixture.keeper.state, inDays: 92) == [false])
    }

    @Test func `stalled backups are noncompliant unless the cluster is stopped`() async throws {
        var (state, observed) = try await Self.cluster()
        let rule = "aurora-last-backup-recovery-point-created"
        state.clusters["shop"]?.restorable = RestoreWindow(volume: "vol-1", earliest: .now, latest: .now)
        #expect(try Self.judge(rule, state, [observed]) == [true])
        #expect(try Self.judge(rule, state, [observed], inDays: 2) == [false])
        observed.writer = nil
        #expect(try Self.judge(rule, state, [observed], inDays: 2) == [])
        observed.backupDamage = "missing or damaged: layer-1"
        #expect(try Self.judge(rule, state, [observed]) == [false])
    }

    @Test func `an unrestricted cluster is noncompliant if other machines can reach it`() async throws {
        let (state, open) = try await Self.cluster()
        let rule = "rds-cluster-clients-restricted"
        var observed = open
        #expect(try Self.judge(rule, state, [observed]) == [true])
        observed.isPublic = true
        #expect(try Self.judge(rule, state, [observed]) == [false])
        observed.allowed = [.loopback]
        #expect(try Self.judge(rule, state, [observed]) == [true])
        observed.allowed = ["0.0.0.0/1", "0.0.0.0/2", "64.0.0.0/2"].compactMap { AddressRange($0) }
        #expect(try Self.judge(rule, state, [observed]) == [true])
        observed.allowed?.append(try #require(AddressRange("128.0.0.0/1")))
        #expect(try Self.judge(rule, state, [observed]) == [false])
    }

    @Test func `an open proxy makes its cluster noncompliant`() async throws {
        let (fixture, rule) = (try await ServiceFixture(), "rds-cluster-clients-restricted")
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("shop"))
        _ = try await fixture.perform("CreateDBProxy", ServiceFixture.proxy("p"))
        try await fixture.reconcile(ScriptedPlane()) { $0.clusters["shop"]?.status == .available }
        var observed = try await Self.cluster().1
        (observed.isPublic, observed.allowed) = (true, [.loopback])
        #expect(try Self.judge(rule, fixture.keeper.state, [observed]) == [true])
        _ = try await fixture.perform("RegisterDBProxyTargets", ["DBProxyName": "p", "DBClusterIdentifiers": ["shop"]])
        #expect(try Self.judge(rule, fixture.keeper.state, [observed]) == [false])
    }

    @Test func `a conditional deny does not hide an administrator`() async throws {
        let fixture = try await ServiceFixture()
        let policy = """
            {"Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"}, {"Effect": "Deny", "Action": "*",
            "Resource": "*", "Condition": {"NotIpAddress": {"aws:SourceIp": "127.0.0.0/8"}}}]}
            """
        _ = try await fixture.iam.perform("CreateUser", ["UserName": "ada"])
        _ = try await fixture.iam.perform(
            "PutUserPolicy", ["UserName": "ada", "PolicyName": "p", "PolicyDocument": .string(policy)])
        #expect(try Self.judge("iam-user-no-admin-access", fixture.keeper.state) == [false])
    }

    @Test(.mustEnd) func `an overdue rotation is noncompliant`() async throws {
        let (fixture, rule) = (try await ServiceFixture(), "rds-cluster-master-password-rotated")
        let managed: [String: AWSValue] = ["MasterUserPassword": "", "ManageMasterUserPassword": true]
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c").with(managed))
        try await fixture.reconcile(ScriptedPlane()) { $0.clusters["c"]?.status == .available }
        #expect(try Self.judge(rule, fixture.keeper.state, inDays: 6) == [true])
        #expect(try Self.judge(rule, fixture.keeper.state, inDays: 30) == [false])
    }

    @Test func `a subscription without its topic covers nothing`() async throws {
        let fixture = try await ServiceFixture()
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        _ = try await fixture.perform("CreateEventSubscription", ServiceFixture.subscription("s"))
        #expect(try Self.judge("rds-cluster-event-notifications-configured", fixture.keeper.state) == [false])
    }

    @Test func `a reader that cannot start cannot take over`() async throws {
        let (fixture, rule) = (try await ServiceFixture(), "rds-cluster-multi-az-enabled")
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        for id in ["a", "b"] {
            let input = ServiceFixture.instance(id, "c").with(["AvailabilityZone": .string("us-east-1\(id)")])
            _ = try await fixture.perform("CreateDBInstance", input)
        }
        var state = fixture.keeper.state
        for id in ["a", "b"] { state.instances[id]?.status = .available }
        #expect(try Self.judge(rule, state) == [true])
        state.instances["b"]?.status = .incompatibleParameters
        #expect(try Self.judge(rule, state) == [false])
    }
}
