// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Testing

/// Custom endpoints that are missing or in transitional states, which are brief with a real data plane.
@Suite struct EndpointStateTests {
    @Test(arguments: ["ModifyDBClusterEndpoint", "DeleteDBClusterEndpoint"])
    func `an endpoint that is being created cannot be modified or deleted`(operation: String) async throws {
        let fixture = try await ServiceFixture()
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        try await fixture.keeper.update { $0.clusters["c"]?.status = .available }
        let endpoint = try await fixture.perform(
            "CreateDBClusterEndpoint",
            ["DBClusterIdentifier": "c", "DBClusterEndpointIdentifier": "e", "EndpointType": "ANY"])
        #expect(endpoint["Status"]?.string == "creating")
        let error = await #expect(throws: AWSError.self) {
            try await fixture.perform(operation, ["DBClusterEndpointIdentifier": "e"])
        }
        #expect(error?.code == "InvalidDBClusterEndpointStateFault")
    }

    /// An endpoint is briefly in this state whenever an instance in its lists is added or removed.
    @Test func `an endpoint that is being changed can be deleted`() async throws {
        let fixture = try await ServiceFixture()
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        try await fixture.keeper.update { $0.clusters["c"]?.status = .available }
        _ = try await fixture.perform(
            "CreateDBClusterEndpoint",
            ["DBClusterIdentifier": "c", "DBClusterEndpointIdentifier": "e", "EndpointType": "ANY"])
        try await fixture.keeper.update { $0.endpoints["e"]?.status = .modifying }
        let deleted = try await fixture.perform("DeleteDBClusterEndpoint", ["DBClusterEndpointIdentifier": "e"])
        #expect(deleted["Status"]?.string == "deleting")
    }

    /// Terraform waits for the empty list after a deletion, and gives up on an error.
    @Test func `describing a missing endpoint returns an empty list`() async throws {
        let fixture = try await ServiceFixture()
        let found = try await fixture.perform("DescribeDBClusterEndpoints", ["DBClusterEndpointIdentifier": "e"])
        #expect(found["DBClusterEndpoints"]?.list?.isEmpty == true)
    }
}
