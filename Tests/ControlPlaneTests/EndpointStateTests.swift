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

    @Test(.mustEnd) func `renaming an instance changes only the lists of its own cluster`() async throws {
        let (fixture, plane) = (try await ServiceFixture(), ScriptedPlane())
        for name in ["c", "d"] {
            _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster(name))
            _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("\(name)1", name))
            try await fixture.reconcile(plane) { $0.instances["\(name)1"]?.status == .available }
            _ = try await fixture.perform(
                "CreateDBClusterEndpoint",
                [
                    "DBClusterIdentifier": .string(name), "DBClusterEndpointIdentifier": .string(name),
                    "EndpointType": "ANY",
                ])
        }
        // The lists keep the names of deleted instances.
        try await fixture.keeper.update { state in
            for name in ["c", "d"] { state.endpoints[name]?.excluded = ["new", "c1"] }
        }
        _ = try await fixture.perform(
            "ModifyDBInstance",
            ["DBInstanceIdentifier": "c1", "NewDBInstanceIdentifier": "new", "ApplyImmediately": true])
        #expect(fixture.keeper.state.endpoints.mapValues(\.excluded) == ["c": ["new"], "d": ["new", "c1"]])
    }

    /// Terraform waits for the empty list after a deletion, and gives up on an error.
    @Test func `describing a missing endpoint returns an empty list`() async throws {
        let fixture = try await ServiceFixture()
        let found = try await fixture.perform("DescribeDBClusterEndpoints", ["DBClusterEndpointIdentifier": "e"])
        #expect(found["DBClusterEndpoints"]?.list?.isEmpty == true)
    }
}
