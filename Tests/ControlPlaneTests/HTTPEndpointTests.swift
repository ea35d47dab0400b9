// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Testing

@Suite struct HTTPEndpointTests {
    @Test func `the Data API endpoint can be toggled only while the cluster is available`() async throws {
        let fixture = try await ServiceFixture()
        let made = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        let name = try #require(made["DBCluster"]?["DBClusterArn"])
        let resource: AWSValue = ["ResourceArn": name]
        let error = await #expect(throws: AWSError.self) {
            try await fixture.perform("EnableHttpEndpoint", resource)
        }
        #expect(error?.code == "InvalidResourceStateFault")
        try await fixture.keeper.update { $0.clusters["c"]?.status = .available }
        for (operation, isEnabled) in [("EnableHttpEndpoint", true), ("DisableHttpEndpoint", false)] {
            let answer = try await fixture.perform(operation, resource)
            #expect(answer["HttpEndpointEnabled"]?.boolean == isEnabled)
            let found = try await fixture.perform("DescribeDBClusters", [:])["DBClusters"]?.list?.first
            #expect(found?["HttpEndpointEnabled"]?.boolean == isEnabled)
        }
    }
}
