// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Engines
import Foundation
import Testing

/// Engines write statements to downloadable logs, so no statement may contain a password.
@Suite struct MasterPasswordTests {
    /// A directory with a fake MariaDB client that records its statements. It rejects the password `another-one`.
    private static func makeClients() throws -> URL {
        let directory = FileManager.default.temporaryDirectory.appending(path: "\(UUID())")
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        let script = """
            #!/bin/sh
            cat >>"${0%/*}/statements"
            [ "$MYSQL_PWD" != another-one ]

            """
        let program = directory.appending(path: "mariadb")
        try script.write(to: program, atomically: true, encoding: .utf8)
        try FileManager.default.setAttributes([.posixPermissions: 0o755], ofItemAtPath: program.path)
        return directory
    }

    @Test(
        .mustEnd,
        arguments: [
            ("aurora-postgresql", "ALTER ROLE \"app\" PASSWORD 'SCRAM-SHA-256$4096:"),
            (
                "aurora-mysql",
                "ALTER USER 'app'@'%' IDENTIFIED VIA mysql_native_password USING '*1EEF2235F64E6D31AB227996F05BFF83EDEDBF4B'"
            ),
        ])
    func `a new password never appears in a statement`(engine: String, statement: String) async throws {
        let clients = try Self.makeClients()
        defer { try? FileManager.default.removeItem(at: clients) }
        let fixture = try await ServiceFixture { _ in clients.path }
        let plane = ScriptedPlane()
        await plane.acceptStatements(true)
        let more: [String: AWSValue] = ["Engine": .string(engine)]
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c").with(more))
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("i", "c").with(more))
        try await fixture.reconcile(plane) { $0.instances["i"]?.status == .available }
        _ = try await fixture.perform(
            "ModifyDBCluster", ["DBClusterIdentifier": "c", "MasterUserPassword": "another-one"])
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .available }
        let piped = try? String(contentsOf: clients.appending(path: "statements"), encoding: .utf8)
        let said = await plane.statements.joined() + (piped ?? "")
        #expect(said.contains(statement) && !said.contains("another-one"))
        #expect(await plane.passwords == ["c": "another-one"])
    }

    @Test(.mustEnd) func `a change of password that is stuck stays pending, but blocks no other request`() async throws
    {
        let (fixture, plane) = (try await ServiceFixture(), ScriptedPlane())
        func pending() async throws -> AWSValue? {
            let found = try await fixture.perform("DescribeDBClusters", ["DBClusterIdentifier": "c"])["DBClusters"]
            return found?.list?.first?["PendingModifiedValues"]?["MasterUserPassword"]
        }
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("i", "c"))
        try await fixture.reconcile(plane) { $0.instances["i"]?.status == .available }
        _ = try await fixture.perform(
            "ModifyDBCluster", ["DBClusterIdentifier": "c", "MasterUserPassword": "another-one"])
        try await fixture.keeper.update { $0.clusters["c"]?.passwordAsked = Timestamp(seconds: 1) }
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .available }
        _ = try await fixture.perform(
            "CreateDBClusterSnapshot", ["DBClusterIdentifier": "c", "DBClusterSnapshotIdentifier": "s"])
        #expect(try await pending() == "****")

        await plane.acceptStatements(true)
        try await fixture.reconcile(plane) { $0.clusters["c"]?.password == nil }
        #expect(try await pending() == nil)
        #expect(await plane.passwords == ["c": "another-one"])
    }

    /// Password and salt of RFC 7677.
    @Test func `the SCRAM verifier matches the one PostgreSQL would compute`() throws {
        let salt = try #require(Data(base64Encoded: "W22ZaJ0SNY7soEsUEjb6gQ=="))
        #expect(
            PostgresEngine.passwordVerifier(of: "pencil", salt: Array(salt))
                == "SCRAM-SHA-256$4096:W22ZaJ0SNY7soEsUEjb6gQ==$WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY="
                + ":wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU=")
    }
}
