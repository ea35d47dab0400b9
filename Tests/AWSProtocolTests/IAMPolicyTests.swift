// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import Testing

@Suite struct IAMPolicyTests {
    private static let account = "arn:aws:rds:us-east-1:123456789012"
    private static let shop = "\(account):cluster:shop"

    /// - Parameter statement: without its `Effect`
    private static func policy(allowing statement: String, version: String = "2012-10-17") throws -> IAMPolicy {
        try IAMPolicy(#"{"Version": "\#(version)", "Statement": {"Effect": "Allow", \#(statement)}}"#)
    }

    @Test(
        arguments: [
            (#""Action": "*", "Resource": "*""#, "rds:DeleteDBCluster", shop, true),
            (#""Action": "rds:Describe*", "Resource": "*""#, "rds:DescribeDBClusters", "*", true),
            (#""Action": "RDS:describe*", "Resource": "*""#, "rds:DescribeDBClusters", "*", true),
            (#""Action": "rds:Describe*", "Resource": "*""#, "rds:DeleteDBCluster", "*", false),
            (#""Action": "rds:Describe", "Resource": "*""#, "rds:DescribeDBClusters", "*", false),
            (#""Action": "rds:*DB*s", "Resource": "*""#, "rds:DescribeDBClusters", "*", true),
            (#""Action": "rds:*DB*s", "Resource": "*""#, "rds:DeleteDBCluster", "*", false),
            (#""Action": ["kms:*", "rds:St?pDBCluster"], "Resource": "*""#, "rds:StopDBCluster", shop, true),
            (#""Action": ["kms:*", "rds:St?pDBCluster"], "Resource": "*""#, "rds:StartDBCluster", shop, false),
            (#""NotAction": "kms:*", "Resource": "*""#, "rds:StopDBCluster", shop, true),
            (#""NotAction": ["kms:*", "rds:Stop*"], "Resource": "*""#, "rds:StopDBCluster", shop, false),
            (#""Action": "rds:*", "Resource": "\#(shop)""#, "rds:StopDBCluster", shop, true),
            (#""Action": "rds:*", "Resource": "\#(shop)""#, "rds:StopDBCluster", "\(shop)-2", false),
            (#""Action": "rds:*", "Resource": "\#(shop)""#, "rds:StopDBCluster", "\(account):cluster:Shop", false),
            (#""Action": "rds:*", "Resource": "\#(shop)""#, "rds:DescribeDBClusters", "*", false),
            (#""Action": "rds:*", "Resource": "arn:aws:rds:*:*:cluster:s*p""#, "rds:StopDBCluster", shop, true),
            (#""Action": "rds:*", "Resource": "arn:aws:rds:*:*:cluster:*""#, "rds:StopDBCluster", shop, true),
            (#""Action": "rds:*", "Resource": "arn:aws:rds:*:*:db:*""#, "rds:StopDBCluster", shop, false),
            (#""Action": "rds:*", "NotResource": "\#(shop)""#, "rds:StopDBCluster", shop, false),
            (#""Action": "rds:*", "NotResource": "\#(shop)""#, "rds:StopDBCluster", "\(shop)-2", true),
        ] as [(String, String, String, Bool)])
    func `a statement matches by action and resource`(
        statement: String, action: String, resource: String, isAllowed: Bool
    ) throws {
        let decision = try Self.policy(allowing: statement).decide(.init(action, on: resource))
        #expect(decision == (isAllowed ? .allowed : .notAllowed))
    }

    @Test func `an explicit deny overrides an allow in either order`() throws {
        let allow = #"{"Sid": "All", "Effect": "Allow", "Action": "*", "Resource": "*"}"#
        let deny = #"{"Effect": "Deny", "Action": "rds:Delete*", "Resource": "\#(Self.shop)"}"#
        for statements in ["\(allow), \(deny)", "\(deny), \(allow)"] {
            let policy = try IAMPolicy(#"{"Id": "p", "Statement": [\#(statements)]}"#)
            #expect(policy.decide(.init("rds:DeleteDBCluster", on: Self.shop)) == .forbidden)
            #expect(policy.decide(.init("rds:StopDBCluster", on: Self.shop)) == .allowed)
            #expect(policy.decide(.init("rds:DeleteDBCluster", on: "\(Self.shop)-2")) == .allowed)
        }
    }

    // MARK: - Conditions

    /// At noon of 2026-06-01.
    private static let context: [String: [String]] = [
        "aws:username": ["ci"], "aws:sourceip": ["10.1.2.3"], "aws:currenttime": ["2026-06-01T12:00:00.000Z"],
        "aws:epochtime": ["1780315200"], "aws:securetransport": ["false"], "aws:tagkeys": ["team", "cost"],
        "aws:principalarn": ["arn:aws:iam::123456789012:user/ci"], "aws:requesttag/cost": ["7"],
        "iam:policyarn": ["arn:aws:iam::123456789012:policy/own/:policy/approved-/all"],
    ]

    @Test(
        arguments: [
            (#"{}"#, true),
            (#"{"StringEquals": {"aws:username": "ci"}}"#, true),
            (#"{"StringEquals": {"AWS:UserName": ["cd", "ci"]}}"#, true),
            (#"{"StringEquals": {"aws:username": "CI"}}"#, false),
            (#"{"StringEquals": {"aws:username": "c*"}}"#, false),
            (#"{"ArnLike": {"iam:PolicyARN": "arn:aws:iam::*:policy/approved-*"}}"#, false),
            (#"{"ArnNotLike": {"iam:PolicyARN": "arn:aws:iam::*:policy/approved-*"}}"#, true),
            (#"{"ArnLike": {"iam:PolicyARN": "arn:*:iam::*:policy/own/*/all"}}"#, true),
            (#"{"ArnLike": {"iam:PolicyARN": "arn:aws:*"}}"#, true),
            (#"{"ArnLike": {"aws:username": "ci:*"}}"#, false),
            (#"{"StringEquals": {"aws:username": "ci", "aws:requesttag/Cost": "8"}}"#, false),
            (#"{"StringEquals": {"aws:username": "ci"}, "Bool": {"aws:SecureTransport": "true"}}"#, false),
            (#"{"StringNotEquals": {"aws:username": "cd"}}"#, true),
            (#"{"StringNotEquals": {"aws:username": ["cd", "ci"]}}"#, false),
            (#"{"StringEqualsIgnoreCase": {"aws:username": "CI"}}"#, true),
            (#"{"StringNotEqualsIgnoreCase": {"aws:username": "CI"}}"#, false),
            (#"{"StringLike": {"aws:username": "c*"}}"#, true),
            (#"{"StringNotLike": {"aws:username": "?"}}"#, true),
            (#"{"ArnLike": {"aws:PrincipalArn": "arn:aws:iam::*:user/c?"}}"#, true),
            (#"{"ArnNotEquals": {"aws:PrincipalArn": "arn:aws:iam::123456789012:user/ci"}}"#, false),
            (#"{"NumericEquals": {"aws:RequestTag/cost": 7.0}}"#, true),
            (#"{"NumericNotEquals": {"aws:RequestTag/cost": "7"}}"#, false),
            (#"{"NumericLessThan": {"aws:RequestTag/cost": "7"}}"#, false),
            (#"{"NumericLessThanEquals": {"aws:RequestTag/cost": "7"}}"#, true),
            (#"{"NumericGreaterThan": {"aws:RequestTag/cost": "6"}}"#, true),
            (#"{"NumericGreaterThanEquals": {"aws:username": "6"}}"#, false),
            (#"{"DateGreaterThan": {"aws:CurrentTime": "2026-06-01T11:59:59Z"}}"#, true),
            (#"{"DateLessThan": {"aws:CurrentTime": "2026-06-01"}}"#, false),
            (#"{"DateLessThanEquals": {"aws:CurrentTime": 1780315200}}"#, true),
            (#"{"DateNotEquals": {"aws:EpochTime": "2026-06-01T12:00:00Z"}}"#, false),
            (#"{"Bool": {"aws:SecureTransport": false}}"#, true),
            (#"{"Bool": {"aws:SecureTransport": "true"}}"#, false),
            (#"{"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}}"#, true),
            (#"{"IpAddress": {"aws:SourceIp": ["2001:db8::/32", "10.1.2.3"]}}"#, true),
            (#"{"IpAddress": {"aws:SourceIp": "10.1.2.128/25"}}"#, false),
            (#"{"NotIpAddress": {"aws:SourceIp": "0.0.0.0/0"}}"#, false),
            (#"{"NotIpAddress": {"aws:SourceIp": "10.1.2.2/32"}}"#, true),
        ] as [(String, Bool)])
    func `a condition is evaluated against the request context`(condition: String, holds: Bool) throws {
        #expect(try Self.isAllowed(if: condition) == holds)
    }

    @Test(
        arguments: [
            (#"{"StringEquals": {"rds:Absent": "x"}}"#, false),
            (#"{"StringEqualsIfExists": {"rds:Absent": "x"}}"#, true),
            (#"{"StringEqualsIfExists": {"aws:username": "x"}}"#, false),
            (#"{"StringNotEquals": {"rds:Absent": "x"}}"#, true),
            (#"{"NotIpAddress": {"rds:Absent": "10.0.0.0/8"}}"#, true),
            (#"{"Bool": {"rds:Absent": "false"}}"#, false),
            (#"{"BoolIfExists": {"rds:Absent": "false"}}"#, true),
            (#"{"Null": {"rds:Absent": "true"}}"#, true),
            (#"{"Null": {"rds:Absent": false}}"#, false),
            (#"{"Null": {"aws:username": "false"}}"#, true),
        ] as [(String, Bool)])
    func `a missing context key equals no value`(condition: String, holds: Bool) throws {
        #expect(try Self.isAllowed(if: condition) == holds)
    }

    @Test(
        arguments: [
            (#"{"ForAnyValue:StringEquals": {"aws:TagKeys": ["team", "zone"]}}"#, true),
            (#"{"ForAnyValue:StringEquals": {"aws:TagKeys": "zone"}}"#, false),
            (#"{"ForAnyValue:StringNotEquals": {"aws:TagKeys": "team"}}"#, true),
            (#"{"ForAnyValue:StringEquals": {"rds:Absent": "team"}}"#, false),
            (#"{"ForAllValues:StringEquals": {"aws:TagKeys": ["team", "cost", "zone"]}}"#, true),
            (#"{"ForAllValues:StringEquals": {"aws:TagKeys": "team"}}"#, false),
            (#"{"ForAllValues:StringLike": {"aws:TagKeys": ["t*", "c*"]}}"#, true),
            (#"{"ForAllValues:StringEquals": {"rds:Absent": "team"}}"#, true),
        ] as [(String, Bool)])
    func `ForAnyValue and ForAllValues compare multivalued keys`(condition: String, holds: Bool) throws {
        #expect(try Self.isAllowed(if: condition) == holds)
    }

    private static func isAllowed(if condition: String) throws -> Bool {
        let policy = try policy(allowing: #""Action": "*", "Resource": "*", "Condition": \#(condition)"#)
        return policy.decide(.init("rds:StopDBCluster", on: shop, context: context)) == .allowed
    }

    @Test(
        arguments: [
            ("cluster:${aws:username}-*", "cluster:ci-1", true),
            ("cluster:${aws:username}-*", "cluster:cd-1", false),
            ("cluster:${rds:Absent}", "cluster:", false),
            ("cluster:${rds:Absent, 'none'}", "cluster:none", true),
            ("cluster:${*}", "cluster:shop", false),
            ("cluster:${*}", "cluster:*", true),
        ] as [(String, String, Bool)])
    func `a policy variable expands to its key's value`(pattern: String, resource: String, isAllowed: Bool) throws {
        let statement = #""Action": "rds:*", "Resource": "\#(Self.account):\#(pattern)""#
        let request = IAMPolicy.Request("rds:StopDBCluster", on: "\(Self.account):\(resource)", context: Self.context)
        #expect(try Self.policy(allowing: statement).decide(request) == (isAllowed ? .allowed : .notAllowed))
        // The older policy language has no variables.
        #expect(try Self.policy(allowing: statement, version: "2008-10-17").decide(request) == .notAllowed)
    }

    @Test func `wildcards in a variable's value are literal`() throws {
        let policy = try Self.policy(allowing: #""Action": "*", "Resource": "arn:aws:rds:*:*:cluster:${aws:username}""#)
        let request = IAMPolicy.Request("rds:StopDBCluster", on: Self.shop, context: ["aws:username": ["*"]])
        #expect(policy.decide(request) == .notAllowed)
    }

    @Test(arguments: [("abab", true), ("aba", false)])
    func `a repeated variable can make up the whole text`(text: String, isAllowed: Bool) throws {
        let policy = try Self.policy(
            allowing: #""Action": "*", "Resource": "*", "Condition": {"StringLike": {"a:text": "${a:b}*${a:b}"}}"#)
        let request = IAMPolicy.Request("rds:StopDBCluster", on: "*", context: ["a:b": ["ab"], "a:text": [text]])
        #expect((policy.decide(request) == .allowed) == isAllowed)
    }

    @Test func `evaluation in advance assumes the worst about conditions`() throws {
        let condition = #""Condition": {"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}}"#
        let all = #""Action": "*", "Resource": "*""#
        let allowed = #"{"Effect": "Allow", \#(all)}"#
        let request = IAMPolicy.Request("rds-db:connect", on: "*", context: Self.context, isAhead: true)
        let cases: [(String, IAMPolicy.Decision)] = [
            (allowed, .allowed), (#"{"Effect": "Allow", \#(all), \#(condition)}"#, .notAllowed),
            (#"\#(allowed), {"Effect": "Deny", \#(all), \#(condition)}"#, .forbidden),
        ]
        for (statements, expected) in cases {
            #expect(try IAMPolicy(#"{"Statement": [\#(statements)]}"#).decide(request) == expected)
        }
    }

    // MARK: - Documents that are refused

    @Test(
        arguments: [
            ("", "line 1"), ("{\n  \"Statement\": }", "line 2"), ("[]", ""), (#"{"Version": "2012-10-17"}"#, ""),
            (#"{"Version": "2026-01-01", "Statement": []}"#, "Version"), (#"{"Statement": []}"#, "Statement"),
            (#"{"Statement": [{"Effect": "allow", "Action": "*", "Resource": "*"}]}"#, "Statement[0].Effect"),
            (#"{"Statement": {"Effect": "Deny", "Effect": "Allow", "Action": "*", "Resource": "*"}}"#, "line 1"),
            (#"{"Statement": {"Effect": "Allow", "Action": "*", "Resource": "*"}, "Statements": []}"#, ""),
        ] as [(String, String)])
    func `an invalid document's error gives the location`(text: String, path: String) {
        let error = #expect(throws: IAMPolicy.Invalid.self) { try IAMPolicy(text) }
        #expect(error?.path == path)
    }

    @Test(
        arguments: [
            (#""Action": "*""#, ""), (#""Resource": "*""#, ""),
            (#""Action": "*", "NotAction": "kms:*", "Resource": "*""#, ""),
            (#""Action": "*", "Resource": "*", "Principal": "*""#, ""),
            (#""Action": [], "Resource": "*""#, ".Action"), (#""Action": "Describe*", "Resource": "*""#, ".Action"),
            (#""Action": "*", "NotResource": "shop""#, ".NotResource"),
            (#""Action": "*", "Resource": "arn:aws:rds:cluster:shop""#, ".Resource"),
            (#""Action": "*", "Resource": "arn:aws:rds:*:*:cluster:${aws:username""#, ".Resource"),
            (#""Action": "*", "Resource": "*", "Condition": []"#, ".Condition"),
        ] as [(String, String)])
    func `malformed statement elements are refused`(statement: String, path: String) {
        let error = #expect(throws: IAMPolicy.Invalid.self) { try Self.policy(allowing: statement) }
        #expect(error?.path == "Statement\(path)")
    }

    @Test(
        arguments: [
            ("StringEqual", "aws:username", "ci", false), ("BinaryEquals", "aws:username", "QUI=", false),
            ("NullIfExists", "aws:username", "true", false), ("ForSomeValues:Bool", "aws:username", "true", false),
            ("StringEquals", "username", "ci", true), ("Bool", "aws:SecureTransport", "yes", true),
            ("NumericEquals", "rds:Piops", "many", true), ("DateLessThan", "aws:CurrentTime", "tomorrow", true),
            ("IpAddress", "aws:SourceIp", "10.0.0.0/33", true), ("NotIpAddress", "aws:SourceIp", "localhost", true),
        ] as [(String, String, String, Bool)])
    func `an unrecognized condition is refused, not ignored`(
        name: String, key: String, value: String, isOperator: Bool
    ) {
        let condition = #""Condition": {"\#(name)": {"\#(key)": "\#(value)"}}"#
        let error = #expect(throws: IAMPolicy.Invalid.self) {
            try Self.policy(allowing: #""Action": "*", "Resource": "*", \#(condition)"#)
        }
        #expect(error?.path == "Statement.Condition.\(name)" + (isOperator ? ".\(key)" : ""))
    }

    @Test(
        arguments: [
            (#""*""#, true), (#"{"AWS": "*"}"#, true), (#"{"AWS": ["arn:aws:iam::1:user/b", "123456789012"]}"#, true),
            (#"{"AWS": "210987654321"}"#, false), (#"{"Service": "rds.amazonaws.com"}"#, false),
        ])
    func `a trust policy applies to the principals it names`(principal: String, isAllowed: Bool) throws {
        let statement = #"{"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": \#(principal)}"#
        let policy = try IAMPolicy(#"{"Statement": \#(statement)}"#, kind: .trust)
        var request = IAMPolicy.Request("sts:AssumeRole", on: "arn:aws:iam::123456789012:role/r")
        request.principals = ["*", "123456789012", "arn:aws:iam::123456789012:user/ada"]
        #expect(policy.decide(request) == (isAllowed ? .allowed : .notAllowed))
    }

    @Test(arguments: [
        #", "Principal": {"AWS": "ada"}"#, #", "Principal": {}"#, "", #", "Principal": "*", "Resource": "*""#,
    ])
    func `a trust policy needs a valid principal and cannot name a resource`(rest: String) {
        #expect(throws: IAMPolicy.Invalid.self) {
            try IAMPolicy(#"{"Statement": {"Effect": "Allow", "Action": "sts:AssumeRole"\#(rest)}}"#, kind: .trust)
        }
    }

    @Test func `across several policies, any allow grants access and any deny overrides it`() throws {
        let reading = try Self.policy(allowing: #""Action": "rds:Describe*", "Resource": "*""#)
        let forbidding = try IAMPolicy(
            #"{"Statement": {"Effect": "Deny", "Action": "*", "Resource": "\#(Self.shop)"}}"#)
        let policies = [reading, forbidding]
        #expect(policies.decide(IAMPolicy.Request("rds:DescribeDBClusters", on: "*")) == .allowed)
        #expect(policies.decide(IAMPolicy.Request("rds:DescribeDBClusters", on: Self.shop)) == .forbidden)
        #expect(policies.decide(IAMPolicy.Request("kms:ListKeys", on: "*")) == .notAllowed)
        #expect([IAMPolicy]().decide(IAMPolicy.Request("kms:ListKeys", on: "*")) == .notAllowed)
    }
}
