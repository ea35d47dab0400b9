// SPDX-License-Identifier: Apache-2.0

internal import Files
package import Foundation
internal import NIOSSL

/// Routes that the operator configures for SNS topics, in addition to their subscribers. Each topic can have one HTTP
/// address, which needs no confirmation.
package struct Topics: Codable, Sendable, Equatable {
    package struct Topic: Codable, Sendable, Equatable {
        package var arn: String
        /// `http` or `https`; a user and a password in it are sent as basic authentication.
        package var url: String
        /// A file of CA certificates for verifying an `https` receiver; nil uses the system's.
        package var authority: String?
        /// A copy of those certificates (DER), for a machine that takes over and lacks the file.
        package var certificates: [Data]?

        /// Nil if `arn` is not a topic ARN or `url` is not a valid receiver address.
        package init?(arn: String, url: String, authority: String?) {
            guard Topics.isTopic(arn), ReceiverAddress(url) != nil else { return nil }
            self.arn = arn
            self.url = url
            self.authority = authority
        }

        /// - Throws: if `authority` holds no certificates, so that every delivery would fail
        package mutating func copyAuthority() throws {
            guard let authority else { return }
            guard let found = try? NIOSSLCertificate.fromPEMFile(authority), !found.isEmpty else {
                throw ControlError("cannot read certificates from \(authority)", remedy: "specify a file in PEM format")
            }
            certificates = try found.map { Data(try $0.toDERBytes()) }
        }

        /// Reads the file each time, since the certificates may have been renewed.
        func trustRoots() throws -> NIOSSLTrustRoots {
            guard let authority else { return .default }
            guard let certificates, !FileManager.default.fileExists(atPath: authority) else {
                return .certificates(try NIOSSLCertificate.fromPEMFile(authority))
            }
            return .certificates(try certificates.map { try NIOSSLCertificate(bytes: Array($0), format: .der) })
        }
    }

    package var topics: [Topic]

    package init() { topics = [] }

    /// `arn:aws:sns:REGION:ACCOUNT:NAME`
    package static func isTopic(_ text: String) -> Bool {
        text.wholeMatch(of: /arn:aws:sns:[a-z0-9-]{1,64}:[0-9]{12}:[A-Za-z0-9_-]{1,256}(\.fifo)?/) != nil
    }

    /// The URL with its password masked, for display.
    package static func withoutPassword(_ url: String) -> String {
        guard var parts = URLComponents(string: url), parts.password != nil else { return url }
        parts.password = "****"
        return parts.string ?? ""
    }

    package func topic(_ arn: String) -> Topic? { topics.first { $0.arn == arn } }

    package mutating func set(_ topic: Topic) { topics = topics.filter { $0.arn != topic.arn } + [topic] }

    /// Returns whether the topic had a route.
    package mutating func remove(_ arn: String) -> Bool {
        let before = topics.count
        topics.removeAll { $0.arn == arn }
        return topics.count < before
    }

    /// Returns no routes if the file does not exist.
    package static func load(_ path: String) throws -> Topics {
        guard let data = try PrivateFile.read(path) else { return Topics() }
        do { return try JSONDecoder().decode(Topics.self, from: data) } catch {
            throw ControlError("\(path) is damaged", remedy: "correct it, or remove it and set the topics again")
        }
    }
}

/// Changes take effect with the next message.
package typealias TopicFile = SettingsFile<Topics>

extension SettingsFile where Settings == Topics {
    /// - Parameter path: nil means no routes
    package convenience init(path: String?) throws {
        try self.init(path: path) { try path.map(Topics.load) ?? Topics() }
    }
}
