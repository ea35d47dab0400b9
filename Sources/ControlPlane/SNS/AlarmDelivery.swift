// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Logging

/// Tells topics of alarms that have taken another state.
///
/// It is done as with events (`EventDelivery`): each topic gets its messages one after the other, oldest first, each at least once,
/// and again for an hour when it does not take one.
actor AlarmDelivery {
    private static let ageSecondsMax: Int64 = 3600
    /// Without anything to deliver there is nothing to look for.
    private static let idleInterval: Duration = .seconds(60)

    private let keeper: StateKeeper
    private let topics: TopicFile
    private let account: Account
    private let logger: Logger
    /// By topic.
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
                let next = nextChanges()
                for (arn, change) in next {
                    guard receivers.isFree(arn), let topic = topics.current.topic(arn) else { continue }
                    receivers.begin(arn)
                    group.addTask { await self.deliver(change, to: topic) }
                }
                await keeper.awaitChange(since: seen, for: next.isEmpty ? Self.idleInterval : Receivers.pauseMin)
            }
        }
    }

    /// The oldest change that each topic is still to be told.
    private func nextChanges() -> [String: AlarmChangeRecord] {
        let oldest = Timestamp.now.seconds - Self.ageSecondsMax
        var next: [String: AlarmChangeRecord] = [:]
        for change in keeper.state.alarmChanges.values where change.date.seconds >= oldest {
            for topic in change.undelivered where next[topic].map({ change.id < $0.id }) ?? true {
                next[topic] = change
            }
        }
        return next
    }

    private func deliver(_ change: AlarmChangeRecord, to topic: Topics.Topic) async {
        do {
            let message = try AlarmNotification(change: change, account: account).message(for: topic.arn)
            if let status = try await message.deliver(to: topic) {
                logger.warning(
                    "a message is refused for good",
                    metadata: ["alarm": "\(change.alarm.id)", "status": "\(status)", "topic": "\(topic.arn)"])
            }
            try await keeper.update { state in
                state.alarmChanges[change.id]?.undelivered.removeAll { $0 == topic.arn }
            }
            receivers.end(topic.arn, isTaken: true)
        } catch {
            receivers.end(topic.arn, isTaken: false)
            logger.warning(
                "a message is not delivered; it is tried again",
                metadata: ["alarm": "\(change.alarm.id)", "topic": "\(topic.arn)", "error": "\(error)"])
        }
    }
}
