// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Foundation
import Testing

/// The operations behind `borealis access-key`, and the users that earlier versions kept in a file.
@Suite struct AccessKeysTests {
    private static let reading = #"{"Statement": {"Effect": "Allow", "Action": "rds:Describe*", "Resource": "*"}}"#

    private let fixture: ServiceFixture
    private let service: AccessKeyService

    init() async throws {
        fixture = try await ServiceFixture()
        service = AccessKeyService(callers: fixture.callers)
    }

    private func rights(of user: String) async throws -> String? {
        let users = try await service.perform("ListUsers", [:])["users"]?.list
        return users?.first { $0["name"]?.string == user }?["rights"]?.string
    }

    @Test func `a user has full access until given a policy, which outlives the user's keys`() async throws {
        let made = try await service.perform("CreateKey", ["userName": "ci"])
        #expect(try await rights(of: "ci") == "everything")
        _ = try await service.perform("SetPolicy", ["userName": "ci", "policy": .string(Self.reading)])
        _ = try await service.perform("Delete", ["keyOrUser": made["accessKeyId"] ?? ""])
        #expect(try await service.perform("GetPolicy", ["userName": "ci"]) == ["policy": .string(Self.reading)])
        let again = try await service.perform("CreateKey", ["userName": "ci"])
        #expect(again["rights"] == "what policies allow")
        _ = try await service.perform("SetPolicy", ["userName": "ci"])
        #expect(try await rights(of: "ci") == "everything")
        _ = try await service.perform("Delete", ["keyOrUser": "ci"])
        #expect(try await rights(of: "ci") == nil)
    }

    @Test func `a user created through the IAM API has no permissions, even with a key`() async throws {
        _ = try await fixture.iam.perform("CreateUser", ["UserName": "new"])
        _ = try await service.perform("CreateKey", ["userName": "new"])
        #expect(try await rights(of: "new") == "nothing")
    }

    @Test func `a policy that is not valid changes nothing`() async throws {
        let wrong: AWSValue = ["userName": "ci", "policy": #"{"Statement": {"Effect": "Allow"}}"#]
        let error = await #expect(throws: AWSError.self) { try await service.perform("CreateKey", wrong) }
        #expect(error?.message.contains("Statement must have either Action or NotAction") == true)
        #expect(fixture.keeper.state.identities.isEmpty)
    }

    @Test func `users from an earlier version are imported only once`() async throws {
        let box = SecretBox(key: Data(repeating: 7, count: 32))
        var fields = try #require(
            JSONSerialization.jsonObject(with: JSONEncoder().encode(AccessKeys.make(endpoint: ""))) as? [String: Any])
        fields["users"] = ["ci", "reader"].map {
            ["name": $0, "accessKeyId": "AKIA\($0)", "secretAccessKey": "secret of \($0)"]
        }
        fields["policies"] = ["reader": Self.reading]
        let old = try JSONDecoder().decode(AccessKeys.self, from: JSONSerialization.data(withJSONObject: fields))
        try await fixture.keeper.takeOver(old, box)
        #expect(try await rights(of: "ci") == "everything")
        #expect(try await rights(of: "reader") == "what policies allow")
        #expect(try fixture.callers.secret(of: "AKIAci", token: nil) == "secret of ci")
        _ = try await service.perform("Delete", ["keyOrUser": "ci"])
        // Another control plane may still have the file as it was.
        let keeper = try await StateKeeper(store: fixture.store)
        try await keeper.takeOver(old, box)
        #expect(keeper.state.identities.keys.sorted() == ["user:reader"])
    }
}
