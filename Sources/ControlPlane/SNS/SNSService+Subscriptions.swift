// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import ClientText
internal import Foundation

/// Subscriptions. A new receiver gets only a confirmation token until it returns that token, so callers cannot make the
/// region send arbitrary content to an unwilling URL. Where its host name leads later is not checked.
extension SNSService {
    /// Needs no signature: the token is the proof.
    static let confirmation = "ConfirmSubscription"

    static let subscriptionHandlers: [String: Handler] = [
        "Subscribe": { try await $0.subscribe($1) },
        confirmation: { try await $0.confirm($1) },
        "Unsubscribe": { try await $0.unsubscribe($1) },
        "ListSubscriptions": { try $0.list(Array($0.keeper.state.topics.values), $1) },
        "ListSubscriptionsByTopic": { try $0.list([$0.topic($1, in: $0.keeper.state)], $1) },
        "GetSubscriptionAttributes": { try $0.attributes(ofSubscription: $1) },
        "SetSubscriptionAttributes": { try await $0.setAttribute(ofSubscription: $1) },
    ]

    /// Subscribing an unconfirmed address again resends the confirmation request.
    private func subscribe(_ input: Input) async throws -> AWSValue {
        let (scheme, url) = (try input.required("Protocol"), try input.required("Endpoint"))
        guard ["http", "https"].contains(scheme) else { throw invalid("Protocol must be http or https") }
        guard url.hasPrefix("\(scheme)://"), url.utf8.count <= 2048, ReceiverAddress(url) != nil else {
            throw invalid("Endpoint must be a URL that matches the specified protocol")
        }
        let subscriber = try await keeper.update { state in
            var topic = try topic(input, in: state)
            let old = try topic.subscribers.first { try address(of: $0) == url }
            let arn = "\(topic.id):\(UUID().uuidString.lowercased())"
            var subscriber = try old ?? TopicRecord.Subscriber(arn: arn, address: box.seal(url, context: arn))
            for (name, value) in input.texts("Attributes") { try set(name, to: value, of: &subscriber) }
            guard old ?? subscriber == subscriber else {
                throw invalid("Subscription already exists with different attributes")
            }
            if old == nil { topic.subscribers.append(subscriber) }
            guard topic.subscribers.count <= Quota.subscribersPerTopic else {
                throw fault(
                    "SubscriptionLimitExceededException",
                    "A topic can have at most \(Quota.subscribersPerTopic) subscriptions.")
            }
            state.topics[topic.id] = topic
            if !subscriber.isConfirmed, state.nextMessage(for: subscriber.arn) == nil {
                let text = "To confirm your subscription to \(topic.id), visit the SubscribeURL in this message."
                var question = TopicMessage(date: .now, text: text)
                question.token = subscriber.token
                state.send(question, in: topic.id, to: [subscriber.arn])
            }
            return subscriber
        }
        let isTold = subscriber.isConfirmed || input.boolean("ReturnSubscriptionArn") == true
        return ["SubscriptionArn": .string(isTold ? subscriber.arn : "pending confirmation")]
    }

    /// A caller without a valid token learns nothing, not even whether the topic exists.
    func confirm(_ input: Input) async throws -> AWSValue {
        let (arn, given) = (try input.required("TopicArn"), Array(try input.required("Token").utf8))
        let hasToken = { @Sendable (subscriber: TopicRecord.Subscriber) in
            subscriber.token.utf8.equalsInConstantTime(given)
        }
        // Strangers must not queue with the callers that change the state.
        guard keeper.state.topics[arn]?.subscribers.contains(where: hasToken) == true else { throw invalid("Token") }
        return try await keeper.update { state in
            guard var topic = state.topics[arn], let index = topic.subscribers.firstIndex(where: hasToken) else {
                throw invalid("Token")
            }
            topic.subscribers[index].isConfirmed = true
            state.topics[arn] = topic
            return ["SubscriptionArn": .string(topic.subscribers[index].arn)]
        }
    }

    private func unsubscribe(_ input: Input) async throws -> AWSValue {
        try await keeper.update { state in
            let (topic, index) = try subscriber(input, in: state)
            state.topics[topic.id]?.subscribers.remove(at: index)
        }
        return [:]
    }

    private func list(_ topics: [TopicRecord], _ input: Input) throws -> AWSValue {
        let all = topics.flatMap { topic in topic.subscribers.map { (topic: topic.id, subscriber: $0) } }
        return try Page(input, Self.pages).answer(
            all, as: "Subscriptions", key: \.subscriber.arn
        ) { topic, subscriber in
            var fields = try describe(subscriber, of: topic)
            if !subscriber.isConfirmed { fields["SubscriptionArn"] = "PendingConfirmation" }
            return .structure(fields)
        }
    }

    private func attributes(ofSubscription input: Input) throws -> AWSValue {
        let (topic, index) = try subscriber(input, in: keeper.state)
        let subscriber = topic.subscribers[index]
        var fields = try describe(subscriber, of: topic.id)
        fields["PendingConfirmation"] = .string("\(!subscriber.isConfirmed)")
        fields["RawMessageDelivery"] = .string("\(subscriber.isRaw)")
        return ["Attributes": .structure(fields)]
    }

    private func setAttribute(ofSubscription input: Input) async throws -> AWSValue {
        try await keeper.update { state in
            var (topic, index) = try subscriber(input, in: state)
            let name = try input.required("AttributeName")
            try set(name, to: input.string("AttributeValue") ?? "", of: &topic.subscribers[index])
            state.topics[topic.id] = topic
        }
        return [:]
    }

    private func set(_ name: String, to value: String, of subscriber: inout TopicRecord.Subscriber) throws(AWSError) {
        guard name == "RawMessageDelivery" else { return try refuse(name, value) }
        guard let flag = Bool(value) else { throw invalid("RawMessageDelivery must be true or false") }
        subscriber.isRaw = flag
    }

    private func subscriber(_ input: Input, in state: DesiredState) throws(AWSError) -> (TopicRecord, index: Int) {
        guard let found = state.subscriber(try input.required("SubscriptionArn")), let topic = state.topics[found.topic]
        else { throw fault("NotFoundException", "Subscription does not exist") }
        return (topic, found.index)
    }

    private func address(of subscriber: TopicRecord.Subscriber) throws -> String {
        try box.open(subscriber.address, context: subscriber.arn)
    }

    private func describe(_ subscriber: TopicRecord.Subscriber, of topic: String) throws -> [String: AWSValue] {
        let url = try address(of: subscriber)
        return [
            "SubscriptionArn": .string(subscriber.arn), "TopicArn": .string(topic), "Owner": .string(account.id),
            "Protocol": .string(String(url.prefix { $0 != ":" })), "Endpoint": .string(Topics.withoutPassword(url)),
        ]
    }
}
