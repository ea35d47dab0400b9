// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import NIOSSL

/// A message for a topic's HTTP receiver, in SNS's envelope. It has no signature, for there is no SNS to sign it; a receiver that
/// wants to know where it comes from has a secret in its address.
struct TopicMessage: Sendable {
    /// A UUID; the same when it comes again.
    let id: String
    /// A name for who gets it, as SNS's subscriptions have one.
    let subscription: String
    /// JSON
    let body: Data

    /// Hands it over. Throws when it is to be tried again.
    ///
    /// - Returns: nil, or the status by which the receiver says that it will never take it
    func deliver(to topic: Topics.Topic) async throws -> Int? {
        let status = try await post(to: topic)
        if (200...299).contains(status) { return nil }
        guard (400...499).contains(status), ![408, 429].contains(status) else {
            throw ControlError("the receiver answers \(status)", remedy: "see what it logs")
        }
        return status
    }

    private func post(to topic: Topics.Topic) async throws -> Int {
        guard let address = HTTPAddress(topic.url) else {
            throw ControlError("the topic's address is not valid", remedy: "set it with `borealis topic set`")
        }
        var tls: NIOSSLContext?
        if address.isSecure {
            var configuration = TLSConfiguration.makeClientConfiguration()
            if let file = topic.authority { configuration.trustRoots = .file(file) }
            tls = try NIOSSLContext(configuration: configuration)
        }
        var headers = [
            ("content-type", "text/plain; charset=UTF-8"), ("user-agent", "borealis"),
            ("x-amz-sns-message-type", "Notification"), ("x-amz-sns-message-id", id),
            ("x-amz-sns-topic-arn", topic.arn), ("x-amz-sns-subscription-arn", "\(topic.arn):\(subscription)"),
        ]
        if let authorization = address.authorization { headers.append(("authorization", authorization)) }
        let call = HTTPCall(host: address.host, port: address.port, tls: tls, answerBytesMax: 1 << 16)
        return try await call.post(address.target, headers: headers, body: body).status
    }
}
