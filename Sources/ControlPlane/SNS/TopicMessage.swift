// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
internal import Foundation

/// What SNS sends to an HTTP receiver. It has no signature, for nobody's libraries take another's than Amazon's; a receiver that wants
/// to know where it comes from has a secret in its address.
///
/// <https://docs.aws.amazon.com/sns/latest/dg/sns-message-and-json-formats.html>
package struct TopicMessage: Codable, Equatable, Sendable {
    struct Attribute: Codable, Equatable, Sendable {
        var type = "String"
        /// Of the type `Binary` in base 64.
        var value: String
    }

    /// The same when it comes again.
    var id = UUID().uuidString.lowercased()
    var date: Timestamp
    var subject: String?
    package var text: String
    var attributes: [String: Attribute] = [:]
    /// Of one that asks a new subscriber whether it wants the others.
    var token: String?

    package init(date: Timestamp, subject: String? = nil, text: String) {
        self.date = date
        self.subject = subject
        self.text = text
    }

    /// Of all that its publisher has chosen.
    var bytes: Int {
        ([text, subject ?? ""] + attributes.flatMap { [$0, $1.type, $1.value] }).reduce(0) { $0 + $1.utf8.count }
    }

    /// The request that hands it over.
    ///
    /// - Parameters:
    ///   - subscriber: nil: it goes where `Topics` leads the topic
    ///   - endpoint: the API's URL, at which a subscription is confirmed
    func request(
        in topic: String, to subscriber: TopicRecord.Subscriber?, endpoint: String
    ) throws -> (headers: [(String, String)], body: Data) {
        let type = token == nil ? "Notification" : "SubscriptionConfirmation"
        var headers = [
            ("content-type", "text/plain; charset=UTF-8"), ("user-agent", "borealis"), ("x-amz-sns-message-type", type),
            ("x-amz-sns-message-id", id), ("x-amz-sns-topic-arn", topic),
        ]
        var envelope: [String: Any] = [
            "Type": type, "MessageId": id, "TopicArn": topic, "Message": text, "Timestamp": date.iso8601,
        ]
        if let token {
            envelope["Token"] = token
            envelope["SubscribeURL"] = "\(endpoint)/?Action=ConfirmSubscription&TopicArn=\(topic)&Token=\(token)"
            return (headers, Data(try Self.json(envelope).utf8))
        }
        headers.append(("x-amz-sns-subscription-arn", subscriber?.arn ?? "\(topic):receiver"))
        if subscriber?.isRaw == true { return (headers + [("x-amz-sns-rawdelivery", "true")], Data(text.utf8)) }
        if let subject { envelope["Subject"] = subject }
        if !attributes.isEmpty {
            envelope["MessageAttributes"] = attributes.mapValues { ["Type": $0.type, "Value": $0.value] }
        }
        return (headers, Data(try Self.json(envelope).utf8))
    }

    static func json(_ object: [String: Any]) throws -> String {
        let data = try JSONSerialization.data(withJSONObject: object, options: [.sortedKeys, .withoutEscapingSlashes])
        return String(decoding: data, as: UTF8.self)
    }
}
