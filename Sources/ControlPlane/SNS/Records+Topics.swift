// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation

/// A topic of SNS's, and who has subscribed to it.
package struct TopicRecord: StateRecord {
    package static let kind = "topic"

    package struct Subscriber: Codable, Equatable, Sendable {
        /// The topic's, and a UUID.
        package var arn: String
        /// Its `http` or `https` URL, which may have a secret in it: sealed for `arn`.
        var address: Data
        /// What it has been sent, and gives back to show that it wants the topic's messages.
        var token = RandomText.hexadecimal(64)
        var isConfirmed = false
        /// Whether it gets a message's text alone.
        var isRaw = false
    }

    /// Its ARN.
    package var id: String
    var displayName = ""
    /// Nil: the usual one, which leaves all to the callers' own.
    var policy: String?
    var tags: [Tag] = []
    package var subscribers: [Subscriber] = []
}

/// A message that somebody has not taken yet.
package struct WaitingMessageRecord: StateRecord {
    package static let kind = "waitingMessage"

    /// Sorts as they were published.
    package var id: String
    package var topic: String
    package var message: TopicMessage
    /// ARNs of subscribers, and the topic's own for the receiver that `Topics` leads it to.
    package var undelivered: [String]
}

extension DesiredState {
    /// So long a message is tried.
    static let messageSeconds: Int64 = 3600
    /// Of more that wait for one topic the oldest go, so that a receiver that is away holds up no other.
    private static let waitingMax = 500

    /// Whether SNS has a topic, or `borealis topic set` has led it somewhere.
    func hasTopic(_ arn: String, led: Topics) -> Bool { topics[arn] != nil || led.topic(arn) != nil }

    func subscriber(_ arn: String) -> (topic: String, index: Int)? {
        let topic = String(arn.prefix(upTo: arn.lastIndex(of: ":") ?? arn.endIndex))
        return topics[topic]?.subscribers.firstIndex { $0.arn == arn }.map { (topic, $0) }
    }

    /// Has a message wait for all who want a topic's now.
    package mutating func publish(_ message: TopicMessage, in topic: String, led: Topics) {
        let confirmed = (topics[topic]?.subscribers ?? []).filter(\.isConfirmed).map(\.arn)
        send(message, in: topic, to: confirmed + (led.topic(topic) == nil ? [] : [topic]))
    }

    mutating func send(_ message: TopicMessage, in topic: String, to receivers: [String]) {
        guard !receivers.isEmpty else { return }
        let id = EventRecord.id(number: (waitingMessages.keys.max().flatMap { Int64($0) } ?? 0) + 1)
        waitingMessages[id] = WaitingMessageRecord(id: id, topic: topic, message: message, undelivered: receivers)
        let waiting = waitingMessages.values.filter { $0.topic == topic }.map(\.id)
        if waiting.count > Self.waitingMax, let oldest = waiting.min() { waitingMessages[oldest] = nil }
    }

    /// The oldest message that a receiver has not taken.
    package func nextMessage(for receiver: String) -> WaitingMessageRecord? {
        waitingMessages.values.filter { $0.undelivered.contains(receiver) }.min { $0.id < $1.id }
    }

    /// A receiver has taken a message, or never will.
    package mutating func settle(_ waiting: WaitingMessageRecord, for receiver: String) {
        // Its number may be another one's by now.
        guard var left = waitingMessages[waiting.id], left.message == waiting.message else { return }
        left.undelivered.removeAll { $0 == receiver }
        waitingMessages[left.id] = left.undelivered.isEmpty ? nil : left
    }
}
