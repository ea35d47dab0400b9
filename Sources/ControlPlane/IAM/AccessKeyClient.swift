// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Crypto
internal import Foundation

/// Asks the control plane on this machine about access keys, as the first one of them.
package struct AccessKeyClient: Sendable {
    package struct User: Codable, Sendable {
        package var name: String
        package var keys: [String]
        /// `everything`, `nothing`, or that policies say it.
        package var rights: String
    }

    package struct Users: Decodable, Sendable { package var users: [User] }

    package struct Key: Decodable, Sendable {
        package var accessKeyId: String
        package var secretAccessKey: String
        package var rights: String
    }

    package struct Policy: Decodable, Sendable { package var policy: String }

    package struct Nothing: Decodable, Sendable {}

    private struct Refusal: Decodable { var message: String }

    private static let answerBytesMax = 4 << 20

    let keys: AccessKeys

    package init(keys: AccessKeys) { self.keys = keys }

    /// - Parameter operation: one of `AccessKeyService`, with its input
    package func ask<Answer: Decodable>(_ operation: String, _ input: [String: String] = [:]) async throws -> Answer {
        guard let address = URLComponents(string: keys.endpoint), let host = address.host, let port = address.port
        else {
            throw ControlError("the API's address \(keys.endpoint) is not valid", remedy: "restart the region")
        }
        let body = try JSONEncoder().encode(input)
        var request = HTTPRequestMessage(
            method: "POST", path: "/", query: "",
            headers: [("host", "\(host):\(port)"), ("x-amz-target", "AccessKey.\(operation)")],
            body: Array(body))
        SignatureV4.sign(
            &request, bodyHash: SHA256.hash(data: body).hexadecimal, accessKey: keys.accessKeyId,
            secretKey: keys.secretAccessKey, region: keys.region, service: "access-key", at: .now)
        let answer: HTTPCall.Answer
        do {
            answer = try await HTTPCall(url: keys.endpoint, answerBytesMax: Self.answerBytesMax)
                .post(headers: request.headers + [("user-agent", "borealis")], body: body)
        } catch {
            throw ControlError(
                "the API does not answer at \(keys.endpoint)",
                remedy: "start the region, or ask on the machine whose control plane leads")
        }
        guard answer.status == 200 else {
            let refusal = try? JSONDecoder().decode(Refusal.self, from: answer.body)
            throw ControlError(
                refusal?.message ?? "the API answered \(answer.status)", remedy: "see `borealis access-key list`")
        }
        return try JSONDecoder().decode(Answer.self, from: answer.body.isEmpty ? Data("{}".utf8) : answer.body)
    }
}
