// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol

/// Publishes events and alarm changes to their topics. One transaction both queues a message and marks it as sent at
/// its source, so it is queued exactly once. If the topic does not exist, the source keeps it until it expires.
extension DesiredState {
    /// Whether `feedTopics` may have something to do, now or without another change.
    func mayFeedTopics(now: Timestamp) -> Bool {
        !subscriptions.isEmpty || !waitingMessages.isEmpty || !untoldAlarmChanges(now: now).isEmpty
    }

    package mutating func feedTopics(routes: Topics, of account: Account, now: Timestamp) throws {
        let oldest = Timestamp(seconds: now.seconds - Self.messageSeconds)
        for waiting in waitingMessages.values where waiting.message.date < oldest { waitingMessages[waiting.id] = nil }
        for subscription in subscriptions.values
        where subscription.isEnabled && hasTopic(subscription.topicARN, routes: routes) {
            let after = max(
                subscription.delivered ?? EventRecord.id(at: subscription.created), EventRecord.id(at: oldest))
            // Unwanted events count as delivered, or widening the subscription would send them late.
            for event in events.values.filter({ $0.id > after }).sorted(by: { $0.id < $1.id }) {
                if subscription.wants(event) {
                    publish(try TopicMessage(event, of: account), in: subscription.topicARN, routes: routes)
                }
                subscriptions[subscription.id]?.delivered = event.id
            }
        }
        for change in untoldAlarmChanges(now: now) {
            for topic in change.undelivered where hasTopic(topic, routes: routes) {
                publish(try AlarmNotification(change: change, account: account).message(), in: topic, routes: routes)
                alarmChanges[change.id]?.undelivered.removeAll { $0 == topic }
            }
        }
    }

    private func untoldAlarmChanges(now: Timestamp) -> [AlarmChangeRecord] {
        alarmChanges.values.filter { !$0.undelivered.isEmpty && $0.date.seconds >= now.seconds - Self.messageSeconds }
            .sorted { $0.id < $1.id }
    }
}

extension EventSubscriptionRecord {
    /// Whether the subscription matches an event.
    func wants(_ event: EventRecord) -> Bool { wants(event.categories, of: event.sourceType, event.source) }

    /// Whether the subscription would match an event with these categories and this source.
    func wants(_ kinds: [String], of type: String, _ source: String) -> Bool {
        (sourceType == nil || type == sourceType) && (sources.isEmpty || sources.contains(source))
            && (categories.isEmpty || kinds.contains(where: categories.contains))
    }
}
