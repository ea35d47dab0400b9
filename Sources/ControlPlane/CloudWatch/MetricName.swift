// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Identifies a metric in the namespace `AWS/RDS` by its name and the resource that it measures.
package struct MetricName: Hashable, Sendable {
    static let namespace = "AWS/RDS"

    /// The supported sets of dimensions. A cluster's metric aggregates those of its instances.
    package enum Scope: Hashable, Sendable {
        case instance(String)
        case cluster(String)
        /// `WRITER` or `READER`.
        case role(String, of: String)
        case proxy(String)
    }

    package var name: String
    package var scope: Scope

    package init(_ name: String, _ scope: Scope) {
        self.name = name
        self.scope = scope
    }

    /// Nil for a namespace or set of dimensions that no metric here uses, and that therefore has no data.
    init?(_ name: String, namespace: String, dimensions: [String: String]) {
        guard namespace == Self.namespace else { return nil }
        self.name = name
        switch (dimensions.count, dimensions["DBClusterIdentifier"]) {
        case (1, let cluster?): scope = .cluster(cluster)
        case (2, let cluster?):
            guard let role = dimensions["Role"] else { return nil }
            scope = .role(role, of: cluster)
        case (1, nil):
            if let instance = dimensions["DBInstanceIdentifier"] {
                scope = .instance(instance)
            } else if let proxy = dimensions["ProxyName"] {
                scope = .proxy(proxy)
            } else {
                return nil
            }
        default: return nil
        }
    }

    var dimensions: [(name: String, value: String)] {
        switch scope {
        case .instance(let id): [("DBInstanceIdentifier", id)]
        case .cluster(let id): [("DBClusterIdentifier", id)]
        case .role(let role, let id): [("DBClusterIdentifier", id), ("Role", role)]
        case .proxy(let id): [("ProxyName", id)]
        }
    }
}

extension Input {
    /// Parses `Dimensions`, rejecting duplicate names.
    func dimensions() throws(AWSError) -> [String: String] {
        var found: [String: String] = [:]
        for dimension in structures("Dimensions") ?? [] {
            guard found.count < 30 else { throw .invalidValue("Dimensions must have at most 30 items.") }
            try dimension.limit(["Name": 255, "Value": 1024])
            let name = dimension.string("Name") ?? ""
            guard found.updateValue(dimension.string("Value") ?? "", forKey: name) == nil else {
                throw .invalidValue("The dimension \(name.prefix(100)) is specified more than once.")
            }
        }
        return found
    }
}

extension MetricName {
    static func list(_ dimensions: [(name: String, value: String)]) -> AWSValue {
        .list(dimensions.map { ["Name": .string($0.name), "Value": .string($0.value)] })
    }
}
