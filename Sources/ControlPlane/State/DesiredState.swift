// SPDX-License-Identifier: Apache-2.0

internal import Foundation

/// Everything requested of the control plane. A value type: a transaction changes a copy, and the difference is stored.
package struct DesiredState: Sendable {
    package var clusters: [String: ClusterRecord] = [:]
    package var instances: [String: InstanceRecord] = [:]
    package var endpoints: [String: ClusterEndpointRecord] = [:]
    package var snapshots: [String: SnapshotRecord] = [:]
    package var retainedBackups: [String: RetainedBackupRecord] = [:]
    package var backtracks: [String: BacktrackRecord] = [:]
    package var proxies: [String: ProxyRecord] = [:]
    package var proxyEndpoints: [String: ProxyEndpointRecord] = [:]
    package var parameterGroups: [String: ParameterGroupRecord] = [:]
    package var subnetGroups: [String: SubnetGroupRecord] = [:]
    package var vpcs: [String: VPCRecord] = [:]
    package var vpcEndpoints: [String: VPCEndpointRecord] = [:]
    package var securityGroups: [String: SecurityGroupRecord] = [:]
    package var events: [String: EventRecord] = [:]
    package var subscriptions: [String: EventSubscriptionRecord] = [:]
    package var catalogs: [String: ParameterCatalogRecord] = [:]
    package var secrets: [String: SecretRecord] = [:]
    package var alarms: [String: AlarmRecord] = [:]
    package var alarmChanges: [String: AlarmChangeRecord] = [:]
    package var identities: [String: IdentityRecord] = [:]
    package var managedPolicies: [String: ManagedPolicyRecord] = [:]
    package var migrations: [String: MigrationRecord] = [:]
    package var globalClusters: [String: GlobalClusterRecord] = [:]
    package var topics: [String: TopicRecord] = [:]
    package var waitingMessages: [String: WaitingMessageRecord] = [:]
    package var logGroups: [String: LogGroupRecord] = [:]
    package var scalableTargets: [String: ScalableTargetRecord] = [:]

    /// One kind of record, with accessors for its table in a `DesiredState`.
    private struct Table: Sendable {
        let kind: String
        let add: @Sendable (StoredDocument, inout DesiredState) throws -> Void
        let changes: @Sendable (_ old: DesiredState, _ new: DesiredState) throws -> [StoreChange]

        init<Record: StateRecord>(_ records: any WritableKeyPath<DesiredState, [String: Record]> & Sendable) {
            kind = Record.kind
            add = { try DesiredState.add($0, to: &$1[keyPath: records]) }
            changes = { try DesiredState.changes($0[keyPath: records], $1[keyPath: records]) }
        }
    }

    private static let tables = [
        Table(\.clusters), Table(\.instances), Table(\.endpoints), Table(\.snapshots), Table(\.retainedBackups),
        Table(\.backtracks), Table(\.proxies), Table(\.proxyEndpoints), Table(\.parameterGroups), Table(\.subnetGroups),
        Table(\.vpcs), Table(\.vpcEndpoints), Table(\.securityGroups), Table(\.events), Table(\.subscriptions),
        Table(\.catalogs), Table(\.secrets),
        Table(\.alarms), Table(\.alarmChanges), Table(\.identities), Table(\.managedPolicies), Table(\.migrations),
        Table(\.globalClusters), Table(\.topics), Table(\.waitingMessages), Table(\.logGroups),
        Table(\.scalableTargets),
    ]

    package init() {}

    /// Throws if a document is of an unknown kind or cannot be decoded.
    package init(_ documents: [StoredDocument]) throws {
        for document in documents {
            guard let table = Self.tables.first(where: { $0.kind == document.key.kind }) else {
                throw ControlError(
                    "the metadata has records of the unknown kind \(document.key.kind)",
                    remedy: "use the newer borealis that wrote them")
            }
            try table.add(document, &self)
        }
        replaceUnknownSecurityGroups()
    }

    private static func add<Record: StateRecord>(
        _ document: StoredDocument, to table: inout [String: Record]
    ) throws {
        do {
            table[document.key.id] = try decode(document.value)
        } catch DecodingError.keyNotFound(let key, _) {
            throw ControlError(
                "the metadata record \(document.key.kind) \(document.key.id) has no \(key.stringValue) field",
                remedy: "use the borealis version that wrote it, or first delete the resource with that version")
        } catch {
            throw ControlError(
                "the metadata record \(document.key.kind) \(document.key.id) is damaged: \(error)",
                remedy: "restore it from a backup")
        }
    }

    private static func decode<Record: StateRecord>(_ value: Data) throws -> Record {
        do {
            return try JSONDecoder().decode(Record.self, from: value)
        } catch DecodingError.keyNotFound {
            // A record with a missing field may have been written by an earlier version.
            var fields = try JSONSerialization.jsonObject(with: value) as? [String: Any] ?? [:]
            Record.upgrade(&fields)
            return try JSONDecoder().decode(Record.self, from: JSONSerialization.data(withJSONObject: fields))
        }
    }

    /// The store changes that turn `old` into this state.
    package func changes(since old: DesiredState) throws -> [StoreChange] {
        try Self.tables.flatMap { try $0.changes(old, self) }
    }

    private static func changes<Record: StateRecord>(
        _ old: [String: Record], _ new: [String: Record]
    ) throws -> [StoreChange] {
        // Tables that were not touched share their storage, which makes this cheap.
        guard old != new else { return [] }
        let encoder = JSONEncoder()
        encoder.outputFormatting = .sortedKeys
        var changes: [StoreChange] = []
        for (id, record) in new where old[id] != record {
            changes.append(.put(StoreKey(kind: Record.kind, id: id), try encoder.encode(record)))
        }
        for id in old.keys where new[id] == nil { changes.append(.remove(StoreKey(kind: Record.kind, id: id))) }
        return changes
    }
}

extension DesiredState {
    /// A cluster's instances, by name.
    func members(of cluster: String) -> [InstanceRecord] {
        instances.values.filter { $0.cluster == cluster }.sorted { $0.id < $1.id }
    }

    /// The cluster that has this name in the data plane.
    func cluster(inPlane id: String) -> ClusterRecord? { clusters.values.first { $0.planeID == id } }

    /// The instance that has this name in the data plane.
    func instance(inPlane id: String) -> InstanceRecord? { instances.values.first { $0.planeID == id } }

    /// Returns a cluster's clone group, creating it for the first clone.
    ///
    /// - Parameter planeID: the cluster's name in the data plane
    mutating func cloneGroup(of planeID: String) -> String? {
        guard let source = cluster(inPlane: planeID) else { return nil }
        let group = source.cloneGroup ?? UUID().uuidString.lowercased()
        clusters[source.id]?.cloneGroup = group
        return group
    }

    /// Whether an instance is a reader that cannot come up until its zone returns. Its cluster does not wait for that.
    func isLostReader(_ instance: InstanceRecord, of cluster: ClusterRecord) -> Bool {
        instance.isZoneDown == true && [.rebooting, .starting, .modifying].contains(instance.status)
            && !isWriter(instance, of: cluster)
    }

    /// Whether a cluster has instances, and all of them but lost readers are available.
    func hasSettledMembers(_ cluster: ClusterRecord) -> Bool {
        let members = members(of: cluster.id)
        return !members.isEmpty && members.allSatisfy { $0.status == .available || isLostReader($0, of: cluster) }
    }

    /// Whether an instance is its cluster's writer, as reported by the data plane. Falls back to the oldest instance.
    func isWriter(_ instance: InstanceRecord, of cluster: ClusterRecord) -> Bool {
        if let writer = cluster.writer, members(of: cluster.id).contains(where: { $0.planeID == writer }) {
            return instance.planeID == writer
        }
        return members(of: cluster.id).min { $0.isOlder(than: $1) }?.id == instance.id
    }
}
