// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation

/// The subset of Amazon SNS that events and alarms need: standard topics with HTTP subscribers, which `TopicDelivery`
/// notifies.
///
/// The calls are those of <https://docs.aws.amazon.com/sns/latest/api/API_Operations.html>.
struct SNSService: HandlerService {
    static let pages = Page.Style(marker: "NextToken")
    private static let messageBytesMax = 256 << 10
    /// `Publish` is throttled while the queued messages total at least this size.
    private static let waitingBytesMax = 16 << 20

    let model = ServiceModel.sns
    let keeper: StateKeeper
    let account: Account
    let box: SecretBox
    let routes: TopicFile

    private static let topicHandlers: [String: Handler] = [
        "CreateTopic": { try await $0.create($1) },
        "DeleteTopic": { try await $0.delete($1) },
        "ListTopics": { try $0.list($1) },
        "GetTopicAttributes": { try $0.attributes($1) },
        "SetTopicAttributes": { try await $0.setAttribute($1) },
        "Publish": { try await $0.publish($1) },
        "TagResource": { try await $0.retag($1, TagChange(added: $1.tags())) },
        "UntagResource": { try await $0.retag($1, TagChange(removed: Set($1.strings("TagKeys") ?? []))) },
        "ListTagsForResource": { ["Tags": AWSValue(tags: try $0.tagged($1, in: $0.keeper.state).tags)] },
    ]
    static let badInput: String? = "InvalidParameter"
    static let handlers = joined(topicHandlers, subscriptionHandlers)

    /// The topic that a call names, directly or through one of its subscriptions.
    func resources(of operation: String, _ input: Input) async throws -> [CallResource] {
        if operation == "ListTopics" { return [CallResource(arn: arn("*"))] }
        let state = keeper.state
        let named =
            input.string("TopicArn") ?? input.string("ResourceArn") ?? input.string("Name").map(arn)
            ?? input.string("SubscriptionArn").map { state.subscriber($0)?.topic ?? $0 }
        guard let named else { return [] }
        var resource = CallResource(arn: named, tags: state.topics[named]?.tags ?? [])
        resource.policy = ResourcePolicy(of: .topic, state.topics[named]?.policy)
        for name in ["Protocol", "Endpoint"] {
            resource.facts["sns:\(name.lowercased())"] = input.string(name).map { [$0] }
        }
        return [resource]
    }

    func invalid(_ message: String) -> AWSError {
        fault("InvalidParameterException", "Invalid parameter: \(message)")
    }

    func topic(_ input: Input, in state: DesiredState) throws(AWSError) -> TopicRecord {
        let arn = try input.required("TopicArn")
        guard Topics.isTopic(arn) else { throw invalid("TopicArn") }
        guard let topic = state.topics[arn] else { throw fault("NotFoundException", "Topic does not exist") }
        return topic
    }

    private func arn(_ name: String) -> String { account.arn(in: "sns", name) }

    // MARK: - Topics

    /// Idempotent if the topic already exists with the requested attributes and tags.
    private func create(_ input: Input) async throws -> AWSValue {
        let (name, tags) = (try input.required("Name"), try input.tags())
        guard name.wholeMatch(of: /[A-Za-z0-9_-]{1,256}/) != nil else {
            throw invalid("Topic Name must consist of 1 to 256 letters, digits, hyphens and underscores")
        }
        try input.refuse(["DataProtectionPolicy"])
        return try await keeper.update { state in
            let old = state.topics[arn(name)]
            var topic = old ?? TopicRecord(id: arn(name), tags: tags)
            for (name, value) in input.texts("Attributes") { try set(name, to: value, of: &topic) }
            guard old == nil || topic == old && tags.allSatisfy(topic.tags.contains) else {
                throw invalid("Topic already exists with different attributes or tags")
            }
            guard old != nil || state.topics.count < Quota.topics else {
                throw fault("TopicLimitExceededException", "The quota of \(Quota.topics) topics has been reached.")
            }
            state.topics[topic.id] = topic
            return ["TopicArn": .string(topic.id)]
        }
    }

    private func delete(_ input: Input) async throws -> AWSValue {
        let arn = try input.required("TopicArn")
        guard Topics.isTopic(arn) else { throw invalid("TopicArn") }
        try await keeper.update { $0.topics[arn] = nil }
        return [:]
    }

    private func list(_ input: Input) throws -> AWSValue {
        try Page(input, Self.pages).answer(keeper.state.topics.keys, as: "Topics", key: \.self) {
            ["TopicArn": .string($0)]
        }
    }

    /// Attributes of a topic that can only have their default.
    private static let fixedAttributes = ["TracingConfig": "PassThrough"]

    private func attributes(_ input: Input) throws -> AWSValue {
        let topic = try topic(input, in: keeper.state)
        let pending = topic.subscribers.count { !$0.isConfirmed }
        let usual = """
            {"Version":"2008-10-17","Id":"__default_policy_ID","Statement":[{"Sid":"__default_statement_ID","Effect":"Allow",\
            "Principal":{"AWS":"\(account.iamARN("root"))"},"Action":"sns:*","Resource":"\(topic.id)"}]}
            """
        let attributes = [
            "TopicArn": topic.id, "Owner": account.id, "DisplayName": topic.displayName,
            "Policy": topic.policy ?? usual,
            "SubscriptionsConfirmed": "\(topic.subscribers.count - pending)", "SubscriptionsPending": "\(pending)",
            "SubscriptionsDeleted": "0",
        ]
        return ["Attributes": .structure(attributes.merging(Self.fixedAttributes) { $1 }.mapValues(AWSValue.string))]
    }

    private func setAttribute(_ input: Input) async throws -> AWSValue {
        try await keeper.update { state in
            var topic = try topic(input, in: state)
            try set(input.required("AttributeName"), to: input.string("AttributeValue") ?? "", of: &topic)
            state.topics[topic.id] = topic
        }
        return [:]
    }

    private func set(_ name: String, to value: String, of topic: inout TopicRecord) throws(AWSError) {
        switch name {
        case "DisplayName":
            guard value.unicodeScalars.count <= 100 else { throw invalid("DisplayName must be at most 100 characters") }
            topic.displayName = value
        case "Policy":
            do throws(IAMPolicy.Invalid) { topic.policy = try IAMPolicy(value, kind: .resource).text } catch {
                throw invalid("Policy is not valid: \(error)")
            }
        case _ where Self.fixedAttributes[name] == value: break
        default: try refuse(name, value)
        }
    }

    /// Refuses an attribute that AWS has and this region does not, unless it is turned off.
    func refuse(_ name: String, _ value: String) throws(AWSError) {
        guard ["", "false", "0"].contains(value) else {
            throw invalid("The attribute \(name.prefix(100)) is not supported by this region")
        }
    }

    // MARK: - Messages

    private func publish(_ input: Input) async throws -> AWSValue {
        try input.refuse(["TargetArn", "PhoneNumber", "MessageStructure", "MessageDeduplicationId", "MessageGroupId"])
        var message = TopicMessage(date: .now, subject: input.string("Subject"), text: try input.required("Message"))
        message.attributes = try (input.raw("MessageAttributes")?.structure ?? [:]).mapValues {
            try attribute(Input($0))
        }
        guard message.bytes <= Self.messageBytesMax else { throw invalid("Message too long") }
        let (arn, routes) = (try input.required("TopicArn"), routes.current)
        try await keeper.update { [message] state in
            if routes.topic(arn) == nil { _ = try topic(input, in: state) }
            let waitingBytes = state.waitingMessages.values.reduce(0) { $0 + ($1.storedBytes ?? $1.message.bytes) }
            guard waitingBytes < Self.waitingBytesMax else {
                throw AWSError("Throttled", "The queue of undelivered messages is full. Retry later.", status: 429)
            }
            state.publish(message, in: arn, routes: routes)
        }
        return ["MessageId": .string(message.id)]
    }

    private func attribute(_ input: Input) throws -> TopicMessage.Attribute {
        guard
            let value = input.string("StringValue")
                ?? input.bytes("BinaryValue").map({ Data($0).base64EncodedString() })
        else { throw invalid("A message attribute has no value") }
        return TopicMessage.Attribute(type: try input.required("DataType"), value: value)
    }

    // MARK: - Tags

    private func tagged(_ input: Input, in state: DesiredState) throws(AWSError) -> TopicRecord {
        guard let topic = state.topics[try input.required("ResourceArn")] else {
            throw fault("ResourceNotFoundException", "Resource does not exist")
        }
        return topic
    }

    private func retag(_ input: Input, _ change: TagChange) async throws -> AWSValue {
        try await keeper.update { state in
            let topic = try tagged(input, in: state)
            state.topics[topic.id]?.tags = try change.applied(to: topic.tags) { fault("TagLimitExceededException", $0) }
        }
        return [:]
    }
}
