// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation
internal import Logging
internal import Synchronization

/// Tells those who subscribed to events of them, by HTTP, in the shape that SNS gives to its HTTP subscribers.
///
/// A subscription's events go out one after the other, oldest first. What has been delivered is noted with the
/// subscription after the receiver's answer, so every message comes at least once, and again after a crash in between; its
/// `MessageId` is the same then. A receiver that does not take a message gets it again, after 1 s, 2 s and so on up to 30 s,
/// for as long as the event is younger than an hour. An answer 4xx other than 408 and 429 says that it will never take it.
actor EventDelivery {
    private static let ageSecondsMax: Int64 = 3600
    private static let interval: Duration = .milliseconds(100)
    /// Without a subscription there is nothing to look for.
    private static let idleInterval: Duration = .seconds(60)
    /// Deliveries under way at a time.
    private static let deliveriesMax = 20

    private let keeper: StateKeeper
    private let topics: TopicFile
    private let account: Account
    private let logger: Logger
    /// By subscription.
    private var receivers = Receivers()

    init(keeper: StateKeeper, topics: TopicFile, account: Account, logger: Logger) {
        self.keeper = keeper
        self.topics = topics
        self.account = account
        self.logger = logger
    }

    /// Until the task is cancelled.
    func run() async {
        await withDiscardingTaskGroup { group in
            while !Task.isCancelled {
                let seen = keeper.version
                for (subscription, topic, event) in due() {
                    receivers.begin(subscription.id)
                    group.addTask { await self.deliver(event, of: subscription, to: topic) }
                }
                if keeper.state.subscriptions.isEmpty {
                    await keeper.awaitChange(since: seen, for: Self.idleInterval)
                } else {
                    try? await Task.sleep(for: Self.interval)
                }
            }
        }
    }

    private func due() -> [(EventSubscriptionRecord, Topics.Topic, EventRecord)] {
        let state = keeper.state
        guard !state.subscriptions.isEmpty else { return [] }
        let topics = topics.current
        let oldest = EventRecord.id(at: Timestamp(seconds: Timestamp.now.seconds - Self.ageSecondsMax))
        var found: [(EventSubscriptionRecord, Topics.Topic, EventRecord)] = []
        for subscription in state.subscriptions.values.sorted(by: { $0.id < $1.id }) {
            guard receivers.busy.count + found.count < Self.deliveriesMax else { break }
            guard subscription.isEnabled, receivers.isFree(subscription.id),
                let topic = topics.topic(subscription.topicARN)
            else { continue }
            let after = max(subscription.delivered ?? EventRecord.id(at: subscription.created), oldest)
            let next = state.events.values.filter { $0.id > after && subscription.wants($0) }.min { $0.id < $1.id }
            if let next { found.append((subscription, topic, next)) }
        }
        return found
    }

    private func deliver(_ event: EventRecord, of subscription: EventSubscriptionRecord, to topic: Topics.Topic) async {
        do {
            let notification = Notification(event, of: subscription, account)
            let message = TopicMessage(
                id: notification.id, subscription: subscription.id, body: try notification.json())
            if let status = try await message.deliver(to: topic) {
                logger.warning(
                    "a message is refused for good",
                    metadata: ["subscription": "\(subscription.id)", "status": "\(status)", "event": "\(event.event)"])
            }
            try await keeper.update { state in
                // A request may have come in between: a cursor that it has moved on stays.
                guard let current = state.subscriptions[subscription.id], current.delivered ?? "" < event.id else {
                    return
                }
                state.subscriptions[subscription.id]?.delivered = event.id
            }
            receivers.end(subscription.id, isTaken: true)
        } catch {
            receivers.end(subscription.id, isTaken: false)
            logger.warning(
                "a message is not delivered; it is tried again",
                metadata: ["subscription": "\(subscription.id)", "topic": "\(topic.arn)", "error": "\(error)"])
        }
    }
}

extension EventSubscriptionRecord {
    /// Whether an event is one of those that were subscribed to.
    func wants(_ event: EventRecord) -> Bool {
        (sourceType == nil || event.sourceType == sourceType) && (sources.isEmpty || sources.contains(event.source))
            && (categories.isEmpty || event.categories.contains(where: categories.contains))
    }
}
