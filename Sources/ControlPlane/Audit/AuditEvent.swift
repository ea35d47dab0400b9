// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
package import Foundation

/// A record as it is read again.
package struct AuditEvent: Decodable, Sendable {
    private enum CodingKeys: String, CodingKey {
        case eventID, eventName, eventSource, eventTime, eventCategory, readOnly, sourceIPAddress, userIdentity
        case errorCode, requestParameters, responseElements
    }

    /// A parameter, if it is a text.
    private struct Text: Decodable {
        var text: String?

        init(from decoder: any Decoder) throws { text = try? decoder.singleValueContainer().decode(String.self) }
    }

    private struct Answer: Decodable {
        struct Key: Decodable { var keyId: String }
        /// Of a new master key, which gets its name there.
        var keyMetadata: Key?
        /// So does a new security group.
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
    /// All of it.
    package private(set) var json = ""

    /// Nil for a line that is no record.
    init?(_ line: Data) {
        guard let event = try? JSONDecoder().decode(AuditEvent.self, from: line) else { return nil }
        self = event
        json = String(decoding: line, as: UTF8.self)
    }

    /// `root`, or the name of a user or of a role's session; nil for a caller who has no key.
    package var user: String? { userIdentity.type == "Root" ? "root" : userIdentity.userName }

    package var accessKey: String? { userIdentity.accessKeyId }

    /// Whether it is about a region and not about what is in a database.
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

    /// What the call was about, as its parameters name it.
    package var resources: [(type: String, name: String)] {
        var found = (requestParameters ?? [:]).compactMap { parameter, value -> (type: String, name: String)? in
            guard let type = Self.resourceTypes[parameter], let name = value.text else { return nil }
            // SNS has parameters that are called like those of others.
            if eventSource == "sns.amazonaws.com" { return (Self.topicType, name) }
            // The end of a cluster's ARN is the name that it has in other calls.
            guard parameter == Self.resourceARN else { return (type, name) }
            return (type, String(name.split(separator: ":").last ?? ""))
        }
        if let key = responseElements?.keyMetadata { found.append((Self.keyType, key.keyId)) }
        // A deletion has it in both places.
        if let group = responseElements?.groupId, !found.contains(where: { $0.name == group }) {
            found.append((Self.groupType, group))
        }
        return found.sorted { $0.type < $1.type }
    }
}

/// What to look for in a trail.
package struct AuditQuery: Sendable {
    /// What CloudTrail can look for, by its names.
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
    /// Whether calls of the Data API are looked at as well.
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
