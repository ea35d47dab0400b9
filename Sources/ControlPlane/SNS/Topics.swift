// SPDX-License-Identifier: Apache-2.0

internal import Foundation

/// Where whoever runs the region leads SNS topics, besides their subscribers: each to one HTTP address, which confirms nothing.
package struct Topics: Codable, Sendable, Equatable {
    package struct Topic: Codable, Sendable, Equatable {
        package var arn: String
        /// `http` or `https`; a user and a password in it are sent as basic authentication.
        package var url: String
        /// A file with the certificates that an `https` receiver's is checked against; nil: those of the system.
        package var authority: String?

        /// Nil when the ARN is no topic's, or the address cannot be sent to.
        package init?(arn: String, url: String, authority: String?) {
            guard Topics.isTopic(arn), ReceiverAddress(url) != nil else { return nil }
            self.arn = arn
            self.url = url
            self.authority = authority
        }
    }

    package var topics: [Topic]

    package init() { topics = [] }

    /// `arn:aws:sns:REGION:ACCOUNT:NAME`
    package static func isTopic(_ text: String) -> Bool {
        text.wholeMatch(of: /arn:aws:sns:[a-z0-9-]+:[0-9]{12}:[A-Za-z0-9_-]{1,256}(\.fifo)?/) != nil
    }

    /// An address as it is shown.
    package static func withoutPassword(_ url: String) -> String {
        guard var parts = URLComponents(string: url), parts.password != nil else { return url }
        parts.password = "****"
        return parts.string ?? ""
    }

    package func topic(_ arn: String) -> Topic? { topics.first { $0.arn == arn } }

    package mutating func set(_ topic: Topic) { topics = topics.filter { $0.arn != topic.arn } + [topic] }

    /// Whether there was such a topic.
    package mutating func remove(_ arn: String) -> Bool {
        let before = topics.count
        topics.removeAll { $0.arn == arn }
        return topics.count < before
    }

    /// None when there is no such file.
    package static func load(_ path: String) throws -> Topics {
        guard let data = FileManager.default.contents(atPath: path) else { return Topics() }
        do { return try JSONDecoder().decode(Topics.self, from: data) } catch {
            throw ControlError("\(path) is damaged", remedy: "correct it, or remove it and set the topics again")
        }
    }
}

/// A change holds from the next message on.
package typealias TopicFile = SettingsFile<Topics>

extension SettingsFile where Settings == Topics {
    /// - Parameter path: nil: there are none
    package convenience init(path: String?) throws {
        try self.init(path: path) { try path.map(Topics.load) ?? Topics() }
    }
}
