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
        /// The name of what the caller may have given by its resource id.
        var dBClusterIdentifier: String?
        var dBInstanceIdentifier: String?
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
        "dBClusterIdentifier": clusterType,
        "sourceDBClusterIdentifier": clusterType,
        "newDBClusterIdentifier": clusterType,
        "dBInstanceIdentifier": instanceType,
        "newDBInstanceIdentifier": instanceType,
        "dBClusterSnapshotIdentifier": snapshotType,
        "snapshotIdentifier": snapshotType,
        "sourceDBClusterSnapshotIdentifier": snapshotType,
        "targetDBClusterSnapshotIdentifier": snapshotType,
        "globalClusterIdentifier": "AWS::RDS::GlobalCluster",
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
    private static let rdsPrefix = "AWS::RDS::"
    private static let clusterType = "AWS::RDS::DBCluster"
    private static let instanceType = "AWS::RDS::DBInstance"
    private static let snapshotType = "AWS::RDS::DBClusterSnapshot"
    /// For parameters that take the ARN of any resource, by the part before its name.
    private static let typesInARNs = [
        "cluster": "DBCluster", "db": "DBInstance", "cluster-snapshot": "DBClusterSnapshot",
        "cluster-endpoint": "DBClusterEndpoint", "cluster-pg": "DBClusterParameterGroup", "pg": "DBParameterGroup",
        "subgrp": "DBSubnetGroup", "es": "EventSubscription", "global-cluster": "GlobalCluster",
    ].mapValues { rdsPrefix + $0 }

    /// The resources that the call names, each once.
    package var resources: [(type: String, name: String)] {
        var found = (requestParameters ?? [:]).compactMap { parameter, value in
            value.text.flatMap { resource(parameter, $0) }
        }
        if let key = responseElements?.keyMetadata { found.append((Self.keyType, key.keyId)) }
        if let group = responseElements?.groupId, eventSource == "ec2.amazonaws.com" {
            found.append((Self.groupType, group))
        }
        if let name = responseElements?.dBInstanceIdentifier {
            found.append((Self.instanceType, name))
        } else if let name = responseElements?.dBClusterIdentifier {
            found.append((Self.clusterType, name))
        }
        var seen: Set<[String]> = []
        return found.filter { seen.insert([$0.type, $0.name]).inserted }.sorted { $0 < $1 }
    }

    /// Whether the call names this resource.
    func names(_ text: String) -> Bool {
        resources.contains { $0.name == ($0.type.hasPrefix(Self.rdsPrefix) ? Self.rdsResource(text).name : text) }
    }

    private func resource(_ parameter: String, _ text: String) -> (type: String, name: String)? {
        let takesARN = ["resourceArn", "resourceName"].contains(parameter)
        let known = Self.resourceTypes[parameter]
        guard takesARN || known != nil else { return nil }
        // Some SNS parameters share their names with those of other services.
        if eventSource == "sns.amazonaws.com" { return (Self.topicType, text) }
        let rds = Self.rdsResource(text)
        return (known ?? rds.type).map { ($0, $0.hasPrefix(Self.rdsPrefix) ? rds.name : text) }
    }

    /// RDS accepts a name in any case or as an ARN, which must not hide a call from a search. A name may have colons.
    private static func rdsResource(_ text: String) -> (type: String?, name: String) {
        let parts = text.split(separator: ":", maxSplits: 6, omittingEmptySubsequences: false)
        guard text.hasPrefix("arn:aws:rds:"), parts.count == 7 else { return (nil, text.lowercased()) }
        return (typesInARNs[String(parts[5])], parts[6].lowercased())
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
        return attributes.allSatisfy { Self.has(event, $0.key, $0.value) }
    }

    func begins(after day: String) -> Bool { start.map { Timestamp($0).day > day } ?? false }
    func ends(before day: String) -> Bool { end.map { Timestamp($0).day < day } ?? false }

    private static func has(_ event: AuditEvent, _ attribute: Attribute, _ value: String) -> Bool {
        switch attribute {
        case .id: event.eventID == value
        case .name: event.eventName == value
        case .source: event.eventSource == value
        case .readOnly: "\(event.readOnly)" == value
        case .user: event.user == value
        case .accessKey: event.accessKey == value
        case .resourceType: event.resources.contains { $0.type == value }
        case .resourceName: event.names(value)
        }
    }
}
