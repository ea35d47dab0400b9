// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
internal import ClientText

package struct EventRecord: StateRecord {
    package static let kind = "event"

    /// Sorts chronologically.
    package var id: String
    package var sourceType: String
    package var source: String
    package var sourceARN: String
    /// `RDS-EVENT-0170`
    package var event: String
    package var categories: [String]
    package var message: String
    package var date: Timestamp
}

extension EventRecord {
    /// The lowest possible identifier for an event at `moment`.
    static func id(at moment: Timestamp) -> String { id(number: moment.milliseconds * 1000) }

    static func id(number: Int64) -> String { number.zeroPadded(to: 20) }
}

package struct EventSubscriptionRecord: StateRecord {
    package static let kind = "eventSubscription"

    package var id: String
    package var topicARN: String
    package var sourceType: String?
    package var sources: [String]
    package var categories: [String]
    package var isEnabled: Bool
    package var created: Timestamp
    package var tags: [Tag]
    /// The latest event that was delivered to the topic or skipped.
    package var delivered: String?
}

extension DesiredState {
    /// Events are kept for this long.
    static let eventSeconds: Int64 = 14 * 86400
    /// Beyond this number, the oldest events are dropped.
    private static let eventsMax = 5000
    /// The minimum interval between events that report the same lasting problem of a cluster.
    private static let troubleSeconds: Int64 = 600

    mutating func note(_ kind: EventKind, cluster: ClusterRecord, account: Account) {
        note(kind, sourceType: "db-cluster", source: cluster.id, arn: account.arn(.cluster, cluster.id))
    }

    /// Records a recurring event at most once every `troubleSeconds`.
    mutating func noteTrouble(_ kind: EventKind, cluster: ClusterRecord, account: Account) {
        let since = Timestamp.now.seconds - Self.troubleSeconds
        // Events share numbers, and the reason after the colon may change with every attempt.
        let subject = kind.message.prefix { $0 != ":" }
        let isKnown = events.values.contains {
            $0.source == cluster.id && $0.message.hasPrefix(subject) && $0.date.seconds > since
                && $0.date >= cluster.created
        }
        if !isKnown { note(kind, cluster: cluster, account: account) }
    }

    mutating func note(_ kind: EventKind, snapshot: SnapshotRecord, account: Account) {
        note(
            kind, sourceType: "db-cluster-snapshot", source: snapshot.id,
            arn: account.arn(.snapshot, snapshot.id))
    }

    mutating func note(_ kind: EventKind, instance: InstanceRecord, account: Account) {
        note(kind, sourceType: "db-instance", source: instance.id, arn: account.arn(.instance, instance.id))
    }

    mutating func note(_ kind: EventKind, group: ParameterGroupRecord, account: Account) {
        note(
            kind, sourceType: "db-parameter-group", source: group.name,
            arn: account.arn(group.level.resourceType, group.name))
    }

    mutating func note(_ kind: EventKind, proxy: ProxyRecord, account: Account) {
        note(kind, sourceType: "db-proxy", source: proxy.id, arn: account.arn(.proxy, proxy.resourceID))
    }

    /// Records the event for every proxy that targets the cluster.
    mutating func note(_ kind: EventKind, proxiesOf cluster: ClusterRecord?, account: Account) {
        guard let cluster else { return }
        for proxy in proxies.values.sorted(by: { $0.id < $1.id }) where proxy.target == .cluster(cluster.resourceID) {
            note(kind, proxy: proxy, account: account)
        }
    }

    private mutating func note(_ kind: EventKind, sourceType: String, source: String, arn: String) {
        let now = Timestamp.now
        let last = events.keys.max().flatMap { Int64($0) } ?? 0
        let id = EventRecord.id(number: max(last + 1, now.milliseconds * 1000))
        events[id] = EventRecord(
            id: id, sourceType: sourceType, source: source, sourceARN: arn, event: kind.id,
            categories: [kind.category], message: kind.message, date: now)
        if events.count > Self.eventsMax, let oldest = events.keys.min() { events[oldest] = nil }
    }

    mutating func dropOldEvents(now: Timestamp) {
        for event in events.values where event.date.seconds < now.seconds - Self.eventSeconds { events[event.id] = nil }
    }
}
