// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
internal import Foundation

/// A message from SNS to an HTTP receiver. It is unsigned, because client libraries accept only Amazon's signatures. A
/// receiver can authenticate the sender through a secret in its URL.
///
/// <https://docs.aws.amazon.com/sns/latest/dg/sns-message-and-json-formats.html>
package struct TopicMessage: Codable, Equatable, Sendable {
    struct Attribute: Codable, Equatable, Sendable {
        var type = "String"
        /// In base 64 if the type is `Binary`.
        var value: String
    }

    /// Stays the same on redelivery.
    var id = UUID().uuidString.lowercased()
    var date: Timestamp
    var subject: String?
    package var text: String
    var attributes: [String: Attribute] = [:]
    /// Set only in subscription confirmation requests.
    var token: String?

    package init(date: Timestamp, subject: String? = nil, text: String) {
        self.date = date
        self.subject = subject
        self.text = text
    }

    /// The size of all content that the publisher supplied.
    var bytes: Int {
        ([text, subject ?? ""] + attributes.flatMap { [$0, $1.type, $1.value] }).reduce(0) { $0 + $1.utf8.count }
    }

    /// The HTTP request that delivers the message.
    ///
    /// - Parameters:
    ///   - subscriber: nil for the receiver that is configured in `Topics`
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
