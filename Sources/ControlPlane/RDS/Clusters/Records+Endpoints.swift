// SPDX-License-Identifier: Apache-2.0

/// The desired state of a custom endpoint.
package struct ClusterEndpointRecord: StateRecord {
    package static let kind = "clusterEndpoint"

    package enum Kind: String, Codable, Sendable {
        case reader = "READER"
        case writer = "WRITER"
        case any = "ANY"
    }

    package var id: String
    /// `cluster-endpoint-` and 26 letters and digits.
    package var resourceID: String
    package var cluster: String
    package var type: Kind
    package var status = ResourceStatus.creating
    /// The member instances; empty for all except `excluded`. Names of deleted instances stay in both lists.
    package var members: [String] = []
    package var excluded: [String] = []
    /// The endpoint's address, once the data plane reports it.
    package var host: String?
    package var tags: [Tag]

    init(id: String, resourceID: String, cluster: String, type: Kind, tags: [Tag]) {
        self.id = id
        self.resourceID = resourceID
        self.cluster = cluster
        self.type = type
        self.tags = tags
    }
}

extension DesiredState {
    /// Updates the member lists of a cluster's endpoints when one of its instances is renamed. Another cluster's lists
    /// may have the name too, from an instance that it has deleted.
    mutating func renameMember(_ old: String, of cluster: String, to new: String) {
        for endpoint in endpoints.values where endpoint.cluster == cluster {
            endpoints[endpoint.id]?.members.rename(old, to: new)
            endpoints[endpoint.id]?.excluded.rename(old, to: new)
        }
        renameSource("db-instance", from: old, to: new)
        tellEndpoints(of: new)
    }

    /// Marks the endpoints that list `instance` to be resent to the data plane, which has its own instance names.
    /// Needed when the name now refers to another instance, or to none.
    mutating func tellEndpoints(of instance: String) {
        for endpoint in endpoints.values
        where endpoint.status == .available && (endpoint.members + endpoint.excluded).contains(instance) {
            endpoints[endpoint.id]?.status = .modifying
        }
    }

    /// Updates event subscriptions when a source is renamed. A deleted source stays in their lists, as at AWS.
    mutating func renameSource(_ type: String, from old: String, to new: String) {
        for subscription in subscriptions.values where subscription.sourceType == type {
            subscriptions[subscription.id]?.sources.rename(old, to: new)
        }
    }
}

extension [String] {
    /// `new` may be listed already, as the name of a deleted resource.
    fileprivate mutating func rename(_ old: String, to new: String) {
        guard old != new, contains(old) else { return }
        self = filter { $0 != new }.map { $0 == old ? new : $0 }
    }
}
