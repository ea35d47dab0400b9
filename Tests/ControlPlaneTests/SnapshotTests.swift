// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Foundation
import Testing

/// Snapshots, retained backups and restores, without real data. The cluster `c` has an instance.
@Suite(.mustEnd) struct SnapshotTests {
    private let fixture: ServiceFixture
    private let plane = ScriptedPlane()

    init() async throws {
        fixture = try await ServiceFixture()
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("i", "c"))
        try await fixture.reconcile(plane) { $0.instances["i"]?.status == .available }
    }

    private var state: DesiredState { fixture.keeper.state }

    private static let snapshot: AWSValue = ["DBClusterIdentifier": "c", "DBClusterSnapshotIdentifier": "S"]
    private static let fromSnapshot: AWSValue = [
        "DBClusterIdentifier": "d", "SnapshotIdentifier": "s", "Engine": "aurora-postgresql",
    ]
    private static let newest: AWSValue = [
        "DBClusterIdentifier": "d", "SourceDBClusterIdentifier": "c", "UseLatestRestorableTime": true,
    ]

    private func refusal(_ operation: String, _ input: AWSValue) async -> String? {
        await #expect(throws: AWSError.self) { try await fixture.perform(operation, input) }?.code
    }

    private func makeSnapshot() async throws {
        _ = try await fixture.perform("CreateDBClusterSnapshot", Self.snapshot)
        try await fixture.reconcile(plane) { $0.snapshots["s"]?.status == .available }
    }

    private func delete(_ members: [String: AWSValue]) async throws {
        _ = try await fixture.perform("DeleteDBInstance", ["DBInstanceIdentifier": "i"])
        _ = try await fixture.perform(
            "DeleteDBCluster", AWSValue.structure(["DBClusterIdentifier": "c"]).with(members))
    }

    // MARK: - Snapshots

    @Test func `a snapshot is available once the object store has it`() async throws {
        await plane.slowStore(true)
        let made = try await fixture.perform("CreateDBClusterSnapshot", Self.snapshot)["DBClusterSnapshot"]
        #expect(made?["DBClusterSnapshotIdentifier"] == "s" && made?["Status"] == "creating")
        #expect(made?["PercentProgress"]?.integer == 0)
        try await fixture.reconcile(plane, for: .milliseconds(300))
        #expect(state.snapshots["s"]?.status == .creating)
        await plane.slowStore(false)
        try await fixture.reconcile(plane) { $0.snapshots["s"]?.status == .available }
        let events = state.events.values.filter { $0.source == "s" }.map(\.event)
        #expect(events.sorted() == ["RDS-EVENT-0074", "RDS-EVENT-0075"])
    }

    @Test func `a cluster is deleted only after its final snapshot is complete`() async throws {
        await plane.slowStore(true)
        try await delete(["FinalDBSnapshotIdentifier": "s"])
        try await fixture.reconcile(plane) { $0.instances.isEmpty }
        try await fixture.reconcile(plane, for: .milliseconds(300))
        #expect(state.clusters["c"]?.status == .deleting)
        await plane.slowStore(false)
        try await fixture.reconcile(plane) { $0.clusters.isEmpty }
        #expect(state.snapshots["s"]?.status == .available)
    }

    @Test func `a retention period that is changed just before deletion applies to the retained backups`() async throws
    {
        _ = try await fixture.perform("ModifyDBCluster", ["DBClusterIdentifier": "c", "BackupRetentionPeriod": 35])
        try await delete(["SkipFinalSnapshot": true, "DeleteAutomatedBackups": false])
        try await fixture.reconcile(plane) { $0.clusters.isEmpty }
        #expect(await plane.backupDays["c"] == 35)
    }

    @Test func `a backtrack from the command line does not cancel a final snapshot`() async throws {
        try await delete(["FinalDBSnapshotIdentifier": "s"])
        await plane.beginExchange(of: "c")
        try await fixture.reconcile(plane) { $0.clusters.isEmpty }
        #expect(state.snapshots["s"]?.status == .available)
    }

    @Test func `a cluster whose backtrack cannot finish is deleted with a final snapshot`() async throws {
        _ = try await fixture.perform("DeleteDBInstance", ["DBInstanceIdentifier": "i"])
        try await fixture.reconcile(plane) { $0.instances.isEmpty }
        try await fixture.keeper.update {
            $0.clusters["c"]?.restorable = RestoreWindow(volume: "vol-c", earliest: .now, latest: .now)
        }
        await plane.beginExchange(of: "c")
        try await fixture.reconcile(plane) { $0.clusters["c"]?.hasFormerData == true }
        #expect(state.clusters["c"]?.restorable?.isSuperseded == nil)
        _ = try await fixture.perform(
            "DeleteDBCluster", ["DBClusterIdentifier": "c", "FinalDBSnapshotIdentifier": "s"])
        try await fixture.reconcile(plane) { $0.clusters.isEmpty }
        #expect(state.snapshots["s"]?.status == .available)
    }

    @Test func `snapshots created or deleted outside the API are noticed`() async throws {
        try await plane.ensureSnapshot("other", of: "c")
        try await fixture.reconcile(plane) { $0.snapshots["other"] != nil }
        let found = try await fixture.perform("DescribeDBClusterSnapshots", ["DBClusterIdentifier": "C"])
        #expect(found["DBClusterSnapshots"]?.list?.compactMap { $0["Status"]?.string } == ["available"])
        try await plane.removeSnapshot("other")
        try await fixture.reconcile(plane) { $0.snapshots.isEmpty }
    }

    @Test func `an external snapshot is not mistaken for an API snapshot with the same name`() async throws {
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("d"))
        try await fixture.reconcile(plane) { $0.clusters["d"]?.status == .available }
        try await plane.ensureSnapshot("s", of: "d")
        try await makeSnapshot()
        let name = try #require(state.snapshots["s"]?.planeID)
        #expect(try await plane.backups().snapshots.first { $0.name == name }?.cluster == "c")
        // Nor is it deleted by mistake. It appears once the name is free.
        _ = try await fixture.perform("DeleteDBClusterSnapshot", ["DBClusterSnapshotIdentifier": "s"])
        try await fixture.reconcile(plane) { $0.snapshots["s"]?.cluster.planeID == "d" }
        #expect(try await plane.backups().snapshots.map(\.name) == ["s"])
    }

    @Test func `another region's snapshot cannot be deleted, and does not stay deleting`() async throws {
        try await plane.ensureSnapshot("other", of: "c")
        try await fixture.reconcile(plane) { $0.snapshots["other"] != nil }
        let name: AWSValue = ["DBClusterSnapshotIdentifier": "other"]
        _ = try await fixture.perform("DeleteDBClusterSnapshot", name)
        await plane.markSnapshot("other", isForeign: true)
        try await fixture.reconcile(plane) { $0.snapshots["other"]?.status == .available }
        #expect(await refusal("DeleteDBClusterSnapshot", name) == "InvalidDBClusterSnapshotStateFault")
        let copy: AWSValue = ["SourceDBClusterSnapshotIdentifier": "other", "TargetDBClusterSnapshotIdentifier": "t"]
        #expect(await refusal("CopyDBClusterSnapshot", copy) == "InvalidDBClusterSnapshotStateFault")
        // The region is given a key ring that opens it.
        await plane.markSnapshot("other", isForeign: false)
        try await fixture.reconcile(plane) { $0.snapshots["other"]?.isForeign == nil }
        _ = try await fixture.perform("DeleteDBClusterSnapshot", name)
        try await fixture.reconcile(plane) { $0.snapshots.isEmpty }
    }

    @Test func `a copy stays when its source is deleted`() async throws {
        try await makeSnapshot()
        let made = try await fixture.perform(
            "CopyDBClusterSnapshot",
            ["SourceDBClusterSnapshotIdentifier": "s", "TargetDBClusterSnapshotIdentifier": "T"])["DBClusterSnapshot"]
        #expect(made?["DBClusterSnapshotIdentifier"] == "t" && made?["DBClusterIdentifier"] == "c")
        let arn = "arn:aws:rds:us-east-1:123456789012:cluster-snapshot:s"
        #expect(made?["SourceDBClusterSnapshotArn"]?.string == arn)
        let name: AWSValue = ["DBClusterSnapshotIdentifier": "s"]
        #expect(await refusal("DeleteDBClusterSnapshot", name) == "InvalidDBClusterSnapshotStateFault")
        try await fixture.reconcile(plane) { $0.snapshots["t"]?.status == .available }
        #expect(state.snapshots["t"]?.created == state.snapshots["s"]?.created)
        _ = try await fixture.perform("DeleteDBClusterSnapshot", name)
        try await fixture.reconcile(plane) { $0.snapshots["s"] == nil }
        #expect(try await plane.backups().snapshots.map(\.name) == ["t"])
    }

    @Test func `each day that can be restored has an automated snapshot`() async throws {
        // From Friday, 04:00, to Sunday, 04:00; backup windows begin at 03:00.
        let (friday, day) = (Date(timeIntervalSince1970: 1_795_752_000), 86400.0)
        _ = try await fixture.perform("ModifyDBCluster", ["DBClusterIdentifier": "c", "BackupRetentionPeriod": 2])
        await plane.backUp("c", from: friday, to: friday + 2 * day)
        try await fixture.reconcile(plane) { $0.clusters["c"]?.restorable != nil }
        let found = try await fixture.perform("DescribeDBClusterSnapshots", ["SnapshotType": "automated"])
        let names = found["DBClusterSnapshots"]?.list?.compactMap { $0["DBClusterSnapshotIdentifier"]?.string }
        #expect(names == ["rds:c-2026-11-28-03-00", "rds:c-2026-11-29-03-00"])
        let name = AWSValue.string("rds:c-2026-11-28-03-00")
        let saturday = friday + day - 3600
        _ = try await fixture.perform(
            "RestoreDBClusterFromSnapshot", Self.fromSnapshot.with(["SnapshotIdentifier": name]))
        #expect(state.clusters["d"]?.origin == .backups(of: "c", at: saturday))
        // It can be kept by copying it.
        _ = try await fixture.perform(
            "CopyDBClusterSnapshot",
            ["SourceDBClusterSnapshotIdentifier": name, "TargetDBClusterSnapshotIdentifier": "s"])
        try await fixture.reconcile(plane) { $0.snapshots["s"]?.status == .available }
        #expect(try await plane.backups().snapshots.map(\.time) == [saturday])
        let input: AWSValue = ["DBClusterSnapshotIdentifier": name]
        #expect(await refusal("DeleteDBClusterSnapshot", input) == "InvalidDBClusterSnapshotStateFault")
    }

    @Test func `a cluster's tags are copied on request to snapshots that have none`() async throws {
        let tags: AWSValue = [["Key": "a", "Value": "1"], ["Key": "b", "Value": "1"]]
        _ = try await fixture.perform(
            "AddTagsToResource", ["ResourceName": "arn:aws:rds:us-east-1:123456789012:cluster:c", "Tags": tags])
        try await fixture.keeper.update { $0.clusters["c"]?.copiesTagsToSnapshots = true }
        _ = try await fixture.perform(
            "CreateDBClusterSnapshot", Self.snapshot.with(["Tags": [["Key": "b", "Value": "2"]]]))
        let found = try await fixture.perform(
            "ListTagsForResource", ["ResourceName": "arn:aws:rds:us-east-1:123456789012:cluster-snapshot:s"])
        #expect(found["TagList"]?.list?.compactMap { $0["Value"]?.string } == ["2"])
        let untagged = try await fixture.perform(
            "CreateDBClusterSnapshot", ["DBClusterIdentifier": "c", "DBClusterSnapshotIdentifier": "t"])
        #expect(untagged["DBClusterSnapshot"]?["TagList"]?.list?.compactMap { $0["Value"]?.string } == ["1", "1"])
    }

    @Test func `a cluster without data gets no snapshot`() async throws {
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("d"))
        try await fixture.reconcile(plane) { $0.clusters["d"]?.status == .available }
        let cluster: AWSValue = ["DBClusterIdentifier": "d", "DBClusterSnapshotIdentifier": "s"]
        #expect(await refusal("CreateDBClusterSnapshot", cluster) == "InvalidDBClusterStateFault")
        _ = try await fixture.perform(
            "DeleteDBCluster", ["DBClusterIdentifier": "d", "FinalDBSnapshotIdentifier": "s"])
        try await fixture.reconcile(plane) { $0.clusters["d"] == nil && $0.snapshots.isEmpty }
        #expect(try await plane.backups().snapshots.isEmpty)
        // If its data has yet to be restored, a final snapshot is refused instead of skipped.
        _ = try await fixture.perform("RestoreDBClusterToPointInTime", Self.newest)
        try await fixture.reconcile(plane) { $0.clusters["d"]?.status == .available }
        let last: AWSValue = ["DBClusterIdentifier": "d", "FinalDBSnapshotIdentifier": "s"]
        #expect(await refusal("DeleteDBCluster", last) == "InvalidDBClusterStateFault")
    }

    @Test func `reusing the name of a snapshot being deleted fails with a retryable error`() async throws {
        try await plane.ensureSnapshot("other", of: "c")
        try await makeSnapshot()
        _ = try await fixture.perform("DeleteDBClusterSnapshot", ["DBClusterSnapshotIdentifier": "s"])
        #expect(await refusal("CreateDBClusterSnapshot", Self.snapshot) == "InvalidDBClusterStateFault")
        let copy: AWSValue = ["SourceDBClusterSnapshotIdentifier": "other", "TargetDBClusterSnapshotIdentifier": "s"]
        #expect(await refusal("CopyDBClusterSnapshot", copy) == "InvalidDBClusterStateFault")
        try await fixture.reconcile(plane) { $0.snapshots["s"] == nil }
        try await makeSnapshot()
        #expect(await refusal("CreateDBClusterSnapshot", Self.snapshot) == "DBClusterSnapshotAlreadyExistsFault")
    }

    @Test func `a snapshot being created, restored or deleted refuses conflicting operations`() async throws {
        _ = try await fixture.perform("CreateDBClusterSnapshot", Self.snapshot)
        let name: AWSValue = ["DBClusterSnapshotIdentifier": "s"]
        let fault = "InvalidDBClusterSnapshotStateFault"
        #expect(await refusal("RestoreDBClusterFromSnapshot", Self.fromSnapshot) == fault)
        let copy: AWSValue = ["SourceDBClusterSnapshotIdentifier": "s", "TargetDBClusterSnapshotIdentifier": "t"]
        #expect(await refusal("CopyDBClusterSnapshot", copy) == fault)
        try await fixture.reconcile(plane) { $0.snapshots["s"]?.status == .available }
        _ = try await fixture.perform("RestoreDBClusterFromSnapshot", Self.fromSnapshot)
        #expect(await refusal("DeleteDBClusterSnapshot", name) == fault)
        try await fixture.reconcile(plane) { $0.clusters["d"]?.status == .available }
        _ = try await fixture.perform("DeleteDBClusterSnapshot", name)
        #expect(await refusal("DeleteDBClusterSnapshot", name) == fault)
        try await fixture.reconcile(plane) { $0.snapshots.isEmpty }
        #expect(try await plane.backups().snapshots.isEmpty)
    }

    // MARK: - Older copies of the state

    @Test func `a replayed deletion spares a newer cluster of the same name`() async throws {
        try await delete(["SkipFinalSnapshot": true])
        let older = state
        try await fixture.reconcile(plane) { $0.clusters.isEmpty }
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("i", "c"))
        try await fixture.reconcile(plane) { $0.instances["i"]?.status == .available }
        try await fixture.keeper.update { $0 = older }
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status != .deleting }
        let left = try await plane.observe().clusters.flatMap(\.instanceIDs)
        try #require(left == ["i"])
        try await fixture.reconcile(plane) { $0.instances["i"]?.status == .available }
    }

    @Test func `a replayed deletion spares a newer snapshot of the same name`() async throws {
        try await makeSnapshot()
        _ = try await fixture.perform("DeleteDBClusterSnapshot", ["DBClusterSnapshotIdentifier": "s"])
        let older = state
        try await fixture.reconcile(plane) { $0.snapshots.isEmpty }
        try await makeSnapshot()
        try await fixture.keeper.update { $0 = older }
        try await fixture.reconcile(plane) { $0.snapshots["s"]?.status != .deleting }
        #expect(try await plane.backups().snapshots.map(\.name) == ["s"])
    }

    // MARK: - Restoring

    @Test func `a restored cluster has its source's master user and the requested settings`() async throws {
        try await makeSnapshot()
        let asked = Self.fromSnapshot.with(["BackupRetentionPeriod": 5, "DeletionProtection": true])
        let made = try await fixture.perform("RestoreDBClusterFromSnapshot", asked)["DBCluster"]
        #expect(made?["MasterUsername"] == "app" && made?["DeletionProtection"] == true)
        try await fixture.reconcile(plane) { $0.clusters["d"]?.status == .available }
        #expect(await plane.origins == ["d": .snapshot("s")])
        #expect(await plane.backupDays["d"] == 5)
        #expect(await plane.passwords["d"] == nil)
    }

    @Test func `a clone requires a source with an instance, and joins its clone group`() async throws {
        let clone = Self.newest.with(["RestoreType": "copy-on-write"])
        let made = try await fixture.perform("RestoreDBClusterToPointInTime", clone)["DBCluster"]
        let group = try #require(state.clusters["c"]?.cloneGroup)
        #expect(made?["CloneGroupId"] == .string(group))
        try await fixture.reconcile(plane) { $0.clusters["d"]?.status == .available }
        #expect(await plane.origins == ["d": .clone(of: "c")])
        let filters: AWSValue = ["Filters": [["Name": "clone-group-id", "Values": [.string(group)]]]]
        let found = try await fixture.perform("DescribeDBClusters", filters)["DBClusters"]
        #expect(found?.list?.compactMap { $0["DBClusterIdentifier"] } == ["c", "d"])

        _ = try await fixture.perform("DeleteDBInstance", ["DBInstanceIdentifier": "i"])
        try await fixture.reconcile(plane) { $0.instances.isEmpty }
        let another = clone.with(["DBClusterIdentifier": "e"])
        #expect(await refusal("RestoreDBClusterToPointInTime", another) == "InvalidDBClusterStateFault")
    }

    @Test(arguments: [false, true])
    func `a copy creates the initial database only if its source has yet to`(isMade: Bool) async throws {
        try await fixture.keeper.update { $0.clusters["c"]?.isDatabaseMade = isMade }
        _ = try await fixture.perform("RestoreDBClusterToPointInTime", Self.newest)
        #expect(state.clusters["d"]?.isDatabaseMade == isMade)
    }

    @Test func `a cluster waiting for a backup does not block other clusters`() async throws {
        await plane.slowStore(true)
        _ = try await fixture.perform("RestoreDBClusterToPointInTime", Self.newest)
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("e"))
        let work = Task { [fixture, plane] in try await fixture.reconcile(plane) { $0.clusters["d"] == nil } }
        while state.clusters["e"]?.status != .available { try await Task.sleep(for: .milliseconds(5)) }
        #expect(state.clusters["d"]?.status == .creating)
        // Deletion waits for creation to finish, since anything created afterwards would be left behind.
        _ = try await fixture.perform("DeleteDBCluster", ["DBClusterIdentifier": "d", "SkipFinalSnapshot": true])
        try await Task.sleep(for: .milliseconds(200))
        #expect(state.clusters["d"]?.status == .deleting)
        await plane.slowStore(false)
        try await work.value
        #expect(try await plane.observe().clusters.map(\.id).sorted() == ["c", "e"])
    }

    @Test func `a failing restore raises only one event`() async throws {
        try await makeSnapshot()
        await plane.breakStore(true)
        _ = try await fixture.perform("RestoreDBClusterFromSnapshot", Self.fromSnapshot)
        func failures(_ state: DesiredState) -> Int {
            state.events.values.count { $0.source == "d" && $0.event == "RDS-EVENT-0354" }
        }
        try await fixture.reconcile(plane) { failures($0) == 1 }
        // Another control plane tries at once.
        try await fixture.reconcile(plane, for: .milliseconds(200))
        #expect(failures(state) == 1 && state.clusters["d"]?.status == .creating)
        await plane.breakStore(false)
        try await fixture.reconcile(plane) { $0.clusters["d"]?.status == .available }
    }

    @Test func `a protected cluster whose restore fails can be unprotected and deleted`() async throws {
        try await makeSnapshot()
        await plane.breakStore(true)
        let protected = Self.fromSnapshot.with(["DeletionProtection": true])
        _ = try await fixture.perform("RestoreDBClusterFromSnapshot", protected)
        let change: AWSValue = ["DBClusterIdentifier": "d", "DeletionProtection": false]
        let more = change.with(["BackupRetentionPeriod": 3])
        #expect(await refusal("ModifyDBCluster", more) == "InvalidDBClusterStateFault")
        _ = try await fixture.perform("ModifyDBCluster", change)
        #expect(state.clusters["d"]?.status == .creating)
        _ = try await fixture.perform("DeleteDBCluster", ["DBClusterIdentifier": "d", "SkipFinalSnapshot": true])
        try await fixture.reconcile(plane) { $0.clusters["d"] == nil }
    }

    @Test func `a restore time must be between the first backup and now`() async throws {
        func code(_ members: [String: AWSValue]) async -> String? {
            let input = AWSValue.structure(["DBClusterIdentifier": "d", "SourceDBClusterIdentifier": "c"]).with(members)
            do { _ = try await fixture.perform("RestoreDBClusterToPointInTime", input) } catch {
                return (error as? AWSError)?.code
            }
            return nil
        }
        let now = Date.now
        func ago(_ hours: Double) -> AWSValue {
            .timestamp(Timestamp(milliseconds: Int64((now.timeIntervalSince1970 - hours * 3600) * 1000)))
        }
        #expect(await code(["RestoreToTime": ago(1)]) == "InvalidRestoreFault")
        await plane.backUp("c", from: now - 3 * 3600, to: now - 2 * 3600)
        try await fixture.reconcile(plane) { $0.clusters["c"]?.restorable != nil }
        #expect(await code(["RestoreToTime": ago(4)]) == "InvalidRestoreFault")
        #expect(await code(["RestoreToTime": ago(-1)]) == "InvalidRestoreFault")
        #expect(await code([:]) == "InvalidParameterCombination")
        for other in ["UseLatestRestorableTime": true, "RestoreType": "copy-on-write"] as [String: AWSValue] {
            #expect(await code(["RestoreToTime": ago(1), other.key: other.value]) == "InvalidParameterCombination")
        }
        #expect(await code(["RestoreToTime": ago(1)]) == nil)
    }

    @Test func `no time can be restored while a cluster's new volume has no backup`() async throws {
        await plane.backUp("c", from: .now - 3600, to: .now - 60)
        try await fixture.reconcile(plane) { $0.clusters["c"]?.restorable != nil }
        await plane.replaceVolume(of: "c")
        try await fixture.reconcile(plane, for: .milliseconds(200))
        let now = Timestamp(seconds: Int64(Date.now.timeIntervalSince1970))
        let input: AWSValue = [
            "DBClusterIdentifier": "d", "SourceDBClusterIdentifier": "c", "RestoreToTime": .timestamp(now),
        ]
        #expect(await refusal("RestoreDBClusterToPointInTime", input) == "InvalidRestoreFault")
        let found = try await fixture.perform("DescribeDBClusters", ["DBClusterIdentifier": "c"])
        #expect(try #require(found["DBClusters"]?.list?.first)["EarliestRestorableTime"] == nil)
        await plane.backUp("c", from: .now - 30, to: .now)
        try await fixture.reconcile(plane) { $0.clusters["c"]?.restorable?.volume != "vol-c" }
        _ = try await fixture.perform("RestoreDBClusterToPointInTime", input)
    }

    @Test(arguments: ["eu-west-1:123456789012", "us-east-1:210987654321"])
    func `an ARN of another region or account names nothing here`(place: String) async throws {
        try await makeSnapshot()
        func arn(_ resource: String) -> AWSValue { .string("arn:aws:rds:\(place):\(resource)") }
        let restore = Self.fromSnapshot.with(["SnapshotIdentifier": arn("cluster-snapshot:s")])
        #expect(await refusal("RestoreDBClusterFromSnapshot", restore) == "DBClusterSnapshotNotFoundFault")
        #expect(await refusal("StopDBCluster", ["DBClusterIdentifier": arn("cluster:c")]) == "DBClusterNotFoundFault")
        #expect(await refusal("DeleteDBInstance", ["DBInstanceIdentifier": arn("db:i")]) == "DBInstanceNotFound")
    }

    @Test func `the reported earliest restorable time can be restored`() async throws {
        let earliest = Date(timeIntervalSince1970: Date.now.timeIntervalSince1970.rounded(.down) - 60 + 0.001_234)
        await plane.backUp("c", from: earliest, to: .now)
        try await fixture.reconcile(plane) { $0.clusters["c"]?.restorable != nil }
        let found = try await fixture.perform("DescribeDBClusters", ["DBClusterIdentifier": "c"])
        let told = try #require(found["DBClusters"]?.list?.first?["EarliestRestorableTime"])
        // Terraform sends an unset restore type as an empty string.
        _ = try await fixture.perform(
            "RestoreDBClusterToPointInTime",
            ["DBClusterIdentifier": "d", "SourceDBClusterIdentifier": "c", "RestoreType": "", "RestoreToTime": told])
        #expect(state.clusters["d"]?.origin == .backups(of: "c", at: earliest))
    }

    @Test func `an idle cluster's restorable times end with the retention period`() async throws {
        let (latest, day) = (Date(timeIntervalSince1970: 1_700_000_000), 86400.0)
        await plane.backUp("c", from: latest - 10 * day, to: latest)
        try await fixture.reconcile(plane) { $0.clusters["c"]?.restorable != nil }
        let found = try await fixture.perform("DescribeDBClusters", ["DBClusterIdentifier": "c"])
        let told = try #require(found["DBClusters"]?.list?.first?["EarliestRestorableTime"])
        #expect(told == AWSValue.timestamp(Timestamp(seconds: 1_699_913_600)))
        let snapshots = try await fixture.perform("DescribeDBClusterSnapshots", ["SnapshotType": "automated"])
        #expect(snapshots["DBClusterSnapshots"]?.list?.count == 1)
        _ = try await fixture.perform(
            "RestoreDBClusterToPointInTime",
            ["DBClusterIdentifier": "d", "SourceDBClusterIdentifier": "c", "RestoreToTime": told])
        #expect(state.clusters["d"]?.origin == .backups(of: "c", at: latest - day))
    }

    // MARK: - Backups

    @Test func `retention period changes propagate to and from the data plane`() async throws {
        _ = try await fixture.perform(
            "ModifyDBCluster",
            ["DBClusterIdentifier": "c", "NewDBClusterIdentifier": "d", "BackupRetentionPeriod": 7])
        try await fixture.reconcile(plane) { $0.clusters["d"]?.status == .available }
        #expect(await plane.backupDays == ["c": 7])
        // As `borealis up --backup-days` does.
        try await plane.setBackupDays(0, of: "c")
        try await fixture.reconcile(plane) { $0.clusters["d"]?.backupRetentionDays == 0 }
        _ = try await fixture.perform("ModifyDBCluster", ["DBClusterIdentifier": "d", "BackupRetentionPeriod": 1])
        try await fixture.reconcile(plane) { $0.clusters["d"]?.appliedBackupDays == 1 }
        #expect(await plane.backupDays == ["c": 1])
    }

    @Test func `a cluster waiting for its last backup is not polled continuously`() async throws {
        await plane.slowStore(true)
        try await delete(["SkipFinalSnapshot": true, "DeleteAutomatedBackups": false])
        try await fixture.reconcile(plane) { $0.instances.isEmpty }
        let looks = await plane.looks
        try await fixture.reconcile(plane, for: .seconds(1))
        #expect(await plane.looks < looks + 10)
    }

    @Test func `a cluster with zero retention leaves no backups`() async throws {
        await plane.backUp("c", from: .now.addingTimeInterval(-60), to: .now)
        try await plane.setBackupDays(0, of: "c")
        try await fixture.reconcile(plane) {
            $0.clusters["c"]?.backupRetentionDays == 0 && $0.clusters["c"]?.restorable != nil
        }
        try await delete(["SkipFinalSnapshot": true, "DeleteAutomatedBackups": false])
        try await fixture.reconcile(plane) { $0.clusters.isEmpty }
        let found = try await fixture.perform("DescribeDBClusterAutomatedBackups", [:])
        #expect(found["DBClusterAutomatedBackups"]?.list?.isEmpty == true)
    }

    @Test func `a deleted cluster's retained backups can be restored until they expire`() async throws {
        await plane.backUp("c", from: .now.addingTimeInterval(-60), to: .now)
        try await fixture.reconcile(plane) { $0.clusters["c"]?.restorable != nil }
        let id = try #require(state.clusters["c"]?.resourceID)
        await plane.slowStore(true)
        try await delete(["SkipFinalSnapshot": true, "DeleteAutomatedBackups": false])
        // Other clusters do not wait for the last backup.
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("e"))
        try await fixture.reconcile(plane) { $0.instances.isEmpty && $0.clusters["e"]?.status == .available }
        #expect(state.clusters["c"]?.status == .deleting)
        let end = Date.now
        await plane.slowStore(false)
        try await fixture.reconcile(plane) { $0.clusters["c"] == nil }
        let latest = try #require(state.retainedBackups[id]?.cluster.restorable?.latest)
        #expect(latest >= end)
        let found = try await fixture.perform("DescribeDBClusterAutomatedBackups", ["DbClusterResourceId": .string(id)])
        #expect(found["DBClusterAutomatedBackups"]?.list?.compactMap { $0["Status"]?.string } == ["retained"])
        // Authorization takes that member for a name.
        let misnamed = await refusal("DescribeDBClusterAutomatedBackups", ["DBClusterIdentifier": .string(id)])
        #expect(misnamed == "DBClusterAutomatedBackupNotFoundFault")
        _ = try await fixture.perform(
            "RestoreDBClusterToPointInTime",
            ["DBClusterIdentifier": "d", "SourceDbClusterResourceId": .string(id), "UseLatestRestorableTime": true])
        try await fixture.reconcile(plane) { $0.clusters["d"]?.status == .available }
        #expect(await plane.origins == ["d": .backups(of: "vol-c", at: nil)])
        try await fixture.keeper.update { $0.retainedBackups[id]?.cluster.restorable?.latest = .distantPast }
        try await fixture.reconcile(plane) { $0.retainedBackups.isEmpty }
    }

    @Test func `deleted backups disappear from the API before the data plane removes them`() async throws {
        await plane.backUp("c", from: .now.addingTimeInterval(-60), to: .now)
        try await fixture.reconcile(plane) { $0.clusters["c"]?.restorable != nil }
        let id = try #require(state.clusters["c"]?.resourceID)
        let backup: AWSValue = ["DbClusterResourceId": .string(id)]
        let (operation, fault) = ("DeleteDBClusterAutomatedBackup", "InvalidDBClusterAutomatedBackupStateFault")
        #expect(await refusal(operation, backup) == fault)
        try await delete(["SkipFinalSnapshot": true, "DeleteAutomatedBackups": false])
        try await fixture.reconcile(plane) { $0.clusters.isEmpty }
        _ = try await fixture.perform(
            "RestoreDBClusterToPointInTime",
            ["DBClusterIdentifier": "d", "SourceDbClusterResourceId": .string(id), "UseLatestRestorableTime": true])
        #expect(await refusal(operation, backup) == fault)
        try await fixture.reconcile(plane) { $0.clusters["d"]?.status == .available }

        await plane.breakStore(true)
        let deleted = try await fixture.perform(operation, backup)["DBClusterAutomatedBackup"]
        #expect(deleted?["DBClusterIdentifier"] == "c" && deleted?["DbClusterResourceId"]?.string == id)
        for call in [operation, "DescribeDBClusterAutomatedBackups"] {
            #expect(await refusal(call, backup) == "DBClusterAutomatedBackupNotFoundFault")
        }
        try await fixture.reconcile(plane, for: .milliseconds(200))
        #expect(state.retainedBackups[id] != nil)
        // Another control plane finishes the removal.
        await plane.breakStore(false)
        try await fixture.reconcile(plane) { $0.retainedBackups.isEmpty }
        #expect(await plane.volumesWithoutBackups == ["vol-c"])
    }
}
