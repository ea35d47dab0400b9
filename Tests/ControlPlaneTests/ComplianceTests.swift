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
    }
}
