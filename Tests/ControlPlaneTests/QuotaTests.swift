// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Testing

/// Quotas. There is no data plane, so requests are recorded but not carried out.
@Suite struct QuotaTests {
    private let fixture: ServiceFixture

    init() async throws { fixture = try await ServiceFixture() }

    /// Repeats an operation until it is refused.
    /// - Returns: how often it succeeded, and the code of the refusal
    private func count(_ operation: String, _ input: (Int) -> AWSValue) async throws -> (count: Int, code: String) {
        for number in 0..<1000 {
            do { _ = try await fixture.perform(operation, input(number)) } catch let error as AWSError {
                return (number, error.code)
            }
        }
        return (1000, "")
    }

    private func quota(_ name: String) async throws -> Int {
        let answer = try await fixture.perform("DescribeAccountAttributes", [:])
        let found = answer["AccountQuotas"]?.list?.first { $0["AccountQuotaName"]?.string == name }
        return try #require(found?["Max"]?.integer)
    }

    @Test func `the cluster quota is enforced`() async throws {
        let (count, code) = try await count("CreateDBCluster") { ServiceFixture.cluster("c-\($0)") }
        #expect(code == "DBClusterQuotaExceededFault")
        #expect(count == (try await quota("DBClusters")))
    }

    @Test func `a snapshot that inherited too many tags allows removing tags but not adding them`() async throws {
        let tags = { (prefix: String) in AWSValue.list((0..<30).map { ["Key": .string("\(prefix)\($0)")] }) }
        let cluster = ServiceFixture.cluster("c").with(["CopyTagsToSnapshot": true, "Tags": tags("own")])
        _ = try await fixture.perform("CreateDBCluster", cluster)
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("i", "c"))
        let plane = ScriptedPlane()
        try await fixture.reconcile(plane) { $0.instances["i"]?.status == .available }
        _ = try await fixture.perform(
            "CreateDBClusterSnapshot", ["DBClusterIdentifier": "c", "DBClusterSnapshotIdentifier": "s"])
        try await fixture.reconcile(plane) { $0.snapshots["s"]?.status == .available }
        let copy: AWSValue = ["SourceDBClusterSnapshotIdentifier": "s", "TargetDBClusterSnapshotIdentifier": "t"]
        let made = try await fixture.perform(
            "CopyDBClusterSnapshot", copy.with(["CopyTags": true, "Tags": tags("new")]))
        let named: AWSValue = ["ResourceName": try #require(made["DBClusterSnapshot"]?["DBClusterSnapshotArn"])]
        await #expect(throws: AWSError.self) {
            try await fixture.perform("AddTagsToResource", named.with(["Tags": [["Key": "more"]]]))
        }
        _ = try await fixture.perform("RemoveTagsFromResource", named.with(["TagKeys": ["own0"]]))
        #expect(try await fixture.perform("ListTagsForResource", named)["TagList"]?.list?.count == 59)
    }

    @Test func `instances are limited to sixteen per cluster and by the region's quota`() async throws {
        let all = try await quota("DBInstances")
        var made = 0
        for number in 0... {
            _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c-\(number)"))
            let (count, code) = try await count("CreateDBInstance") {
                ServiceFixture.instance("i-\(number)-\($0)", "c-\(number)")
            }
            made += count
            #expect(code == "InstanceQuotaExceeded")
            guard count == 16 else { break }
        }
        #expect(made == all)
    }

    @Test(arguments: ["DBClusterParameterGroup", "DBParameterGroup"])
    func `the parameter group quota is enforced at each level`(noun: String) async throws {
        let (count, code) = try await count("Create\(noun)") { ServiceFixture.parameterGroup(noun, "g-\($0)") }
        #expect(code == "DBParameterGroupQuotaExceeded")
        #expect(count == (try await quota("\(noun)s")))
        let copy = try await self.count("Copy\(noun)") { _ in
            [
                "Source\(noun)Identifier": "g-0", "Target\(noun)Identifier": "copy", "Target\(noun)Description": "d",
            ]
        }
        #expect(copy == (0, "DBParameterGroupQuotaExceeded"))
    }

    @Test func `the quotas on subnet groups and subnets per group are enforced`() async throws {
        let (count, code) = try await count("CreateDBSubnetGroup") { ServiceFixture.subnetGroup("g-\($0)", 2) }
        #expect(code == "DBSubnetGroupQuotaExceeded")
        #expect(count == (try await quota("DBSubnetGroups")))
        let most = try await quota("SubnetsPerDBSubnetGroup")
        _ = try await fixture.perform("ModifyDBSubnetGroup", ServiceFixture.subnetGroup("g-0", most))
        let error = await #expect(throws: AWSError.self) {
            try await fixture.perform("ModifyDBSubnetGroup", ServiceFixture.subnetGroup("g-0", most + 1))
        }
        #expect(error?.code == "DBSubnetQuotaExceededFault")
    }

    @Test func `the snapshot quota is enforced`() async throws {
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        try await fixture.keeper.update { state in
            state.clusters["c"]?.status = .available
            state.clusters["c"]?.isUnfilled = nil
        }
        let (count, code) = try await count("CreateDBClusterSnapshot") {
            ["DBClusterIdentifier": "c", "DBClusterSnapshotIdentifier": .string("s-\($0)")]
        }
        #expect(code == "SnapshotQuotaExceeded")
        #expect(count == (try await quota("ManualClusterSnapshots")))
    }

    @Test func `the event subscription quota is enforced`() async throws {
        let (count, code) = try await count("CreateEventSubscription") {
            ServiceFixture.subscription("s-\($0)")
        }
        #expect(code == "EventSubscriptionQuotaExceeded")
        #expect(count == (try await quota("EventSubscriptions")))
    }

    @Test func `a resource is limited to fifty tags`() async throws {
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        let (count, code) = try await count("AddTagsToResource") {
            [
                "ResourceName": "arn:aws:rds:us-east-1:123456789012:cluster:c",
                "Tags": [["Key": .string("k-\($0)"), "Value": "v"]],
            ]
        }
        #expect((count, code) == (50, "InvalidParameterValue"))
    }

    @Test(arguments: [(50, nil), (51, "InvalidParameterValue")])
    func `a resource is made with fifty tags at most`(count: Int, code: String?) async throws {
        let tags = AWSValue.list((0..<count).map { ["Key": .string("k-\($0)"), "Value": "v"] })
        let input = ServiceFixture.cluster("c").with(["Tags": tags])
        do {
            _ = try await fixture.perform("CreateDBCluster", input)
            #expect(code == nil)
        } catch let error as AWSError { #expect(error.code == code) }
    }

    @Test func `the quotas on proxies and endpoints per proxy are enforced`() async throws {
        let proxies = try await count("CreateDBProxy") { ServiceFixture.proxy("p-\($0)") }
        #expect(proxies == (20, "DBProxyQuotaExceededFault"))
        try await fixture.keeper.update { $0.proxies["p-0"]?.status = .available }
        let endpoints = try await count("CreateDBProxyEndpoint") {
            [
                "DBProxyName": "p-0", "DBProxyEndpointName": .string("e-\($0)"),
                "VpcSubnetIds": ["subnet-1", "subnet-2"],
            ]
        }
        #expect(endpoints == (20, "DBProxyEndpointQuotaExceededFault"))
    }

    @Test func `a parameter group name that exists at both levels is a valid event source`() async throws {
        let made: AWSValue = [
            "SubscriptionName": "s", "SnsTopicArn": "arn:aws:sns:us-east-1:123456789012:t",
            "SourceType": "db-parameter-group", "SourceIds": ["default.aurora-mysql10.11"],
        ]
        let answer = try await fixture.perform("CreateEventSubscription", made)
        #expect(answer["EventSubscription"]?["Status"] == "topic-not-exist")
    }
}
