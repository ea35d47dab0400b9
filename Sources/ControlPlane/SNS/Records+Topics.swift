// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation

/// An SNS topic and its subscribers.
package struct TopicRecord: StateRecord {
    package static let kind = "topic"

    package struct Subscriber: Codable, Equatable, Sendable {
        /// The topic's ARN followed by a UUID.
        package var arn: String
        /// The `http` or `https` URL. It may contain a secret, so it is sealed with `arn` as the context.
        var address: Data
        /// Sent to the subscriber, which returns it to confirm the subscription.
        var token = RandomText.hexadecimal(64)
        var isConfirmed = false
        /// Whether the subscriber gets only the message text, without the JSON envelope.
        var isRaw = false
    }

    /// Its ARN.
    package var id: String
    var displayName = ""
    /// Nil means the default policy, which defers to the callers' own policies.
    var policy: String?
    var tags: [Tag] = []
    package var subscribers: [Subscriber] = []
}

/// A message that at least one receiver has yet to accept.
package struct WaitingMessageRecord: StateRecord {
    package static let kind = "waitingMessage"

    /// Sorts in publication order.
    package var id: String
    package var topic: String
    package var message: TopicMessage
    /// Subscriber ARNs. The topic's own ARN stands for the receiver that is configured in `Topics`.
    package var undelivered: [String]
    /// Its size in the store when it was queued, which escapes can make six times the message's. Older records lack it.
    var storedBytes: Int?
}

extension DesiredState {
    /// How long delivery of a message is retried.
    static let messageSeconds: Int64 = 3600
    /// The queue limit per topic. Beyond it the oldest messages are dropped, so a receiver that is down blocks no
    /// others.
    private static let waitingMax = 500

    /// Whether a topic exists in SNS or has a route from `borealis topic set`.
    func hasTopic(_ arn: String, routes: Topics) -> Bool { topics[arn] != nil || routes.topic(arn) != nil }

    func subscriber(_ arn: String) -> (topic: String, index: Int)? {
        let topic = String(arn.prefix(upTo: arn.lastIndex(of: ":") ?? arn.endIndex))
        return topics[topic]?.subscribers.firstIndex { $0.arn == arn }.map { (topic, $0) }
    }

    /// Queues a message for all of the topic's current receivers.
    package mutating func publish(_ message: TopicMessage, in topic: String, routes: Topics) {
        let confirmed = (topics[topic]?.subscribers ?? []).filter(\.isConfirmed).map(\.arn)
        send(message, in: topic, to: confirmed + (routes.topic(topic) == nil ? [] : [topic]))
    }

    mutating func send(_ message: TopicMessage, in topic: String, to receivers: [String]) {
        guard !receivers.isEmpty else { return }
        let id = EventRecord.id(number: (waitingMessages.keys.max().flatMap { Int64($0) } ?? 0) + 1)
        let record = WaitingMessageRecord(id: id, topic: topic, message: message, undelivered: receivers)
        waitingMessages[id] = record
        waitingMessages[id]?.storedBytes = try? JSONEncoder().encode(record).count
        let waiting = waitingMessages.values.filter { $0.topic == topic }.map(\.id)
        if waiting.count > Self.waitingMax, let oldest = waiting.min() { waitingMessages[oldest] = nil }
    }

    /// The oldest message that a receiver has not accepted.
    package func nextMessage(for receiver: String) -> WaitingMessageRecord? {
        waitingMessages.values.filter { $0.undelivered.contains(receiver) }.min { $0.id < $1.id }
    }

    /// Records that a receiver has accepted a message, or never will.
    package mutating func settle(_ waiting: WaitingMessageRecord, for receiver: String) {
        // The id may have been reused for another message.
        guard var left = waitingMessages[waiting.id], left.message == waiting.message else { return }
        left.undelivered.removeAll { $0 == receiver }
        waitingMessages[left.id] = left.undelivered.isEmpty ? nil : left
    }
}
