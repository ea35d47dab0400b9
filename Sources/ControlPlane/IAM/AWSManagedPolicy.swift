// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Policies that AWS has in every account and that modules name by their ARNs, as far as they mean something here.
///
/// They say what AWS's say of the services of the endpoint, and nothing of others.
struct AWSManagedPolicy: Sendable {
    let arn: String
    let description: String
    let policy: IAMPolicy

    var name: String { arn.split(separator: "/").last.map(String.init) ?? arn }
    /// `/service-role/`, or `/` as most have.
    var path: String { "/" + arn.split(separator: "/").dropFirst().dropLast().map { "\($0)/" }.joined() }

    static let administrator = "arn:aws:iam::aws:policy/AdministratorAccess"

    static let all = Dictionary(uniqueKeysWithValues: table.map(make).map { ($0.arn, $0) })

    private static let looks = ["cloudwatch:Describe*", "cloudwatch:Get*", "cloudwatch:List*"]
    private static let logLooks = ["logs:Describe*", "logs:Get*", "logs:List*", "logs:FilterLogEvents"]
    /// What AWS's policies for RDS have of that.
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

    /// Name, description, and what is allowed on everything.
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
            ["rds:*", "pi:*", "application-autoscaling:*"] + looks + streamLooks + networkLooks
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
        ("CloudWatchFullAccess", "Provides full access to CloudWatch.", ["cloudwatch:*", "logs:*"]),
        ("CloudWatchReadOnlyAccess", "Provides read only access to CloudWatch.", looks + logLooks),
        ("CloudWatchLogsReadOnlyAccess", "Provides read only access to CloudWatch Logs.", logLooks),
        ("IAMFullAccess", "Provides full access to IAM.", ["iam:*"]),
        ("IAMReadOnlyAccess", "Provides read only access to IAM.", userLooks),
        // What RDS itself does for its users takes no permission here, so these two only have to be there.
        (
            "service-role/AmazonRDSEnhancedMonitoringRole", "Provides access to Cloudwatch for RDS Enhanced Monitoring",
            ["logs:CreateLogGroup", "logs:PutLogEvents"]
        ),
        (
            "service-role/AmazonRDSDirectoryServiceAccess", "Allows RDS to access Directory Service.",
            ["ds:DescribeDirectories"]
        ),
    ]

    /// Besides, of the secrets that the Data API's console makes all may be done.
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
