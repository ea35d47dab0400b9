// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Engines
import Foundation
import Testing

/// Steps that take days, or that a real data plane takes by chance only.
@Suite struct ReconcilerTests {
    private static let past = Timestamp(seconds: 1)

    private let fixture: ServiceFixture
    private let plane = ScriptedPlane()

    init() async throws { fixture = try await ServiceFixture() }

    private func make(_ cluster: String, _ instances: [String] = []) async throws {
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster(cluster))
        for id in instances { _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance(id, cluster)) }
    }

    private func settle(_ cluster: String) async throws {
        try await fixture.reconcile(plane) { state in
            state.clusters[cluster]?.status == .available
                && state.instances.values.allSatisfy { $0.cluster != cluster || $0.status == .available }
        }
    }

    private func events(_ number: String) -> [EventRecord] {
        fixture.keeper.state.events.values.filter { $0.event == "RDS-EVENT-\(number)" }
    }

    @Test(.mustEnd) func `a name is taken before its cluster or instance is adopted`() async throws {
        try await make("c", ["i"])
        try await settle("c")
        let unaware = try await ServiceFixture(plane: plane)
        let cluster = await #expect(throws: AWSError.self) {
            try await unaware.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        }
        #expect(cluster?.code == "DBClusterAlreadyExistsFault")
        _ = try await unaware.perform("CreateDBCluster", ServiceFixture.cluster("d"))
        let instance = await #expect(throws: AWSError.self) {
            try await unaware.perform("CreateDBInstance", ServiceFixture.instance("i", "d"))
        }
        #expect(instance?.code == "DBInstanceAlreadyExists")
        await plane.refuseLooks()
        await #expect(throws: (any Error).self) {
            try await unaware.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        }
        #expect(unaware.keeper.state.clusters["c"] == nil)
    }

    @Test(.mustEnd) func `a reader that is not adopted yet stops with its cluster`() async throws {
        try await make("c", ["i"])
        try await settle("c")
        await plane.addReader("j", to: "c")
        _ = try await fixture.perform("StopDBCluster", ["DBClusterIdentifier": "c"])
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .stopped }
        #expect(fixture.keeper.state.instances["j"]?.status == .stopped)
        #expect(try await plane.observe().clusters.flatMap(\.readers).map(\.isAvailable) == [false])
    }

    @Test(.mustEnd) func `a reader that is replaced between two passes is adopted anew`() async throws {
        try await make("c", ["i", "j"])
        try await settle("c")
        let old = try #require(fixture.keeper.state.instances["j"])
        try await plane.removeInstance("j")
        await plane.addReader("j", to: "c")
        try await plane.setPromotionTier(15, of: "j")
        try await fixture.reconcile(plane) { $0.instances["j"]?.resourceID != old.resourceID }
        try await settle("c")
        #expect(fixture.keeper.state.instances["j"]?.promotionTier == 15)
        #expect(await plane.promotionTier(of: "j") == 15)
    }

    @Test(.mustEnd) func `a deleted reader's statements outlast an unanswered check`() async throws {
        try await make("c", ["i", "j"])
        try await settle("c")
        _ = try await fixture.perform("DeleteDBInstance", ["DBInstanceIdentifier": "j"])
        await plane.answerQueries(with: nil, [["1"]], nil, [["0"]])
        try await fixture.reconcile(plane) { $0.instances["j"] == nil }
        #expect(await plane.answers.isEmpty)
    }

    @Test(.mustEnd) func `a proxy whose target is swapped between two passes is restarted`() async throws {
        _ = try await fixture.perform("CreateDBProxy", ServiceFixture.proxy("p"))
        for cluster in ["c", "d"] {
            try await make(cluster, ["\(cluster)-1"])
            try await settle(cluster)
        }
        func change(_ action: String, _ cluster: String) async throws {
            _ = try await fixture.perform(action, ["DBProxyName": "p", "DBClusterIdentifiers": [.string(cluster)]])
        }
        try await change("RegisterDBProxyTargets", "c")
        try await fixture.reconcile(plane) { $0.proxies["p"]?.registration == nil }
        let stops = await plane.proxyStops
        try await change("DeregisterDBProxyTargets", "c")
        try await change("RegisterDBProxyTargets", "d")
        try await fixture.reconcile(plane) { $0.proxies["p"]?.registration == nil }
        #expect(await plane.proxyStops == stops + 1)
    }

    @Test(.mustEnd) func `the targets of a proxy that keeps exiting are unavailable`() async throws {
        _ = try await fixture.perform("CreateDBProxy", ServiceFixture.proxy("p"))
        try await make("c", ["i"])
        try await settle("c")
        _ = try await fixture.perform("RegisterDBProxyTargets", ["DBProxyName": "p", "DBClusterIdentifiers": ["c"]])
        try await fixture.reconcile(plane) { $0.proxies["p"]?.registration == nil }
        for (listens, expected) in [(false, "UNAVAILABLE"), (true, "AVAILABLE")] {
            await plane.letProxiesListen(listens)
            try await fixture.reconcile(plane) { ($0.proxies["p"]?.isDown == nil) == listens }
            let found = try await fixture.perform("DescribeDBProxyTargets", ["DBProxyName": "p"])
            #expect(found["Targets"]?.list?.compactMap { $0["TargetHealth"]?["State"]?.string } == [expected])
        }
    }

    @Test(.mustEnd) func `the first instance requested becomes the writer`()
        async throws
    {
        try await make("c", ["zeta"])
        // Ensures a later creation time.
        try await Task.sleep(for: .milliseconds(5))
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("alpha", "c"))
        try await settle("c")
        #expect(fixture.keeper.state.clusters["c"]?.writer == "zeta")
        let found = try await fixture.perform("DescribeDBClusters", ["DBClusterIdentifier": "c"])
        let members = found["DBClusters"]?.list?.first?["DBClusterMembers"]?.list ?? []
        #expect(members.map { $0["IsClusterWriter"]?.boolean } == [false, true])
    }

    @Test(.mustEnd, arguments: [false, true])
    func `an instance that is removed on the command line stays removed`(isStopped: Bool) async throws {
        try await make("c", ["first", "second"])
        try await settle("c")
        if isStopped {
            _ = try await fixture.perform("StopDBCluster", ["DBClusterIdentifier": "c"])
            try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .stopped }
            _ = try await fixture.perform("StartDBCluster", ["DBClusterIdentifier": "c"])
        } else {
            _ = try await fixture.perform("RebootDBInstance", ["DBInstanceIdentifier": "second"])
        }
        try await plane.removeInstance("second")
        try await settle("c")
        #expect(Array(fixture.keeper.state.instances.keys) == ["first"])
    }

    @Test(.mustEnd) func `an engine that is slow to start is polled less and less often`() async throws {
        await plane.obstruct("the engine is recovering")
        try await make("c", ["i"])
        try await fixture.reconcile(plane, for: .seconds(3))
        // The fastest rate would give 60.
        #expect(await plane.looks < 35)
        #expect(fixture.keeper.state.instances["i"]?.status == .creating)
        await plane.obstruct(nil)
        try await settle("c")
    }

    @Test(.mustEnd, arguments: [1, 2])
    func `an instance is rebooted although the state has forgotten its reboots`(forgotten: Int) async throws {
        func reboot() async throws {
            _ = try await fixture.perform("RebootDBInstance", ["DBInstanceIdentifier": "i"])
            try await settle("c")
        }
        try await make("c", ["i"])
        try await settle("c")
        let older = try #require(fixture.keeper.state.instances["i"])
        for _ in 0..<forgotten { try await reboot() }
        try await fixture.keeper.update { $0.instances["i"] = older }
        try await reboot()
        #expect(try await plane.observe().clusters.first?.writer?.generation == older.generation + forgotten + 1)
    }

    @Test(.mustEnd) func `a cluster reports the port that the data plane has`() async throws {
        try await make("c", ["i"])
        try await settle("c")
        let port = fixture.keeper.state.clusters["c"]?.port
        try await fixture.keeper.update { $0.clusters["c"]?.port = 1234 }
        try await fixture.reconcile(plane) { $0.clusters["c"]?.port == port }
    }

    @Test(.mustEnd) func `a cluster that was left down can be stopped`() async throws {
        try await make("c", ["i"])
        try await settle("c")
        await plane.leaveDown("c")
        _ = try await fixture.perform("StopDBCluster", ["DBClusterIdentifier": "c"])
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .stopped }
    }

    @Test(.mustEnd) func `an instance whose engine is no longer installed is not rebooted`() async throws {
        try await make("c", ["i"])
        try await settle("c")
        try await fixture.keeper.update { $0.clusters["c"]?.engineVersion = "9.6" }
        let refusal = await #expect(throws: AWSError.self) {
            try await fixture.perform("RebootDBInstance", ["DBInstanceIdentifier": "i"])
        }
        #expect(refusal?.code == "InvalidDBClusterStateFault")
    }

    @Test(.mustEnd) func `deleting a forgotten instance again spares another cluster's of that name`() async throws {
        try await make("old", ["i"])
        try await settle("old")
        let older = fixture.keeper.state.instances["i"]
        _ = try await fixture.perform("DeleteDBInstance", ["DBInstanceIdentifier": "i"])
        try await fixture.reconcile(plane) { $0.instances.isEmpty }
        try await make("new", ["i"])
        try await settle("new")
        try await fixture.keeper.update { state in
            state.instances["i"] = older
            state.instances["i"]?.status = .deleting
        }
        try await fixture.reconcile(plane) { $0.instances["i"]?.cluster != "old" }
        #expect(try await plane.observe().clusters.first { $0.id == "new" }?.instanceIDs == ["i"])
    }

    @Test(.mustEnd) func `token logins that an older copy of the state does not know are withdrawn`() async throws {
        try await make("c", ["i"])
        try await settle("c")
        let older = fixture.keeper.state.clusters["c"]
        _ = try await fixture.perform(
            "ModifyDBCluster", ["DBClusterIdentifier": "c", "EnableIAMDatabaseAuthentication": true])
        while await plane.logins.isEmpty { try await fixture.reconcile(plane, for: .milliseconds(50)) }
        try await fixture.keeper.update { $0.clusters["c"] = older }
        while await !plane.logins.isEmpty { try await fixture.reconcile(plane, for: .milliseconds(50)) }
    }

    @Test(.mustEnd) func `the data plane has token logins only while IAM authentication is enabled`()
        async throws
    {
        try await make("plain", ["p"])
        let spec: AWSValue = ["EnableIAMDatabaseAuthentication": true]
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c").with(spec.structure ?? [:]))
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("i", "c"))
        try await settle("c")
        while await plane.logins["c"] == nil { try await fixture.reconcile(plane, for: .milliseconds(50)) }
        let logins = await plane.logins
        #expect(Array(logins.keys) == ["c"] && logins["c"]?.keys.count == 1)
        let id = fixture.keeper.state.clusters["c"]?.resourceID ?? ""
        #expect(logins["c"]?.resource == "arn:aws:rds-db:us-east-1:123456789012:dbuser:\(id)")

        let described = try await fixture.perform("DescribeDBClusters", ["DBClusterIdentifier": "c"])
        #expect(described["DBClusters"]?.list?.first?["IAMDatabaseAuthenticationEnabled"]?.boolean == true)
        _ = try await fixture.perform(
            "ModifyDBCluster", ["DBClusterIdentifier": "c", "EnableIAMDatabaseAuthentication": false])
        while await !plane.logins.isEmpty { try await fixture.reconcile(plane, for: .milliseconds(50)) }
        // A new control plane does not know what the previous one sent.
        let changes = await plane.loginChanges
        while await plane.loginChanges == changes { try await fixture.reconcile(plane, for: .milliseconds(50)) }
        #expect(await plane.logins.isEmpty)
    }

    @Test(.mustEnd) func `a paused instance gets its promotion tier and stays paused`() async throws {
        try await make("c", ["i", "j"])
        try await settle("c")
        await plane.pause()
        _ = try await fixture.perform("ModifyDBInstance", ["DBInstanceIdentifier": "j", "PromotionTier": 0])
        while await plane.promotionTier(of: "j") != 0 { try await fixture.reconcile(plane, for: .milliseconds(50)) }
        #expect(await plane.isPaused)
    }

    @Test(.mustEnd) func `without instances the password waits for a writer`()
        async throws
    {
        try await make("c")
        try await settle("c")
        _ = try await fixture.perform(
            "ModifyDBCluster", ["DBClusterIdentifier": "c", "MasterUserPassword": "another-one"])
        #expect(fixture.keeper.state.clusters["c"]?.status == .resettingMasterCredentials)
        // An instance can be created even before the cluster settles.
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("i", "c"))
        _ = try await fixture.perform("DeleteDBInstance", ["DBInstanceIdentifier": "i"])
        try await settle("c")
        #expect(events("0016").count == 1)
        #expect(await plane.passwords == ["c": "long-enough"])
        #expect(fixture.keeper.state.clusters["c"]?.password != nil)
    }

    @Test(.mustEnd) func `the automatic restart of a long-stopped cluster is atomic`()
        async throws
    {
        try await make("c", ["i", "j"])
        try await settle("c")
        _ = try await fixture.perform("StopDBCluster", ["DBClusterIdentifier": "c"])
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .stopped }
        try await fixture.keeper.update { $0.clusters["c"]?.automaticRestart = Self.past }
        // The store accepts one more change and then fails. The next control plane would start from that state.
        await fixture.store.refuse(after: 1)
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status != .stopped }
        let kept = try DesiredState(try await fixture.store.load())
        #expect(kept.clusters["c"]?.status == .starting)
        #expect(kept.instances.values.map(\.status) == [.starting, .starting])
        await fixture.store.refuse(after: nil)
        try await settle("c")
        #expect(events("0153").count == 1 && events("0151").count == 1)
    }

    @Test(.mustEnd, arguments: ["stopping", "stopped", "starting"])
    func `a writer cannot be deleted while its readers cannot take over`(status: String) async throws {
        try await make("c", ["i"])
        try await Task.sleep(for: .milliseconds(5))
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("j", "c"))
        try await settle("c")
        try await fixture.keeper.update { $0.clusters["c"]?.status = try #require(ResourceStatus(rawValue: status)) }
        let error = await #expect(throws: AWSError.self) {
            try await fixture.perform("DeleteDBInstance", ["DBInstanceIdentifier": "i"])
        }
        #expect(error?.code == "InvalidDBClusterStateFault")
        // Readers can be deleted, and then the last instance.
        for id in ["j", "i"] {
            _ = try await fixture.perform("DeleteDBInstance", ["DBInstanceIdentifier": .string(id)])
        }
    }

    @Test(.mustEnd) func `a deleted writer reports that it waits for failed readers`() async throws {
        try await make("c", ["i", "j"])
        try await settle("c")
        await plane.obstruct("the engine ended with signal 9: it does not like its parameters")
        try await fixture.keeper.update { $0.instances["j"]?.status = .incompatibleParameters }
        _ = try await fixture.perform("DeleteDBInstance", ["DBInstanceIdentifier": "i"])
        try await fixture.reconcile(plane) { _ in !events("0069").isEmpty }
        try await fixture.reconcile(plane, for: .milliseconds(200))
        #expect(events("0069").count == 1)
        _ = try await fixture.perform("DeleteDBInstance", ["DBInstanceIdentifier": "j"])
        try await fixture.reconcile(plane) { $0.instances.isEmpty }
    }

    @Test(.mustEnd, arguments: [false, true])
    func `a deletion waits for the instance's activity until time is up or the stream stops`(stops: Bool) async throws {
        try await make("c", ["i"])
        try await settle("c")
        _ = try await fixture.perform("DeleteDBInstance", ["DBInstanceIdentifier": "i"])
        let activity = ActivityStream(masterKey: "k", keyAsNamed: nil, created: Self.past, isUrgent: false)
        try await fixture.keeper.update { $0.clusters["c"]?.activity = activity }
        while await plane.awaitedActivity.isEmpty { try await fixture.reconcile(plane, for: .milliseconds(50)) }
        try await fixture.keeper.update { state in
            if stops {
                state.clusters["c"]?.activity?.isWanted = false
            } else {
                state.instances["i"]?.deleted = Self.past
            }
        }
        try await fixture.reconcile(plane) { $0.instances.isEmpty }
    }

    private static let callsThatFavourK: [(String, AWSValue, [String: Int])] = [
        ("DeleteDBInstance", ["DBInstanceIdentifier": "j"], ["i": 1, "k": 1]),
        ("RebootDBInstance", ["DBInstanceIdentifier": "j"], ["i": 1, "k": 1]),
        ("ModifyDBInstance", ["DBInstanceIdentifier": "k", "PromotionTier": 0], ["i": 1, "j": 1, "k": 0]),
    ]

    @Test(.mustEnd) func `a cluster whose data is being copied again is not failed over`() async throws {
        try await make("c", ["i", "j"])
        try await settle("c")
        try await fixture.keeper.update { $0.clusters["c"]?.isUnfilled = true }
        await #expect { try await fixture.perform("FailoverDBCluster", ["DBClusterIdentifier": "c"]) } throws: {
            ($0 as? AWSError)?.message.contains("still being copied") == true
        }
    }

    @Test(.mustEnd, arguments: callsThatFavourK)
    func `a failover heeds the call just before it`(operation: String, input: AWSValue, tiers: [String: Int])
        async throws
    {
        try await make("c", ["i", "j", "k"])
        try await settle("c")
        _ = try await fixture.perform(operation, input)
        _ = try await fixture.perform("FailoverDBCluster", ["DBClusterIdentifier": "c"])
        while await plane.failoverTargets.isEmpty { try await fixture.reconcile(plane, for: .milliseconds(50)) }
        #expect(await plane.failoverTargets.first == .some(nil))
        #expect(await plane.eligibleTiers.first == tiers)
    }

    @Test(.mustEnd) func `a deleted writer is succeeded by a reader that stays`() async throws {
        try await make("c", ["i", "j", "k"])
        try await settle("c")
        for id in ["i", "j"] {
            _ = try await fixture.perform("DeleteDBInstance", ["DBInstanceIdentifier": .string(id)])
        }
        while await plane.failoverTargets.isEmpty { try await fixture.reconcile(plane, for: .milliseconds(50)) }
        #expect(await plane.eligibleTiers.first == ["k": 1])
    }

    @Test(.mustEnd) func `a deleted writer stops failing over when its reader is deleted too`() async throws {
        try await make("c", ["i", "j"])
        try await settle("c")
        await plane.refuseFailovers()
        _ = try await fixture.perform("DeleteDBInstance", ["DBInstanceIdentifier": "i"])
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .failingOver }
        _ = try await fixture.perform("DeleteDBInstance", ["DBInstanceIdentifier": "j"])
        try await fixture.reconcile(plane) { $0.instances.isEmpty && $0.clusters["c"]?.status == .available }
        #expect(events("0069").isEmpty)
    }

    @Test(.mustEnd) func `an endpoint that is created just before a stop becomes available`() async throws {
        try await make("c", ["i"])
        try await settle("c")
        _ = try await fixture.perform(
            "CreateDBClusterEndpoint",
            ["DBClusterIdentifier": "c", "DBClusterEndpointIdentifier": "e", "EndpointType": "ANY"])
        _ = try await fixture.perform("StopDBCluster", ["DBClusterIdentifier": "c"])
        try await fixture.reconcile(plane) { $0.endpoints["e"]?.status == .available }
    }

    @Test(.mustEnd, arguments: [false, true])
    func `a failover that does not start fails after a minute`(isLeftDown: Bool) async throws {
        try await make("c", ["i", "j"])
        try await settle("c")
        if isLeftDown { await plane.leaveDown("c") } else { await plane.refuseFailovers() }
        _ = try await fixture.perform("FailoverDBCluster", ["DBClusterIdentifier": "c"])
        try await fixture.reconcile(plane, for: .milliseconds(200))
        #expect(fixture.keeper.state.clusters["c"]?.status == .failingOver && events("0069").isEmpty)
        try await fixture.keeper.update { $0.clusters["c"]?.failoverWish?.asked = Self.past }
        try await settle("c")
        #expect(events("0069").count == 1 && fixture.keeper.state.clusters["c"]?.failoverWish == nil)
    }

    @Test(.mustEnd) func `the deletion of a writer waits for a write quorum`() async throws {
        try await make("c", ["i", "j"])
        try await settle("c")
        await plane.setQuorum(isLost: true)
        _ = try await fixture.perform("DeleteDBInstance", ["DBInstanceIdentifier": "i"])
        // Instances take their steps oldest first, so the writer has had one when this one is available.
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("k", "c"))
        try await fixture.reconcile(plane) {
            $0.instances["k"]?.status == .available || $0.clusters["c"]?.failoverWish != nil
        }
        #expect(fixture.keeper.state.clusters["c"]?.status == .available)
        await plane.setQuorum(isLost: false)
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .failingOver }
    }

    @Test(.mustEnd) func `a failing step is retried with backoff`() async throws {
        try await make("c", ["i", "j"])
        try await settle("c")
        await plane.refuseFailovers()
        _ = try await fixture.perform("FailoverDBCluster", ["DBClusterIdentifier": "c"])
        let began = ContinuousClock.now
        while await plane.refusals == 0 { try await fixture.reconcile(plane, for: .seconds(1)) }
        // At most four attempts per second, out of twenty reconciler passes.
        #expect(await Double(plane.refusals) <= 8 * (began.duration(to: .now) / .seconds(1)))
    }

    @Test(.mustEnd) func `a failover that is requested during another one is carried out after it`() async throws {
        try await make("c", ["i", "j"])
        try await settle("c")
        await plane.endFailover(from: "j", to: "i", in: "c")
        try await fixture.reconcile(plane) { $0.clusters["c"]?.failover != nil }
        try await settle("c")
        // As if it had begun while the cluster was being modified, and were still under way.
        try await fixture.keeper.update { $0.clusters["c"]?.failover?.isComplete = false }
        _ = try await fixture.perform("FailoverDBCluster", ["DBClusterIdentifier": "c"])
        try await fixture.reconcile(plane) { $0.clusters["c"]?.failover?.isComplete == true }
        let cluster = try #require(fixture.keeper.state.clusters["c"])
        #expect(cluster.status == .failingOver && cluster.failoverWish?.after == 1)
    }

    @Test(.mustEnd) func `a failover to a named reader follows an automatic one that came first`() async throws {
        try await make("c", ["i", "j", "k"])
        try await settle("c")
        _ = try await fixture.perform(
            "FailoverDBCluster", ["DBClusterIdentifier": "c", "TargetDBInstanceIdentifier": "k"])
        await plane.endFailover(from: "j", to: "i", in: "c")
        try await fixture.reconcile(plane) { $0.clusters["c"]?.failover?.isComplete == true }
        let cluster = try #require(fixture.keeper.state.clusters["c"])
        #expect(cluster.status == .failingOver && cluster.failoverWish?.after == 1)
    }

    @Test(.mustEnd) func `the data plane knows a cluster's new name when the rename is complete`() async throws {
        try await make("c", ["i"])
        try await settle("c")
        _ = try await fixture.perform("ModifyDBCluster", ["DBClusterIdentifier": "c", "NewDBClusterIdentifier": "d"])
        try await fixture.reconcile(plane) { $0.clusters["d"]?.status == .available }
        #expect(await plane.apiNames == ["c": "d"])
        _ = try await fixture.perform("ModifyDBCluster", ["DBClusterIdentifier": "d", "NewDBClusterIdentifier": "c"])
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .available }
        #expect(await plane.apiNames.isEmpty)
    }

    @Test(.mustEnd) func `the data plane knows an instance's new name when the rename is complete`() async throws {
        try await make("c", ["i"])
        try await settle("c")
        _ = try await fixture.perform(
            "ModifyDBInstance", ["DBInstanceIdentifier": "i", "NewDBInstanceIdentifier": "j"])
        try await settle("c")
        #expect(await plane.instanceAPINames == ["i": "j"])
        _ = try await fixture.perform(
            "ModifyDBInstance", ["DBInstanceIdentifier": "j", "NewDBInstanceIdentifier": "i"])
        try await settle("c")
        #expect(await plane.instanceAPINames.isEmpty)
    }

    @Test(.mustEnd) func `a cluster that is renamed during a pass keeps its endpoints`() async throws {
        try await make("c", ["i"])
        try await settle("c")
        for id: AWSValue in ["e", "f"] {
            _ = try await fixture.perform(
                "CreateDBClusterEndpoint",
                ["DBClusterIdentifier": "c", "DBClusterEndpointIdentifier": id, "EndpointType": "ANY"])
        }
        await plane.during(.ensureEndpoint) { [fixture] in
            _ = try await fixture.perform(
                "ModifyDBCluster",
                ["DBClusterIdentifier": "c", "NewDBClusterIdentifier": "d", "ApplyImmediately": true])
        }
        try await fixture.reconcile(plane) { $0.endpoints.values.allSatisfy { $0.status == .available } }
        #expect(fixture.keeper.state.endpoints.mapValues(\.cluster) == ["e": "d", "f": "d"])
    }

    @Test(.mustEnd) func `a failover is noticed although the data plane has used its number before`() async throws {
        try await make("c", ["i"])
        try await settle("c")
        for count in 1...2 {
            await plane.endFailover(from: "i", to: "i", in: "c")
            try await fixture.reconcile(plane) { $0.clusters["c"]?.failover?.number == 1 }
            try await settle("c")
            #expect(events("0070").count == count)
            await plane.forgetFailovers()
            try await fixture.reconcile(plane) { $0.clusters["c"]?.failover?.number == 0 }
        }
    }

    @Test(.mustEnd) func `promoting the previous writer again raises its own event`() async throws {
        try await make("c", ["i"])
        try await settle("c")
        await plane.endFailover(from: "i", to: "i", in: "c")
        try await fixture.reconcile(plane) { $0.clusters["c"]?.failover?.isComplete == true }
        try await settle("c")
        #expect(events("0070").map(\.message) == ["Promoting previous primary again: i"])
        #expect(events("0071").isEmpty)
    }

    @Test(.mustEnd) func `a failover whose target was removed is reported as failed`() async throws {
        try await make("c", ["i"])
        try await settle("c")
        await plane.endFailover(from: "i", to: "removed", in: "c")
        try await fixture.reconcile(plane) { $0.clusters["c"]?.failover?.isComplete == true }
        try await settle("c")
        #expect(events("0069").count == 1)
        #expect(events("0071").isEmpty)
    }

    @Test(.mustEnd) func `running instances report a newer installed minor version`() async throws {
        try await make("c", ["i"])
        try await fixture.keeper.update { $0.clusters["c"]?.engineVersion = "15.3" }
        // Until an engine runs, the cluster keeps the requested version, which instances may also specify.
        _ = try await fixture.perform(
            "CreateDBInstance", ServiceFixture.instance("j", "c").with(["EngineVersion": "15.3"]))
        await #expect(throws: AWSError.self) {
            try await fixture.perform(
                "CreateDBInstance", ServiceFixture.instance("k", "c").with(["EngineVersion": "15.2"]))
        }
        try await settle("c")
        let found = try await fixture.perform("DescribeDBInstances", ["DBInstanceIdentifier": "i"])
        #expect(found["DBInstances"]?.list?.first?["EngineVersion"]?.string == "15.14")
        try await fixture.keeper.update { $0.clusters["c"]?.engineVersion = "14.9" }
        try await fixture.reconcile(plane, for: .milliseconds(200))
        #expect(fixture.keeper.state.clusters["c"]?.engineVersion == "14.9")
    }

    @Test(.mustEnd) func `a parameter that changes while an engine starts waits for the next start`()
        async throws
    {
        let fixture = try await ServiceFixture { try $0.locate(requested: nil, environment: [:])[0].binaries }
        func groupStatus() async throws -> String? {
            let cluster = try await fixture.perform("DescribeDBClusters", [:])["DBClusters"]?.list?.first
            return cluster?["DBClusterMembers"]?.list?.first?["DBClusterParameterGroupStatus"]?.string
        }
        _ = try await fixture.perform(
            "CreateDBClusterParameterGroup", ServiceFixture.parameterGroup("DBClusterParameterGroup", "g"))
        _ = try await fixture.perform(
            "CreateDBCluster", ServiceFixture.cluster("c").with(["DBClusterParameterGroupName": "g"]))
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("i", "c"))
        await plane.obstruct("the engine is starting")
        try await fixture.reconcile(plane) { $0.instances["i"]?.given != nil }
        _ = try await fixture.perform(
            "ModifyDBClusterParameterGroup",
            [
                "DBClusterParameterGroupName": "g",
                "Parameters": [
                    ["ParameterName": "max_connections", "ParameterValue": "77", "ApplyMethod": "pending-reboot"]
                ],
            ])
        await plane.obstruct(nil)
        try await fixture.reconcile(plane) { $0.instances["i"]?.status == .available }
        #expect(try await groupStatus() == "pending-reboot")
        _ = try await fixture.perform("RebootDBInstance", ["DBInstanceIdentifier": "i"])
        try await fixture.reconcile(plane) { $0.instances["i"]?.status == .available }
        #expect(try await groupStatus() == "in-sync")
    }

    @Test(.mustEnd) func `a new parameter group is not taken for a deleted one of the same name`() async throws {
        let fixture = try await ServiceFixture { try $0.locate(requested: nil, environment: [:])[0].binaries }
        let group = ServiceFixture.parameterGroup("DBParameterGroup", "g")
        func use(_ name: String) async throws -> String? {
            _ = try await fixture.perform(
                "ModifyDBInstance", ["DBInstanceIdentifier": "i", "DBParameterGroupName": .string(name)])
            try await fixture.reconcile(plane) { $0.instances["i"]?.status == .available }
            let found = try await fixture.perform("DescribeDBInstances", [:])["DBInstances"]?.list?.first
            return found?["DBParameterGroups"]?.list?.first?["ParameterApplyStatus"]?.string
        }
        _ = try await fixture.perform("CreateDBParameterGroup", group)
        _ = try await fixture.perform("CreateDBParameterGroup", ServiceFixture.parameterGroup("DBParameterGroup", "h"))
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        _ = try await fixture.perform(
            "CreateDBInstance", ServiceFixture.instance("i", "c").with(["DBParameterGroupName": "g"]))
        try await fixture.reconcile(plane) { $0.instances["i"]?.status == .available }
        #expect(try await use("h") == "pending-reboot")
        _ = try await fixture.perform("DeleteDBParameterGroup", ["DBParameterGroupName": "g"])
        _ = try await fixture.perform("CreateDBParameterGroup", group)
        #expect(try await use("g") == "pending-reboot")
    }

    @Test(.mustEnd) func `an instance marked as failed becomes available if it recovers`() async throws {
        try await make("c", ["i"])
        try await settle("c")
        await plane.obstruct("the engine ended with signal 9: it recovers")
        try await fixture.keeper.update { $0.instances["i"]?.status = .incompatibleParameters }
        try await fixture.reconcile(plane, for: .milliseconds(200))
        #expect(fixture.keeper.state.instances["i"]?.status == .incompatibleParameters)
        await plane.obstruct(nil)
        try await settle("c")
    }

    @Test(.mustEnd) func `a cluster does not wait for an instance marked as failed`() async throws {
        try await make("c", ["i"])
        try await settle("c")
        await plane.obstruct("the engine ended with signal 9: it does not like its parameters")
        try await fixture.keeper.update { state in
            state.clusters["c"]?.status = .starting
            state.instances["i"]?.status = .incompatibleParameters
        }
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .available }
        _ = try await fixture.perform(
            "ModifyDBCluster", ["DBClusterIdentifier": "c", "MasterUserPassword": "another-one"])
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .available }
        #expect(fixture.keeper.state.clusters["c"]?.password != nil)
        #expect(fixture.keeper.state.instances["i"]?.status == .incompatibleParameters)
    }

    /// Without TLS, PostgreSQL's login still authenticates the server, but MariaDB's does not.
    @Test(.mustEnd, arguments: [("postgresql", "prefer"), ("mysql", "verify-full")])
    func `a proxy verifies certificates unless PostgreSQL has TLS off`(engine: String, without: String) async throws {
        let kind: [String: AWSValue] = ["Engine": .string("aurora-\(engine)")]
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c").with(kind))
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("i", "c").with(kind))
        _ = try await fixture.perform(
            "CreateDBProxy", ServiceFixture.proxy("p").with(["EngineFamily": .string(engine.uppercased())]))
        _ = try await fixture.perform(
            "RegisterDBProxyTargets", ["DBProxyName": "p", "DBClusterIdentifiers": ["c"]])
        func mode() async throws -> String? {
            try await fixture.reconcile(plane, for: .milliseconds(200))
            let told = try await JSONSerialization.jsonObject(with: plane.proxyConfiguration ?? Data("{}".utf8))
            let groups = (told as? [String: Any])?["groups"] as? [[String: Any]]
            return groups?.first?["target_tls"] as? String
        }
        try await settle("c")
        while try await mode() != "verify-full" {}
        try await fixture.keeper.update { $0.instances["i"]?.applied?.settings["ssl"] = "0" }
        while try await mode() != without {}
    }

    @Test(.mustEnd) func `a proxy reports its network address and releases it on deletion`()
        async throws
    {
        _ = try await fixture.perform("CreateDBProxy", ServiceFixture.proxy("p"))
        try await fixture.reconcile(plane) { $0.proxies["p"]?.status == .available }
        let found = try await fixture.perform("DescribeDBProxies", [:])
        #expect(found["DBProxies"]?.list?.first?["Endpoint"]?.string == "10.0.0.7")
        #expect(await plane.networkOwners.count == 1)
        _ = try await fixture.perform("DeleteDBProxy", ["DBProxyName": "p"])
        try await fixture.reconcile(plane) { $0.proxies["p"] == nil }
        #expect(await plane.networkOwners.isEmpty)
    }

    @Test(.mustEnd) func `an endpoint has no targets while its static members do not exist`() async throws {
        try await make("c", ["i", "j"])
        try await settle("c")
        func members() async throws -> [[String]?] {
            try await fixture.reconcile(plane) { state in
                state.endpoints["e"]?.status == .available
                    && state.instances.values.allSatisfy { $0.status == .available }
            }
            return await plane.endpoints.values.map(\.members)
        }
        _ = try await fixture.perform(
            "CreateDBClusterEndpoint",
            [
                "DBClusterIdentifier": "c", "DBClusterEndpointIdentifier": "e", "EndpointType": "ANY",
                "StaticMembers": ["j"],
            ])
        #expect(try await members() == [["j"]])
        _ = try await fixture.perform("DeleteDBInstance", ["DBInstanceIdentifier": "j"])
        #expect(try await members() == [[]])
        _ = try await fixture.perform(
            "ModifyDBClusterEndpoint", ["DBClusterEndpointIdentifier": "e", "EndpointType": "READER"])
        #expect(try await members() == [[]])
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("j", "c"))
        #expect(try await members() == [["j"]])
    }
}
