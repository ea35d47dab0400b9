// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Testing

@Suite struct PageTests {
    private let fixture: ServiceFixture

    init() async throws { fixture = try await ServiceFixture() }

    /// Fetches all pages of a list, twenty items each, and calls `between` after each page.
    private func pages(
        _ operation: String, _ list: String, _ name: String, between: () async throws -> Void = {}
    ) async throws -> [[String]] {
        var pages: [[String]] = []
        var marker: AWSValue?
        repeat {
            var input: [String: AWSValue] = ["MaxRecords": 20]
            input["Marker"] = marker
            let answer = try await fixture.perform(operation, .structure(input))
            pages.append((answer[list]?.list ?? []).compactMap { $0[name]?.string })
            marker = answer["Marker"]
            try await between()
        } while marker != nil && pages.count < 20
        return pages
    }

    private static func names(_ count: Int, _ prefix: String) -> [String] { (0..<count).map { "\(prefix)\($0 + 100)" } }

    @Test func `clusters and instances are paginated`() async throws {
        for name in Self.names(41, "c") {
            _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster(name))
        }
        let clusters = try await pages("DescribeDBClusters", "DBClusters", "DBClusterIdentifier")
        #expect(clusters.map(\.count) == [20, 20, 1])
        #expect(clusters.flatMap { $0 } == Self.names(41, "c"))
        for (number, name) in Self.names(40, "i").enumerated() {
            _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance(name, "c\(100 + number / 16)"))
        }
        // A full last page is not followed by an empty one.
        let instances = try await pages("DescribeDBInstances", "DBInstances", "DBInstanceIdentifier")
        #expect(instances.map(\.count) == [20, 20])
        #expect(instances.flatMap { $0 } == Self.names(40, "i"))
    }

    @Test func `creating or deleting items between pages does not shift the results`() async throws {
        for name in Self.names(45, "g") {
            _ = try await fixture.perform("CreateDBSubnetGroup", ServiceFixture.subnetGroup(name, 2))
        }
        var isFirst = true
        let found = try await pages("DescribeDBSubnetGroups", "DBSubnetGroups", "DBSubnetGroupName") {
            guard isFirst else { return }
            isFirst = false
            // `default` and g100 to g118 have been listed. Delete the last, and add one that sorts first.
            _ = try await fixture.perform("DeleteDBSubnetGroup", ["DBSubnetGroupName": "g118"])
            _ = try await fixture.perform("CreateDBSubnetGroup", ServiceFixture.subnetGroup("a", 2))
        }
        #expect(found.flatMap { $0 } == ["default"] + Self.names(45, "g"))
    }

    @Test(arguments: ["DBClusterParameterGroup", "DBParameterGroup"])
    func `parameter groups are paginated, including the default ones`(noun: String) async throws {
        for name in Self.names(25, "g") {
            _ = try await fixture.perform("Create\(noun)", ServiceFixture.parameterGroup(noun, name))
        }
        let found = try await pages("Describe\(noun)s", "\(noun)s", "\(noun)Name")
        #expect(found.map(\.count) == [20, 7])
        #expect(Set(found.flatMap { $0 }).count == 27)
    }

    @Test func `filters are applied before pagination`() async throws {
        for name in Self.names(30, "c") {
            _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster(name))
        }
        let answer = try await fixture.perform(
            "DescribeDBClusters",
            [
                "MaxRecords": 20,
                "Filters": [["Name": "db-cluster-id", "Values": ["c129", "C128", "nobody"]]],
            ])
        #expect(answer["DBClusters"]?.list?.compactMap { $0["DBClusterIdentifier"]?.string } == ["c128", "c129"])
        #expect(answer["Marker"] == nil)
    }

    @Test func `proxy endpoints paginate even if one proxy's name is a prefix of another's`() async throws {
        for (proxy, count) in [("p", 10), ("p-ro", 20)] {
            _ = try await fixture.perform("CreateDBProxy", ServiceFixture.proxy(proxy))
            try await fixture.keeper.update { $0.proxies[proxy]?.status = .available }
            for name in Self.names(count, "\(proxy)-e") {
                _ = try await fixture.perform(
                    "CreateDBProxyEndpoint",
                    [
                        "DBProxyName": .string(proxy), "DBProxyEndpointName": .string(name),
                        "VpcSubnetIds": ["subnet-1", "subnet-2"],
                    ])
            }
        }
        let found = try await pages("DescribeDBProxyEndpoints", "DBProxyEndpoints", "DBProxyEndpointName")
        #expect(found.map(\.count) == [20, 12])
        // Both proxies have one that is called `default`.
        #expect(Set(found.flatMap { $0 }).count == 31)
    }
}
