// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// The AWS managed policies that are relevant here. They exist in every account, and modules refer to them by ARN.
///
/// They approximate AWS's policies for the services that this endpoint offers, and omit other services.
struct AWSManagedPolicy: Sendable {
    let arn: String
    let description: String
    let policy: IAMPolicy

    var name: String { arn.split(separator: "/").last.map(String.init) ?? arn }
    /// `/service-role/`, or `/` for most policies.
    var path: String { "/" + arn.split(separator: "/").dropFirst().dropLast().map { "\($0)/" }.joined() }

    static let administrator = "arn:aws:iam::aws:policy/AdministratorAccess"

    static let all = Dictionary(uniqueKeysWithValues: table.map(make).map { ($0.arn, $0) })

    private static let looks = ["cloudwatch:Describe*", "cloudwatch:Get*", "cloudwatch:List*"]
    private static let logLooks = ["logs:Describe*", "logs:Get*", "logs:List*", "logs:FilterLogEvents"]
    /// The subset of `logLooks` that AWS's RDS policies grant.
    private static let streamLooks = ["logs:DescribeLogStreams", "logs:GetLogEvents"]
    private static let loadLooks = ["pi:Describe*", "pi:Get*", "pi:List*"]
    private static let networkLooks = [
        "ec2:DescribeAvailabilityZones", "ec2:DescribeSecurityGroups", "ec2:DescribeSubnets",
        "ec2:DescribeVpcAttribute",
        "ec2:DescribeVpcs",
    ]
    private static let databaseLooks = ["rds:Describe*", "rds:ListTagsForResource"]
    private static let userLooks = ["iam:Get*", "iam:List*", "iam:Simulate*"]
    private static let topicLooks = ["sns:Get*", "sns:List*"]
    private static let ruleLooks = ["config:Describe*", "config:Get*"]
    private static let keyLooks = ["kms:DescribeKey", "kms:Get*", "kms:List*"]

    /// Name, description, and the actions allowed on all resources.
    private static let table: [(String, String, [String])] = [
        ("AdministratorAccess", "Provides full access to AWS services and resources.", ["*"]),
        (
            "ReadOnlyAccess", "Provides read-only access to AWS services and resources.",
            [databaseLooks, looks, logLooks, loadLooks, userLooks, keyLooks, topicLooks, ruleLooks].flatMap(\.self) + [
                "application-autoscaling:Describe*", "application-autoscaling:List*", "rds:Download*", "ec2:Describe*",
                "cloudtrail:LookupEvents", "secretsmanager:DescribeSecret",
                "secretsmanager:List*",
            ]
        ),
        (
            "SecurityAudit", "Grants access to read security configuration metadata.",
            databaseLooks + userLooks + keyLooks + topicLooks + ruleLooks + [
                "ec2:Describe*", "cloudtrail:LookupEvents", "cloudwatch:Describe*",
            ]
        ),
        (
            "AmazonRDSFullAccess", "Provides full access to Amazon RDS.",
            looks + streamLooks + networkLooks + [
                "rds:*", "pi:*", "application-autoscaling:*", "cloudwatch:PutMetricAlarm", "cloudwatch:DeleteAlarms",
                "sns:ListSubscriptions", "sns:ListTopics", "sns:Publish",
            ]
        ),
        (
            "AmazonRDSReadOnlyAccess", "Provides read only access to Amazon RDS.",
            databaseLooks + looks + streamLooks + networkLooks
        ),
        (
            "AmazonRDSPerformanceInsightsReadOnly", "Read-only policy for Performance Insights.",
            loadLooks + databaseLooks
        ),
        (
            "AmazonRDSDataFullAccess", "Allows full access to use the RDS data APIs and to manage their secrets.",
            [
                "rds-data:*", "secretsmanager:CreateSecret", "secretsmanager:ListSecrets",
                "secretsmanager:GetRandomPassword",
            ]
        ),
        ("SecretsManagerReadWrite", "Provides read/write access to AWS Secrets Manager.", ["secretsmanager:*"]),
        ("AmazonSNSFullAccess", "Provides full access to Amazon SNS.", ["sns:*"]),
        ("AmazonSNSReadOnlyAccess", "Provides read only access to Amazon SNS.", topicLooks),
        (
            "CloudWatchFullAccess", "Provides full access to CloudWatch.",
            ["cloudwatch:*", "logs:*", "sns:*", "iam:GetPolicy", "iam:GetPolicyVersion", "iam:GetRole"]
        ),
        ("CloudWatchReadOnlyAccess", "Provides read only access to CloudWatch.", looks + logLooks),
        ("CloudWatchLogsReadOnlyAccess", "Provides read only access to CloudWatch Logs.", logLooks),
        ("IAMFullAccess", "Provides full access to IAM.", ["iam:*"]),
        ("IAMReadOnlyAccess", "Provides read only access to IAM.", userLooks),
        // RDS needs no permissions here to act on behalf of users, so these two policies only have to exist.
        (
            "service-role/AmazonRDSEnhancedMonitoringRole", "Provides access to Cloudwatch for RDS Enhanced Monitoring",
            ["logs:CreateLogGroup", "logs:PutLogEvents"]
        ),
        (
            "service-role/AmazonRDSDirectoryServiceAccess", "Allows RDS to access Directory Service.",
            ["ds:DescribeDirectories"]
        ),
    ]

    /// An extra statement that grants full access to the secrets that the Data API console creates.
    private static let dataSecrets = """
        ,{"Effect":"Allow","Action":"secretsmanager:*","Resource":"arn:aws:secretsmanager:*:*:secret:rds-db-credentials/*"}
        """

    private static func make(_ name: String, _ description: String, _ actions: [String]) -> AWSManagedPolicy {
        let list = actions.map { "\"\($0)\"" }.joined(separator: ",")
        let statement = #"{"Effect":"Allow","Action":[\#(list)],"Resource":"*"}"#
        let more = name == "AmazonRDSDataFullAccess" ? dataSecrets : ""
        let text = #"{"Version":"2012-10-17","Statement":[\#(statement)\#(more)]}"#
        guard let policy = try? IAMPolicy(text) else {
            preconditionFailure("the table has no valid policy for \(name)")
        }
        return AWSManagedPolicy(arn: "arn:aws:iam::aws:policy/\(name)", description: description, policy: policy)
    }
}
