// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Testing

@Suite struct TargetTrackingTests {
    private typealias Demand = TargetTracking.Demand

    private func readers(
        _ demands: Demand..., of count: Int = 4, removable: Int = 4, in range: ClosedRange<Int> = 0...8
    )
        -> Int?
    {
        TargetTracking(readers: count, removable: removable, allowed: range).change(for: demands)?.readers
    }

    @Test func `the reader count is chosen to bring the average to the target`() {
        #expect(readers(Demand(ratio: 1.3, high: "")) == 6)
        #expect(readers(Demand(ratio: 0.3, low: "")) == 2)
        #expect(readers(Demand(ratio: 0.8, low: "")) == nil)
        #expect(readers(Demand(ratio: .infinity, high: "")) == 8)
        #expect(readers(Demand(ratio: 0, low: "")) == 1)
    }

    @Test func `nothing happens without both an alarm and a sample that agrees`() {
        #expect(readers(Demand(ratio: 2)) == nil)
        #expect(readers(Demand(ratio: nil, high: "")) == nil)
        #expect(readers(Demand(ratio: 0.5, high: "")) == nil)
        #expect(readers(Demand(ratio: 2, low: "")) == nil)
    }

    @Test func `any policy can scale out, but all must agree to scale in`() {
        #expect(readers(Demand(ratio: 0.1, low: ""), Demand(ratio: 1.5, high: "")) == 6)
        #expect(readers(Demand(ratio: 0.1, low: ""), Demand(ratio: 0.5)) == nil)
        #expect(readers(Demand(ratio: 0.1, low: ""), Demand(ratio: 0.7, low: "")) == 3)
        #expect(readers(Demand(ratio: 0.1, low: ""), Demand(ratio: 0.5, scalesIn: false)) == 2)
    }

    @Test func `capacity limits are enforced, but manually created readers are not removed`() {
        #expect(readers(in: 5...8) == 5)
        #expect(readers(in: 0...0) == 0)
        #expect(readers(removable: 1, in: 0...0) == 3)
        #expect(readers(Demand(ratio: 0, low: ""), removable: 0) == nil)
    }
}

@Suite struct ReaderScalerTests {
    private static let target: AWSValue = [
        "ServiceNamespace": "rds", "ResourceId": "cluster:c", "ScalableDimension": "rds:cluster:ReadReplicaCount",
    ]
    private static let start: Int64 = 30_000_000

    private let fixture: ServiceFixture
    private let plane = ScriptedPlane()
    private let metrics: MetricStore
    private var activities: [ScalableTargetRecord.Activity] {
        fixture.keeper.state.scalableTargets["c"]?.activities ?? []
    }

    /// A writer, a reader that was made for the target, and a policy that aims at ten connections.
    init() async throws {
        fixture = try await ServiceFixture()
        metrics = try MetricStore(path: nil, logger: ServiceFixture.logger)
        let scaling = AutoScalingService(keeper: fixture.keeper, account: Account())
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("w", "c"))
        _ = try await scaling.perform("RegisterScalableTarget", Self.target.with(["MinCapacity": 1, "MaxCapacity": 9]))
        let configuration: AWSValue = [
            "TargetValue": .double(10),
            "PredefinedMetricSpecification": ["PredefinedMetricType": "RDSReaderAverageDatabaseConnections"],
        ]
        _ = try await scaling.perform(
            "PutScalingPolicy",
            Self.target.with(["PolicyName": "p", "TargetTrackingScalingPolicyConfiguration": configuration]))
        #expect(try await readers(at: 0) == 1)
    }

    /// Records a sample, raises an alarm and runs the resulting scaling activity to completion.
    private func readers(at minute: Int64, connections: Double? = nil, alarm: String = "none") async throws -> Int {
        var sample = MetricStore.Sample("DatabaseConnections", "Count", connections ?? 0)
        (sample.cluster, sample.role) = ("c", "READER")
        if connections != nil { try await metrics.add([sample], at: Self.start + minute) }
        try await fixture.keeper.update { state in
            for name in state.alarms.keys { state.alarms[name]?.state = name.contains(alarm) ? .alarm : .ok }
        }
        repeat {
            try await fixture.reconcile(plane) { state in
                state.clusters["c"]?.status == .available
                    && state.instances.values.allSatisfy { $0.status == .available }
            }
            try await step(at: minute)
        } while activities.contains { $0.ended == nil }
        return fixture.keeper.state.instances.count - 1
    }

    /// Each step uses a new scaler, as after a crash.
    private func step(at minute: Int64) async throws {
        try await ReaderScaler(rds: fixture.service, metrics: metrics, logger: ServiceFixture.logger)
            .step("c", now: Timestamp(seconds: (Self.start + minute) * 60 + 1))
    }

    @Test func `a clock that is set back does not prolong the cooldown`() async throws {
        #expect(try await readers(at: -600) == 1)
        #expect(try await readers(at: -595, connections: 25, alarm: "High") == 3)
    }

    @Test func `readers are added and removed with load, but not during the cooldown`() async throws {
        #expect(try await readers(at: 4, connections: 25, alarm: "High") == 1)
        #expect(try await readers(at: 5, connections: 25, alarm: "High") == 3)
        #expect(try await readers(at: 9, connections: 1, alarm: "Low") == 3)
        #expect(try await readers(at: 10, connections: 1, alarm: "Low") == 1)
        #expect(activities.map(\.readers) == [1, 3, 1])
        #expect(fixture.keeper.state.instances["w"] != nil)
    }

    @Test(arguments: [false, true])
    func `no reader is removed while another is in a lost zone`(isUnderWay: Bool) async throws {
        #expect(try await readers(at: 5, connections: 15, alarm: "High") == 2)
        let oldest = try #require(fixture.keeper.state.instances.keys.sorted().first)
        try await fixture.keeper.update { state in
            state.instances[oldest]?.isZoneDown = true
            state.scalableTargets["c"]?.readers = 1...1
            state.scalableTargets["c"]?.activities[0].readers = 1
            if isUnderWay { state.scalableTargets["c"]?.activities[0].ended = nil }
        }
        for minute: Int64 in [20, 30, 40] { try await step(at: minute) }
        #expect(fixture.keeper.state.instances.values.map(\.status) == [.available, .available, .available])
        #expect(activities.map(\.failure) == [isUnderWay ? "The zone of \(oldest) is down." : nil, nil])
    }

    @Test func `readers are added although an upgrade has left the writer a group of another family`() async throws {
        _ = try await fixture.perform("CreateDBParameterGroup", ServiceFixture.parameterGroup("DBParameterGroup", "g"))
        try await fixture.keeper.update { state in
            state.instances["w"]?.parameterGroup = "g"
            for key in state.parameterGroups.keys { state.parameterGroups[key]?.family = "aurora-postgresql14" }
        }
        #expect(try await readers(at: 5, connections: 15, alarm: "High") == 2)
    }

    @Test func `a tag does not make a reader removable`() async throws {
        let tag: AWSValue = ["Key": "application-autoscaling:resourceId", "Value": "cluster:c"]
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("r", "c").with(["Tags": [tag]]))
        try await fixture.keeper.update { $0.scalableTargets["c"]?.readers = 0...0 }
        #expect(try await readers(at: 20) == 1)
        #expect(fixture.keeper.state.instances.keys.sorted() == ["r", "w"])
    }

    @Test func `a scaling activity fails when MaxCapacity drops below its target`() async throws {
        try await fixture.keeper.update { state in
            state.scalableTargets["c"]?.activities[0].readers = 5
            state.scalableTargets["c"]?.activities[0].ended = nil
            state.scalableTargets["c"]?.readers = 1...2
        }
        #expect(try await readers(at: 1) == 1)
        #expect(activities.map(\.failure) == ["MaxCapacity has been lowered."])
    }

    @Test func `a sample taken before the reader count changed is ignored`() async throws {
        try await fixture.keeper.update { $0.scalableTargets["c"]?.policies[0].outCooldownSeconds = 0 }
        #expect(try await readers(at: 1, connections: 20, alarm: "High") == 2)
        #expect(try await readers(at: 2, alarm: "High") == 2)
        #expect(try await readers(at: 2, connections: 15, alarm: "High") == 3)
    }

    @Test func `a renamed cluster keeps its policies`() async throws {
        _ = try await fixture.perform(
            "ModifyDBCluster", ["DBClusterIdentifier": "c", "NewDBClusterIdentifier": "d", "ApplyImmediately": true])
        let state = fixture.keeper.state
        #expect(state.scalableTargets.mapValues(\.policies.count) == ["d": 1])
        #expect(state.alarms.keys.map { $0.contains("cluster:d") } == [true, true])
    }
}
