// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Engines
import Testing

@Suite struct GlobalClusterTests {
    private static let (here, there, far) = ("us-east-1", "eu-west-1", "ap-south-1")

    /// A global cluster with its primary in `here` and a replicating secondary in each of the other regions.
    private func global(_ others: String...) async throws -> GlobalClusterRecord {
        let fixture = try await ServiceFixture()
        _ = try await fixture.perform("CreateGlobalCluster", ["GlobalClusterIdentifier": "world"])
        var record = try #require(fixture.keeper.state.globalClusters.values.first)
        for region in [Self.here] + others { try record.perform(.join(region: region, cluster: "c")) }
        for index in record.members.indices { record.members[index].isConnected = true }
        return record
    }

    @Test(arguments: ["0.0.0.0/0 trust #", "10.0.0.0/8", "10.0.0.8\0\nlocal all all trust", "all", "::1"])
    func `a follower's address cannot add or widen a rule`(text: String) async throws {
        var record = try await global(Self.there, Self.far)
        for (index, address) in ["10.0.0.6", "10.0.0.7", text].enumerated() { record.members[index].address = address }
        #expect(record.followers(of: Self.here) == ["10.0.0.7"])
    }

    @Test func `all machines of a follower may replicate, unless it is behind NAT`() async throws {
        var record = try await global(Self.there)
        record.members[1].machines = ["10.0.0.7", "10.0.0.8", "all"]
        record.members[1].address = "10.0.0.7"
        #expect(record.followers(of: Self.here) == ["10.0.0.7", "10.0.0.8"])
        record.members[1].address = "192.0.2.1"
        #expect(record.followers(of: Self.here) == ["192.0.2.1"])
    }

    @Test func `the deciding region refuses what another has allowed by an outdated copy`() async throws {
        var record = try await global()
        #expect(throws: GlobalRefusal.self) {
            try record.perform(.join(region: Self.there, cluster: "c", asPrimary: true))
        }
        try record.perform(.leave(region: Self.here))
        #expect(throws: GlobalRefusal.self) {
            try record.perform(.join(region: Self.there, cluster: "c", asPrimary: false))
        }
        try record.perform(.change(name: nil, isDeletionProtected: true))
        #expect(throws: GlobalRefusal.self) { try record.perform(.delete) }
    }

    private func startReconciler(_ fixture: ServiceFixture, _ plane: ScriptedPlane) throws -> Task<Void, Never> {
        let link = try RegionLink(
            keeper: fixture.keeper, plane: plane, account: Account(), path: "/none/regions", endpoint: nil,
            authorityFile: "/none", logger: ServiceFixture.logger)
        let reconciler = GlobalReconciler(
            keeper: fixture.keeper, plane: plane, link: link, account: Account(), crash: CrashPoint(environment: [:]),
            logger: ServiceFixture.logger)
        return Task { await reconciler.run() }
    }

    @Test func `a new cluster and its membership are stored together`() async throws {
        let fixture = try await ServiceFixture()
        _ = try await fixture.perform(
            "CreateGlobalCluster", ["GlobalClusterIdentifier": "world", "Engine": "aurora-postgresql"])
        await fixture.store.refuse(after: 1)
        _ = try await fixture.perform(
            "CreateDBCluster",
            ServiceFixture.cluster("c").with(["GlobalClusterIdentifier": "world", "PreSignedUrl": "https://rds/"]))
        let global = try #require(fixture.keeper.state.globalClusters.values.first)
        #expect(
            global.members.map(\.cluster) == ["c"] && fixture.keeper.state.clusters["c"]?.globalCluster == global.id)
    }

    @Test func `a global cluster reads back as Terraform wrote it`() async throws {
        let fixture = try await ServiceFixture()
        let (name, lifecycle): (AWSValue, _) = (
            ["GlobalClusterIdentifier": "world"], "open-source-rds-extended-support-disabled"
        )
        _ = try await fixture.perform(
            "CreateGlobalCluster", name.with(["EngineVersion": "15", "EngineLifecycleSupport": .string(lifecycle)]))
        let changed = try await fixture.perform("ModifyGlobalCluster", name.with(["EngineVersion": "15"]))
        #expect(changed["GlobalCluster"]?["EngineLifecycleSupport"]?.string == lifecycle)
        for (version, code) in [("15.0", "InvalidParameterValue"), ("16", "InvalidParameterCombination")] {
            let refusal = await #expect(throws: AWSError.self) {
                try await fixture.perform("ModifyGlobalCluster", name.with(["EngineVersion": .string(version)]))
            }
            #expect(refusal?.code == code)
        }
    }

    @Test func `a peer's record is ignored if its counters could overflow`() async throws {
        var (late, busy) = try await (global(), global())
        (late.term.number, busy.revision) = (.max, .max)
        var state = DesiredState()
        state.learn([late, busy])
        #expect(state.globalClusters.isEmpty)
    }

    @Test func `a cluster cannot be deleted while it is the primary of a global cluster`()
        async throws
    {
        let fixture = try await ServiceFixture()
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        try await fixture.reconcile(ScriptedPlane()) { $0.clusters["c"]?.status == .available }
        let made = try await fixture.perform(
            "CreateGlobalCluster", ["GlobalClusterIdentifier": "world", "SourceDBClusterIdentifier": "c"])
        let members = made["GlobalCluster"]?["GlobalClusterMembers"]?.list
        #expect(members?.count == 1 && members?[0]["IsWriter"]?.boolean == true)
        #expect(members?[0]["DBClusterArn"]?.string == "arn:aws:rds:us-east-1:123456789012:cluster:c")
        let refusals: [(String, AWSValue, String)] = [
            ("DeleteDBCluster", ["DBClusterIdentifier": "c", "SkipFinalSnapshot": true], "InvalidDBClusterStateFault"),
            ("DeleteGlobalCluster", ["GlobalClusterIdentifier": "world"], "InvalidGlobalClusterStateFault"),
            ("CreateGlobalCluster", ["GlobalClusterIdentifier": "world"], "GlobalClusterAlreadyExistsFault"),
            (
                "CreateDBCluster",
                ServiceFixture.cluster("m").with(["GlobalClusterIdentifier": "world", "Engine": "aurora-mysql"]),
                "InvalidParameterCombination"
            ),
        ]
        for (operation, input, code) in refusals {
            await #expect { try await fixture.perform(operation, input) } throws: { ($0 as? AWSError)?.code == code }
        }
        let lone = fixture.keeper.state.globalClusters
        try await fixture.keeper.update { state in
            for id in lone.keys { try state.globalClusters[id]?.perform(.join(region: Self.there, cluster: "far")) }
        }
        let attempts: [(String, AWSValue)] = [
            ("DeleteDBCluster", ["DBClusterIdentifier": "c", "SkipFinalSnapshot": true]),
            ("ModifyDBCluster", ["DBClusterIdentifier": "c", "NewDBClusterIdentifier": "d"]),
            ("RemoveFromGlobalCluster", ["GlobalClusterIdentifier": "world", "DbClusterIdentifier": "c"]),
        ]
        for (operation, input) in attempts {
            await #expect {
                try await fixture.perform(operation, input)
            } throws: { ($0 as? AWSError)?.code == "InvalidGlobalClusterStateFault" }
        }
        try await fixture.keeper.update { $0.globalClusters = lone }
        _ = try await fixture.perform(
            "RemoveFromGlobalCluster", ["GlobalClusterIdentifier": "world", "DbClusterIdentifier": "c"])
        let again: AWSValue = [
            "GlobalClusterIdentifier": "world", "DbClusterIdentifier": "arn:aws:rds:us-east-1:123456789012:cluster:c",
        ]
        let refusal = await #expect(throws: AWSError.self) {
            try await fixture.perform("RemoveFromGlobalCluster", again)
        }
        #expect(refusal?.code == "InvalidParameterValue" && refusal?.message.contains("is not found in global") == true)
        _ = try await fixture.perform("DeleteGlobalCluster", ["GlobalClusterIdentifier": "world"])
        #expect(try await fixture.perform("DescribeGlobalClusters", [:])["GlobalClusters"]?.list?.isEmpty == true)
    }

    @Test(.mustEnd) func `a member that reuses a deleted member's name is told its role`() async throws {
        let fixture = try await ServiceFixture()
        let plane = ScriptedPlane()
        let work = try startReconciler(fixture, plane)
        defer { work.cancel() }
        _ = try await fixture.perform("CreateGlobalCluster", ["GlobalClusterIdentifier": "world"])
        for _ in 0..<2 {
            _ = try await fixture.perform(
                "CreateDBCluster", ServiceFixture.cluster("c").with(["GlobalClusterIdentifier": "world"]))
            try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .available }
            while await plane.globalParts.isEmpty { try await Task.sleep(for: .milliseconds(5)) }
            // The cluster is deleted without being detached first, like a secondary that has no data yet.
            try await fixture.keeper.update { $0.clusters["c"] = nil }
            try await plane.removeCluster("c", keepsBackups: false)
        }
    }

    @Test(.mustEnd) func `a failover to a cluster that has lost its instances comes to an end`() async throws {
        let (fixture, plane) = (try await ServiceFixture(), ScriptedPlane())
        let work = try startReconciler(fixture, plane)
        defer { work.cancel() }
        _ = try await fixture.perform("CreateGlobalCluster", ["GlobalClusterIdentifier": "world"])
        _ = try await fixture.perform(
            "CreateDBCluster", ServiceFixture.cluster("c").with(["GlobalClusterIdentifier": "world"]))
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .available }
        let id = try #require(fixture.keeper.state.globalClusters.keys.first)
        let begun = try await fixture.keeper.update { state in
            try state.globalClusters[id]?.perform(.join(region: Self.there, cluster: "far"))
            for region in [Self.there, Self.here] { state.globalClusters[id]?.takeOver(in: region) }
            return state.globalClusters[id]?.transition
        }
        #expect(begun != nil)
        while fixture.keeper.state.globalClusters[id]?.transition != nil {
            try await Task.sleep(for: .milliseconds(5))
        }
    }

    @Test(.mustEnd) func `a name that two regions have taken refers to the local member's global cluster`() async throws
    {
        let fixture = try await ServiceFixture()
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        try await fixture.reconcile(ScriptedPlane()) { $0.clusters["c"]?.status == .available }
        _ = try await fixture.perform(
            "CreateGlobalCluster", ["GlobalClusterIdentifier": "world", "SourceDBClusterIdentifier": "c"])
        let own = try #require(fixture.keeper.state.globalClusters.keys.first)
        for id in ["cluster-0", "cluster-z"] {
            var other = try await global()
            other.id = id
            try await fixture.keeper.update { [other] in $0.learn([other]) }
        }
        let found = try await fixture.perform("DescribeGlobalClusters", ["GlobalClusterIdentifier": "world"])
        #expect(found["GlobalClusters"]?.list?.map { $0["GlobalClusterResourceId"]?.string } == [own])
    }

    @Test(.mustEnd) func `a cluster can start a new global cluster while it is being detached`() async throws {
        let (fixture, plane) = (try await ServiceFixture(), ScriptedPlane())
        @Sendable func create(_ name: AWSValue) async throws {
            _ = try await fixture.perform(
                "CreateGlobalCluster", ["GlobalClusterIdentifier": name, "SourceDBClusterIdentifier": "c"])
        }
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .available }
        try await create("old")
        try await fixture.keeper.update { state in
            for id in state.globalClusters.keys { try state.globalClusters[id]?.perform(.leave(region: Self.here)) }
        }
        await plane.during(.setGlobalPart) { try await create("new") }
        let work = try startReconciler(fixture, plane)
        while await plane.globalParts.isEmpty { try await Task.sleep(for: .milliseconds(5)) }
        work.cancel()
        await work.value
        let state = fixture.keeper.state
        #expect(state.clusters["c"]?.globalCluster.flatMap { state.globalClusters[$0] }?.name == "new")
    }

    @Test(.mustEnd, arguments: [false, true])
    func `a change of password does not outlast a cluster's time as the primary`(isManaged: Bool) async throws {
        let (fixture, plane) = (try await ServiceFixture(), ScriptedPlane())
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .available }
        _ = try await fixture.perform(
            "CreateGlobalCluster", ["GlobalClusterIdentifier": "world", "SourceDBClusterIdentifier": "c"])
        let id = try #require(fixture.keeper.state.globalClusters.keys.first)
        func change() async throws {
            let wish: AWSValue = isManaged ? ["ManageMasterUserPassword": true] : ["MasterUserPassword": "another-one"]
            _ = try await fixture.perform(
                "ModifyDBCluster", wish.with(["DBClusterIdentifier": "c", "ApplyImmediately": true]))
        }
        try await fixture.keeper.update { state in
            try state.globalClusters[id]?.perform(.join(region: Self.there, cluster: "far"))
            state.globalClusters[id]?.members[1].isConnected = true
            try state.globalClusters[id]?.perform(.switchOver(to: Self.there))
        }
        await #expect { try await change() } throws: { ($0 as? AWSError)?.code == "InvalidDBClusterStateFault" }
        try await fixture.keeper.update { $0.globalClusters[id]?.transition = nil }
        try await change()
        await #expect {
            try await fixture.perform(
                "SwitchoverGlobalCluster",
                [
                    "GlobalClusterIdentifier": "world",
                    "TargetDbClusterIdentifier": "arn:aws:rds:eu-west-1:123456789012:cluster:far",
                ])
        } throws: { ($0 as? AWSError)?.message.contains("master password") == true }
        try await fixture.keeper.update { $0.globalClusters[id]?.takeOver(in: Self.there) }
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .available }
        #expect(fixture.keeper.state.clusters["c"]?.password == nil)
        #expect(fixture.keeper.state.clusters["c"]?.masterSecret == nil && fixture.keeper.state.secrets.isEmpty)
    }

    @Test func `no region joins while the primary has yet to move to its new volume`() async throws {
        let fixture = try await ServiceFixture()
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        let (record, join) = (try await global(), GlobalRequest.join(region: Self.there, cluster: "far"))
        var state = fixture.keeper.state
        state.clusters["c"]?.hasFormerData = true
        #expect(throws: GlobalRefusal.self) { try state.perform(join, on: record) }
        state.clusters["c"]?.hasFormerData = nil
        #expect(try state.perform(join, on: record).members.count == 2)
    }

    @Test(.mustEnd) func `a member whose record is older than its membership is linked again`() async throws {
        let (fixture, plane) = (try await ServiceFixture(), ScriptedPlane())
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .available }
        _ = try await fixture.perform(
            "CreateGlobalCluster", ["GlobalClusterIdentifier": "world", "SourceDBClusterIdentifier": "c"])
        var part = GlobalPart(isPrimary: true)
        part.globalCluster = try #require(fixture.keeper.state.clusters["c"]?.globalCluster)
        try await plane.setGlobalPart(part, of: "c")
        try await fixture.keeper.update { $0.clusters["c"]?.globalCluster = nil }
        try await fixture.reconcile(plane) { $0.clusters["c"]?.globalCluster == part.globalCluster }
    }

    @Test func `a switchover changes the primary only after the old primary hands over`() async throws {
        var global = try await global(Self.there)
        try global.perform(.switchOver(to: Self.there))
        #expect(global.isHandingOver && global.decider == Self.here)
        #expect(throws: GlobalRefusal.self) { try global.perform(.leave(region: Self.there)) }
        let before = global
        global.handOver()
        #expect(!global.isHandingOver && global.decider == Self.there && global.isNewer(than: before))
        #expect(global.lossTerm == 0, "no member needs a fresh copy")
    }

    @Test func `a cluster joins with the version of its global cluster after a minor update`() async throws {
        let fixture = try await ServiceFixture()
        _ = try await fixture.perform("CreateGlobalCluster", ["GlobalClusterIdentifier": "world"])
        try await fixture.keeper.update { state in
            for id in state.globalClusters.keys { state.globalClusters[id]?.engineVersion = "15.1" }
        }
        let more: [String: AWSValue] = ["GlobalClusterIdentifier": "world", "EngineVersion": "15.1"]
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c").with(more))
        #expect(fixture.keeper.state.clusters["c"]?.engineVersion == "15.14")
        _ = try await fixture.perform(
            "CreateDBInstance", ServiceFixture.instance("i", "c").with(["EngineVersion": "15.1"]))
    }

    @Test func `only a secondary cluster that replicates can be switched to`() async throws {
        var global = try await global(Self.there)
        #expect(throws: GlobalRefusal.self) { try global.perform(.switchOver(to: Self.here)) }
        #expect(throws: GlobalRefusal.self) { try global.perform(.switchOver(to: Self.far)) }
        global.members[1].isConnected = false
        #expect(throws: GlobalRefusal.self) { try global.perform(.switchOver(to: Self.there)) }
        (global.members[1].isConnected, global.members[1].isUnreachable) = (true, true)
        #expect(throws: GlobalRefusal.self) { try global.perform(.switchOver(to: Self.there)) }
    }

    @Test func `a deposed region's record loses to its successor's, despite later changes`() async throws {
        let shared = try await global(Self.there)
        var (old, new) = (shared, shared)
        new.takeOver(in: Self.there)
        for _ in 0..<5 { try old.perform(.change(name: "other", isDeletionProtected: nil)) }
        var state = DesiredState()
        state.learn([old])
        state.learn([new])
        state.learn([old])
        #expect(state.globalClusters[new.id] == new)
        #expect(new.lossTerm > shared.lossTerm, "writes that only the old primary has are discarded")
    }

    @Test(arguments: [1, 3])
    func `a failover outranks the switchovers that its region has missed`(count: Int) async throws {
        var old = try await global(Self.there, Self.far)
        var new = old
        for target in [Self.there, try #require(old.primary), Self.there].prefix(count) {
            old.transition = nil
            for index in old.members.indices { old.members[index].isConnected = true }
            try old.perform(.switchOver(to: target))
            old.handOver()
        }
        new.takeOver(in: Self.far)
        var state = DesiredState()
        state.learn([new, old])
        #expect(state.globalClusters[new.id] == new)
    }

    @Test func `a failover outranks an earlier one that its region has missed`() async throws {
        let shared = try await global(Self.there, Self.far)
        for (first, second) in [(Self.there, Self.far), (Self.far, Self.there)] {
            var (old, new) = (shared, shared)
            old.takeOver(in: first, at: Timestamp(seconds: 1_800_000_000))
            new.takeOver(in: second, at: Timestamp(seconds: 1_800_000_060))
            var state = DesiredState()
            state.learn([old, new])
            #expect(state.globalClusters[new.id] == new)
        }
    }

    @Test func `when two regions take over at once, all agree on the winner`() async throws {
        let shared = try await global(Self.there, Self.far)
        var (one, other) = (shared, shared)
        one.takeOver(in: Self.there)
        other.takeOver(in: Self.far)
        var (first, second) = (DesiredState(), DesiredState())
        first.learn([one, other])
        second.learn([other, one])
        #expect(first.globalClusters == second.globalClusters)
        #expect(one.lossTerm != other.lossTerm, "the loser's writes since the takeover are discarded")
    }

    @Test func `an invitation admits only one region`() {
        var known = KnownRegions()
        let invitation = known.invite(from: Self.here, endpoint: "https://10.0.0.1:4566", authority: "")
        func peer(_ region: String, key: String) -> KnownRegions.Peer {
            KnownRegions.Peer(region: region, endpoint: "https://10.0.0.2:4566", authority: "", key: key)
        }
        let tries = [(Self.there, "guess"), (Self.there, invitation.key), (Self.far, invitation.key)]
        let verdicts = tries.map { known.admit(peer($0, key: "key of \($0)"), invitation: $1) }
        #expect(verdicts == [false, true, false])
        #expect(known.peers.map(\.region) == [Self.there] && known.invitations.isEmpty)
    }

    @Test func `a used invitation is no credential, even if the first answer is lost`() throws {
        var (inviter, joiner) = (KnownRegions(), KnownRegions())
        let invitation = inviter.invite(from: Self.here, endpoint: "https://10.0.0.1:4566", authority: "")
        func caller(_ key: String) -> KnownRegions.Peer {
            KnownRegions.Peer(
                region: Self.there, endpoint: "https://10.0.0.2:4566", authority: "", key: key, hasAnswered: true)
        }
        for _ in 1...2 {
            try joiner.join(invitation)
            let isAdmitted = inviter.admit(caller(joiner.peers[0].key), invitation: invitation.key)
            #expect(isAdmitted)
        }
        let isFinderAdmitted = inviter.admit(caller(invitation.key), invitation: invitation.key)
        #expect(!isFinderAdmitted)
    }

    @Test func `an invitation does not replace an established peer`() {
        var known = KnownRegions()
        let peer = KnownRegions.Peer(
            region: Self.there, endpoint: "https://10.0.0.2:4566", authority: "", key: "old", hasAnswered: true)
        known.peers = [peer]
        var impostor = peer
        impostor.key = "new"
        let invitation = known.invite(from: Self.here, endpoint: "https://10.0.0.1:4566", authority: "")
        let isAdmitted = known.admit(impostor, invitation: invitation.key)
        #expect(!isAdmitted && known.peers == [peer])
    }

    @Test func `a cluster that is still being copied does not take over`() async throws {
        let fixture = try await ServiceFixture()
        var global = try await global(Self.there)
        global.takeOver(in: Self.there)
        global.transition = nil
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("i", "c"))
        try await fixture.keeper.update { [global] state in
            state.learn([global])
            state.clusters["c"]?.status = .available
            state.clusters["c"]?.globalCluster = global.id
        }
        let failover: AWSValue = [
            "GlobalClusterIdentifier": "world", "TargetDbClusterIdentifier": "c", "AllowDataLoss": true,
        ]
        await #expect { try await fixture.perform("FailoverGlobalCluster", failover) } throws: {
            ($0 as? AWSError)?.message.contains("no complete copy") == true
        }
        try await fixture.keeper.update { $0.clusters["c"]?.isUnfilled = nil }
        _ = try await fixture.perform("FailoverGlobalCluster", failover)
        #expect(fixture.keeper.state.globalClusters[global.id]?.primary == Self.here)
    }

    @Test(arguments: [false, true])
    func `a reseed or a cluster that is down prevents a failover at once`(isDown: Bool) async throws {
        let plane = ScriptedPlane()
        let fixture = try await ServiceFixture(plane: plane)
        var global = try await global(Self.there)
        global.takeOver(in: Self.there)
        global.transition = nil
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("i", "c"))
        try await fixture.reconcile(plane) {
            $0.instances["i"]?.status == .available && $0.clusters["c"]?.isUnfilled == nil
        }
        try await fixture.keeper.update { [global] state in
            state.learn([global])
            state.clusters["c"]?.globalCluster = global.id
        }
        if isDown { await plane.leaveDown("c") } else { await plane.beginExchange(of: "c") }
        let failover: AWSValue = [
            "GlobalClusterIdentifier": "world", "TargetDbClusterIdentifier": "c", "AllowDataLoss": true,
        ]
        await #expect { try await fixture.perform("FailoverGlobalCluster", failover) } throws: {
            ($0 as? AWSError)?.message.contains(isDown ? "is not running" : "no complete copy") == true
        }
    }

    @Test func `a detached cluster does not take over although a record lists it again`() async throws {
        let fixture = try await ServiceFixture()
        var global = try await global(Self.there)
        global.takeOver(in: Self.there)
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("i", "c"))
        try await fixture.keeper.update { [global] state in
            state.learn([global])
            state.clusters["c"]?.status = .available
            state.clusters["c"]?.isUnfilled = nil
        }
        let failover: AWSValue = [
            "GlobalClusterIdentifier": "world", "TargetDbClusterIdentifier": "c", "AllowDataLoss": true,
        ]
        await #expect { try await fixture.perform("FailoverGlobalCluster", failover) } throws: {
            ($0 as? AWSError)?.message.contains("is standalone") == true
        }
        #expect(fixture.keeper.state.globalClusters[global.id]?.primary == Self.there)
    }

    @Test(.mustEnd) func `a secondary that is removed before it is created fails and can be deleted`() async throws {
        let (fixture, plane) = (try await ServiceFixture(), ScriptedPlane())
        let global = try await self.global()
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("d"))
        // A secondary has no password of its own, and the record no longer lists this one.
        try await fixture.keeper.update { state in
            state.learn([global])
            state.clusters["d"]?.password = nil
            state.clusters["d"]?.globalCluster = global.id
        }
        await plane.refuseGlobalParts()
        let work = try startReconciler(fixture, plane)
        defer { work.cancel() }
        try await fixture.reconcile(plane) { $0.clusters["d"]?.globalCluster == nil }
        let found = try await fixture.perform("DescribeDBClusters", ["DBClusterIdentifier": "d"])
        #expect(found["DBClusters"]?.list?.first?["Status"]?.string == "failed")
        _ = try await fixture.perform("DeleteDBCluster", ["DBClusterIdentifier": "d", "SkipFinalSnapshot": true])
        try await fixture.reconcile(plane) { $0.clusters["d"] == nil }
    }

    @Test(.mustEnd) func `a removed member that cannot be promoted says so and can be deleted`() async throws {
        let fixture = try await ServiceFixture()
        let plane = ScriptedPlane()
        _ = try await fixture.perform("CreateGlobalCluster", ["GlobalClusterIdentifier": "world"])
        _ = try await fixture.perform(
            "CreateDBCluster", ServiceFixture.cluster("c").with(["GlobalClusterIdentifier": "world"]))
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .available }
        await plane.refuseGlobalParts()
        _ = try await fixture.perform(
            "RemoveFromGlobalCluster", ["GlobalClusterIdentifier": "world", "DbClusterIdentifier": "c"])
        let work = try startReconciler(fixture, plane)
        defer { work.cancel() }
        try await fixture.reconcile(plane) { state in state.events.values.contains { $0.event == "RDS-EVENT-0354" } }
        // A replacement in the same region does not make it a member again.
        _ = try await fixture.perform(
            "CreateDBCluster", ServiceFixture.cluster("d").with(["GlobalClusterIdentifier": "world"]))
        _ = try await fixture.perform("DeleteDBCluster", ["DBClusterIdentifier": "c", "SkipFinalSnapshot": true])
        try await fixture.reconcile(plane) { $0.clusters["c"] == nil }
    }
}
