// SPDX-License-Identifier: Apache-2.0

/// The types of resources in RDS's ARNs, `arn:aws:rds:REGION:ACCOUNT:TYPE:NAME`.
///
/// See <https://docs.aws.amazon.com/service-authorization/latest/reference/list_amazonrds.html>.
enum RDSResourceType: String, CaseIterable {
    case cluster
    case globalCluster = "global-cluster"
    case instance = "db"
    case snapshot = "cluster-snapshot"
    case clusterParameters = "cluster-pg"
    case instanceParameters = "pg"
    case subnetGroup = "subgrp"
    case endpoint = "cluster-endpoint"
    case proxy = "db-proxy"
    case proxyEndpoint = "db-proxy-endpoint"
    case targetGroup = "target-group"
    case subscription = "es"
}

extension ParameterGroupRecord.Level {
    var resourceType: RDSResourceType { self == .cluster ? .clusterParameters : .instanceParameters }
}

extension Account {
    /// A global cluster's ARN has no region.
    func arn(_ type: RDSResourceType, _ name: String) -> String {
        "arn:aws:rds:\(type == .globalCluster ? "" : region):\(id):\(type.rawValue):\(name)"
    }

    /// The inverse of `arn`. Nil for any other text, such as an ARN of another region or account.
    func resource(inARN text: String) -> (type: RDSResourceType, name: String)? {
        RDSResourceType.allCases.lazy.compactMap { type in name(of: type, inARN: text).map { (type, $0) } }.first
    }

    /// Nil unless the text is the ARN of a resource of that type, in this region and account.
    func name(of type: RDSResourceType, inARN text: String) -> String? {
        let prefix = arn(type, "")
        return text.hasPrefix(prefix) ? String(text.dropFirst(prefix.count)) : nil
    }
}
