// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Testing

/// IAM operations and their effect on callers.
@Suite struct IAMTests {
    private static let account = "arn:aws:iam::123456789012"
    private static let readOnly = "arn:aws:iam::aws:policy/AmazonRDSReadOnlyAccess"

    private let fixture: ServiceFixture

    init() async throws { fixture = try await ServiceFixture() }

    @discardableResult
    private func perform(_ operation: String, _ input: AWSValue) async throws -> AWSValue {
        try await fixture.iam.perform(operation, input)
    }

    private func refusal(_ operation: String, _ input: AWSValue) async -> String? {
        await #expect(throws: AWSError.self) { try await perform(operation, input) }?.code
    }

    private static func policy(_ action: String, _ effect: String = "Allow", on resource: String = "*") -> AWSValue {
        .string(
            #"{"Version":"2012-10-17","Statement":{"Effect":"\#(effect)","Action":"\#(action)","Resource":"\#(resource)"}}"#
        )
    }

    /// Creates a user with a key, and returns a function that resolves the key to its principal.
    private func caller(_ name: String) async throws -> @Sendable () -> Principal? {
        try await perform("CreateUser", ["UserName": .string(name)])
        let made = try await perform("CreateAccessKey", ["UserName": .string(name)])
        let signer = SignatureV4.Signer(
            accessKey: try #require(made["AccessKey"]?["AccessKeyId"]?.string), region: "us-east-1", service: "rds")
        let callers = fixture.callers
        return { callers.principal(of: signer) }
    }

    /// The resource policy's owner, principal and effect, the effect of ada's own policy, and the expected result.
    private static let meetings: [(ResourcePolicy.Owner, String, String, String?, Refusal?)] = [
        (.key, "root", "Allow", "Allow", nil), (.key, "root", "Allow", nil, .notAllowedByIdentity),
        (.key, "user/ada", "Allow", nil, nil), (.key, "user/ada", "Allow", "Deny", .forbiddenByIdentity),
        (.key, "user/bob", "Allow", "Allow", .notAllowedByResource),
        (.key, "root", "Deny", "Allow", .forbiddenByResource),
        (.key, "root", "Perhaps", "Allow", .notAllowedByResource),
        (.topic, "user/bob", "Allow", "Allow", nil), (.topic, "user/ada", "Allow", nil, nil),
        (.topic, "root", "Allow", nil, .notAllowedByIdentity),
        (.topic, "user/ada", "Deny", "Allow", .forbiddenByResource),
        (.role, "root", "Allow", "Allow", nil), (.role, "user/ada", "Allow", nil, .notTrusted),
        (.role, "user/bob", "Allow", "Allow", .notTrusted),
    ]

    @Test(arguments: meetings)
    func `resource and identity policies combine as on AWS`(
        owner: ResourcePolicy.Owner, named: String, effect: String, own: String?, expected: Refusal?
    ) async throws {
        let ada = try await caller("ada")
        if let own {
            try await perform(
                "PutUserPolicy", ["UserName": "ada", "PolicyName": "p", "PolicyDocument": Self.policy("*", own)])
        }
        let what = owner == .role ? "" : #","Resource":"*""#
        let policy = ResourcePolicy(
            of: owner,
            #"{"Statement":{"Effect":"\#(effect)","Principal":{"AWS":"\#(Self.account):\#(named)"},"Action":"*"\#(what)}}"#
        )
        let request = IAMPolicy.Request("any:Thing", on: "*")
        #expect(policy.refusal(of: request, to: try #require(ada()), in: Account()) == expected)
    }

    @Test func `the policies of a user and the user's groups all apply`() async throws {
        let ada = try await caller("ada")
        #expect(ada()?.decide("rds:DescribeDBClusters") == .notAllowed)
        try await perform("AttachUserPolicy", ["UserName": "ada", "PolicyArn": .string(Self.readOnly)])
        #expect(ada()?.decide("rds:DescribeDBClusters") == .allowed && ada()?.decide("kms:ListKeys") == .notAllowed)
        try await perform("CreateGroup", ["GroupName": "team"])
        try await perform("AddUserToGroup", ["GroupName": "team", "UserName": "ada"])
        try await perform(
            "PutGroupPolicy", ["GroupName": "team", "PolicyName": "p", "PolicyDocument": Self.policy("kms:*")])
        #expect(ada()?.decide("kms:ListKeys") == .allowed)
        try await perform(
            "PutUserPolicy", ["UserName": "ada", "PolicyName": "p", "PolicyDocument": Self.policy("*:List*", "Deny")])
        #expect(ada()?.decide("kms:ListKeys") == .forbidden)
        try await perform("RemoveUserFromGroup", ["GroupName": "team", "UserName": "ada"])
        #expect(ada()?.decide("kms:DescribeKey") == .notAllowed)
    }

    @Test func `the default version of a managed policy applies`() async throws {
        let ada = try await caller("ada")
        let made = try await perform("CreatePolicy", ["PolicyName": "own", "PolicyDocument": Self.policy("rds:*")])
        let arn = try #require(made["Policy"]?["Arn"])
        try await perform("AttachUserPolicy", ["UserName": "ada", "PolicyArn": arn])
        let second: AWSValue = ["PolicyArn": arn, "PolicyDocument": Self.policy("kms:*")]
        try await perform("CreatePolicyVersion", second)
        #expect(ada()?.decide("rds:DescribeDBClusters") == .allowed)
        try await perform("SetDefaultPolicyVersion", ["PolicyArn": arn, "VersionId": "v2"])
        #expect(ada()?.decide("rds:DescribeDBClusters") == .notAllowed && ada()?.decide("kms:ListKeys") == .allowed)
        #expect(await refusal("DeletePolicyVersion", ["PolicyArn": arn, "VersionId": "v2"]) == "DeleteConflict")
        #expect(await refusal("DeletePolicy", ["PolicyArn": arn]) == "DeleteConflict")
        for _ in 3...5 { try await perform("CreatePolicyVersion", second) }
        #expect(await refusal("CreatePolicyVersion", second) == "LimitExceeded")
        try await perform("DeletePolicyVersion", ["PolicyArn": arn, "VersionId": "v5"])
        // Version numbers are not reused.
        #expect(try await perform("CreatePolicyVersion", second)["PolicyVersion"]?["VersionId"] == "v6")
    }

    @Test func `an inactive key does not authenticate, and must be deleted before its user`() async throws {
        let ada = try await caller("ada")
        let keys = try await perform("ListAccessKeys", ["UserName": "ada"])["AccessKeyMetadata"]?.list
        let key = try #require(keys?.first?["AccessKeyId"])
        #expect(try fixture.callers.secret(of: key.string ?? "", token: nil)?.utf8.count == 40)
        try await perform("UpdateAccessKey", ["UserName": "ada", "AccessKeyId": key, "Status": "Inactive"])
        #expect(ada() == nil)
        #expect(try fixture.callers.secret(of: key.string ?? "", token: nil) == nil)
        #expect(await refusal("DeleteUser", ["UserName": "ada"]) == "DeleteConflict")
        try await perform("DeleteAccessKey", ["UserName": "ada", "AccessKeyId": key])
        try await perform("DeleteUser", ["UserName": "ada"])
        #expect(await refusal("GetUser", ["UserName": "ada"]) == "NoSuchEntity")
    }

    @Test func `a group that is renamed keeps its members`() async throws {
        let ada = try await caller("ada")
        try await perform("CreateGroup", ["GroupName": "team"])
        try await perform("AttachGroupPolicy", ["GroupName": "team", "PolicyArn": .string(Self.readOnly)])
        try await perform("AddUserToGroup", ["GroupName": "team", "UserName": "ada"])
        try await perform("UpdateGroup", ["GroupName": "team", "NewGroupName": "crew"])
        #expect(ada()?.decide("rds:DescribeDBClusters") == .allowed)
        #expect(try await perform("GetGroup", ["GroupName": "crew"])["Users"]?.list?.count == 1)
        #expect(await refusal("DeleteGroup", ["GroupName": "crew"]) == "DeleteConflict")
    }

    @Test(
        arguments: [
            ("CreateUser", ["UserName": "ADA"], "EntityAlreadyExists"),
            ("CreateUser", ["UserName": "a b"], "ValidationError"),
            ("CreateUser", ["UserName": "b", "Path": "team"], "ValidationError"),
            (
                "CreateUser", ["UserName": "b", "PermissionsBoundary": "arn:aws:iam::aws:policy/ReadOnlyAccess"],
                "InvalidParameterCombination"
            ),
            (
                "AttachUserPolicy", ["UserName": "ada", "PolicyArn": "arn:aws:iam::aws:policy/AmazonS3FullAccess"],
                "NoSuchEntity"
            ),
            (
                "DetachUserPolicy", ["UserName": "ada", "PolicyArn": "arn:aws:iam::aws:policy/ReadOnlyAccess"],
                "NoSuchEntity"
            ),
            (
                "PutUserPolicy", ["UserName": "ada", "PolicyName": "p", "PolicyDocument": "{}"],
                "MalformedPolicyDocument"
            ),
            ("GetUserPolicy", ["UserName": "ada", "PolicyName": "p"], "NoSuchEntity"),
            ("DeletePolicy", ["PolicyArn": "arn:aws:iam::aws:policy/AdministratorAccess"], "AccessDenied"),
            (
                "CreateRole", ["RoleName": "r", "AssumeRolePolicyDocument": policy("sts:AssumeRole")],
                "MalformedPolicyDocument"
            ),
        ] as [(String, AWSValue, String)])
    func `invalid requests fail with AWS's error codes`(operation: String, input: AWSValue, code: String) async throws {
        try await perform("CreateUser", ["UserName": "ada"])
        let before = fixture.keeper.version
        #expect(await refusal(operation, input) == code)
        #expect(fixture.keeper.version == before)
    }

    @Test func `a user is limited to two keys, ten groups and ten attached policies`() async throws {
        try await perform("CreateUser", ["UserName": "ada"])
        for _ in 0..<2 { try await perform("CreateAccessKey", ["UserName": "ada"]) }
        #expect(await refusal("CreateAccessKey", ["UserName": "ada"]) == "LimitExceeded")
        for number in 0...10 {
            let name = AWSValue.string("x\(number)")
            try await perform("CreateGroup", ["GroupName": name])
            let policy = try await perform(
                "CreatePolicy", ["PolicyName": name, "PolicyDocument": Self.policy("rds:*")])
            let joining: AWSValue = ["UserName": "ada", "GroupName": name]
            let attaching: AWSValue = ["UserName": "ada", "PolicyArn": policy["Policy"]?["Arn"] ?? ""]
            guard number == 10 else {
                try await perform("AddUserToGroup", joining)
                try await perform("AttachUserPolicy", attaching)
                continue
            }
            #expect(await refusal("AddUserToGroup", joining) == "LimitExceeded")
            #expect(await refusal("AttachUserPolicy", attaching) == "LimitExceeded")
        }
    }

    @Test func `pagination returns each user exactly once`() async throws {
        let names = (0..<5).map { "u\($0)" }
        for name in names.shuffled() { try await perform("CreateUser", ["UserName": .string(name)]) }
        var (found, marker): ([String], AWSValue?) = ([], nil)
        repeat {
            let input = AWSValue.structure(["MaxItems": 2].merging(marker.map { ["Marker": $0] } ?? [:]) { $1 })
            let page = try await perform("ListUsers", input)
            found += (page["Users"]?.list ?? []).compactMap { $0["UserName"]?.string }
            marker = page["Marker"]
            #expect(page["IsTruncated"]?.boolean == (marker != nil))
        } while marker != nil
        #expect(found == names)
    }

    @Test func `a policy determines which database users a token can log in as`() async throws {
        let names = ["app", "ada", "web"]
        let ada = try await caller("ada")
        for (resource, expected) in [
            ("arn:aws:rds-db:*:*:dbuser:*/*", names), ("arn:aws:rds-db:*:*:dbuser:prx-1/${aws:username}", ["ada"]),
            ("arn:aws:rds-db:us-east-1:123456789012:dbuser:prx-1/web", ["web"]),
            ("arn:aws:rds-db:*:*:dbuser:prx-2/*", []),
        ] {
            let policy = Self.policy("rds-db:connect", on: resource)
            try await perform("PutUserPolicy", ["UserName": "ada", "PolicyName": "p", "PolicyDocument": policy])
            #expect(ada()?.databaseUsers(names, of: "prx-1", in: Account()) == expected)
        }
    }

    @Test func `a principal's policies can be simulated`() async throws {
        try await perform("CreateUser", ["UserName": "ada", "Path": "/team/"])
        try await perform(
            "PutUserPolicy", ["UserName": "ada", "PolicyName": "p", "PolicyDocument": Self.policy("rds:Describe*")])
        let answer = try await perform(
            "SimulatePrincipalPolicy",
            [
                "PolicySourceArn": .string("\(Self.account):user/team/ada"),
                "ActionNames": ["rds:DescribeDBClusters", "rds:DeleteDBCluster"],
                "PolicyInputList": [Self.policy("rds:Delete*", "Deny")],
            ])
        #expect(answer["EvaluationResults"]?.list?.map { $0["EvalDecision"] } == ["allowed", "explicitDeny"])
    }
}

extension Principal {
    fileprivate func decide(_ action: String) -> IAMPolicy.Decision { decide(IAMPolicy.Request(action, on: "*")) }
}
