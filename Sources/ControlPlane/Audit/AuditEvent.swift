// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
package import Foundation

/// An audit record as read back from the trail.
package struct AuditEvent: Decodable, Sendable {
    private enum CodingKeys: String, CodingKey {
        case eventID, eventName, eventSource, eventTime, eventCategory, readOnly, sourceIPAddress, userIdentity
        case errorCode, requestParameters, responseElements
    }

    /// A parameter's value, if it is a string.
    private struct Text: Decodable {
        var text: String?

        init(from decoder: any Decoder) throws { text = try? decoder.singleValueContainer().decode(String.self) }
    }

    private struct Answer: Decodable {
        struct Key: Decodable { var keyId: String }
        /// Identifies a new master key, whose id appears only in the response.
        var keyMetadata: Key?
        /// Identifies a new security group, for the same reason.
        var groupId: String?
    }

    package let eventID: String
    package let eventName: String
    package let eventSource: String
    /// ISO 8601, in UTC.
    package let eventTime: String
    private let eventCategory: String
    package let readOnly: Bool
    package let sourceIPAddress: String
    package let errorCode: String?
    private let userIdentity: AuditRecord.Identity
    private let requestParameters: [String: Text]?
    private let responseElements: Answer?
    /// The complete record.
    package private(set) var json = ""

    /// Nil if the line is not a valid record.
    init?(_ line: Data) {
        guard let event = try? JSONDecoder().decode(AuditEvent.self, from: line) else { return nil }
        self = event
        json = String(decoding: line, as: UTF8.self)
    }

    /// `root`, a user name or a role session name; nil for an unauthenticated caller.
    package var user: String? { userIdentity.type == "Root" ? "root" : userIdentity.userName }

    package var accessKey: String? { userIdentity.accessKeyId }

    /// Whether the event concerns the region rather than a database's contents.
    var isManagement: Bool { eventCategory == AuditRecord.management }

    var time: Timestamp { Timestamp(iso8601: eventTime) ?? Timestamp(seconds: 0) }

    private static let resourceTypes = [
        "dBClusterIdentifier": "AWS::RDS::DBCluster",
        "dBInstanceIdentifier": "AWS::RDS::DBInstance",
        "dBClusterSnapshotIdentifier": "AWS::RDS::DBClusterSnapshot",
        "dBClusterEndpointIdentifier": "AWS::RDS::DBClusterEndpoint",
        "dBClusterParameterGroupName": "AWS::RDS::DBClusterParameterGroup",
        "dBParameterGroupName": "AWS::RDS::DBParameterGroup",
        "dBSubnetGroupName": "AWS::RDS::DBSubnetGroup",
        "dBProxyName": "AWS::RDS::DBProxy",
        "dBProxyEndpointName": "AWS::RDS::DBProxyEndpoint",
        "subscriptionName": "AWS::RDS::EventSubscription",
        "secretId": "AWS::SecretsManager::Secret",
        "name": "AWS::SecretsManager::Secret",
        "keyId": keyType,
        "targetKeyId": keyType,
        resourceARN: "AWS::RDS::DBCluster",
        "aliasName": "AWS::KMS::Alias",
        "groupId": groupType,
        "subnetId": "AWS::EC2::Subnet",
        "vpcEndpointId": "AWS::EC2::VPCEndpoint",
        "userName": "AWS::IAM::User",
        "roleName": "AWS::IAM::Role",
        "policyArn": "AWS::IAM::Policy",
        "topicArn": topicType,
    ]
    private static let groupType = "AWS::EC2::SecurityGroup"
    private static let keyType = "AWS::KMS::Key"
    private static let topicType = "AWS::SNS::Topic"
    private static let resourceARN = "resourceArn"

    /// The resources that the call's parameters name.
    package var resources: [(type: String, name: String)] {
        var found = (requestParameters ?? [:]).compactMap { parameter, value -> (type: String, name: String)? in
            guard let type = Self.resourceTypes[parameter], let name = value.text else { return nil }
            // Some SNS parameters share their names with those of other services.
            if eventSource == "sns.amazonaws.com" { return (Self.topicType, name) }
            // The last component of a cluster's ARN is the name that other calls use.
            guard parameter == Self.resourceARN else { return (type, name) }
            return name.hasPrefix("arn:aws:rds:") ? (type, String(name.split(separator: ":").last ?? "")) : nil
        }
        if let key = responseElements?.keyMetadata { found.append((Self.keyType, key.keyId)) }
        // A deletion names the group in both the request and the response.
        if let group = responseElements?.groupId, eventSource == "ec2.amazonaws.com",
            !found.contains(where: { $0.name == group })
        {
            found.append((Self.groupType, group))
        }
        return found.sorted { $0.type < $1.type }
    }
}

/// What to look for in a trail.
package struct AuditQuery: Sendable {
    /// CloudTrail's lookup attributes.
    package enum Attribute: String, Sendable {
        case id = "EventId"
        case name = "EventName"
        case source = "EventSource"
        case readOnly = "ReadOnly"
        case user = "Username"
        case accessKey = "AccessKeyId"
        case resourceType = "ResourceType"
        case resourceName = "ResourceName"
    }

    package var attributes: [Attribute: String] = [:]
    /// Both ends are included, to the second.
    package var start: Date?
    package var end: Date?
    /// Only calls that were refused or failed.
    package var hasError = false
    /// Whether to include Data API calls.
    package var hasData = true

    package init() {}

    func admits(_ event: AuditEvent) -> Bool {
        let seconds = event.time.seconds
        if let start, Timestamp(start).seconds > seconds { return false }
        if let end, Timestamp(end).seconds < seconds { return false }
        if hasError, event.errorCode == nil { return false }
        if !hasData, !event.isManagement { return false }
        return attributes.allSatisfy { Self.values(of: $0.key, event).contains($0.value) }
    }

    func begins(after day: String) -> Bool { start.map { Timestamp($0).day > day } ?? false }
    func ends(before day: String) -> Bool { end.map { Timestamp($0).day < day } ?? false }

    private static func values(of attribute: Attribute, _ event: AuditEvent) -> [String] {
        switch attribute {
        case .id: [event.eventID]
        case .name: [event.eventName]
        case .source: [event.eventSource]
        case .readOnly: ["\(event.readOnly)"]
        case .user: event.user.map { [$0] } ?? []
        case .accessKey: event.accessKey.map { [$0] } ?? []
        case .resourceType: event.resources.map(\.type)
        case .resourceName: event.resources.map(\.name)
        }
    }
}
