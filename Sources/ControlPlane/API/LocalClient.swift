// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import ClientText
internal import Crypto
internal import Foundation

/// Calls the API of the region on this machine with its first key, for the commands of `borealis`.
package struct LocalClient: Sendable {
    /// A service that uses the JSON protocol.
    package struct Service: Sendable {
        let target: String
        let signingName: String
        /// The remedy shown when a call is refused.
        let remedy: String

        package static let accessKeys = Service(
            target: "AccessKey", signingName: "access-key", remedy: "see `borealis access-key list`")
        package static let config = Service(
            target: "StarlingDoveService", signingName: "config", remedy: "see `borealis compliance`")
    }

    private struct Refusal: Decodable { var message: String }

    private static let answerBytesMax = 4 << 20

    let keys: AccessKeys

    package init(keys: AccessKeys) { self.keys = keys }

    package func ask<Answer: Decodable>(_ service: Service, _ operation: String, _ input: [String: String]) async throws
        -> Answer
    {
        guard let address = URLComponents(string: keys.endpoint), let host = address.host, let port = address.port
        else {
            throw ControlError("the API's address \(keys.endpoint) is not valid", remedy: "restart the region")
        }
        let body = try JSONEncoder().encode(input)
        var request = HTTPRequestMessage(
            method: "POST", path: "/", query: "",
            headers: [("host", "\(host):\(port)"), ("x-amz-target", "\(service.target).\(operation)")],
            body: Array(body))
        SignatureV4.sign(
            &request, bodyHash: SHA256.hash(data: body).hexadecimal, accessKey: keys.accessKeyId,
            secretKey: keys.secretAccessKey, region: keys.region, service: service.signingName, at: .now)
        let answer: HTTPCall.Answer
        do {
            answer = try await HTTPCall(url: keys.endpoint, answerBytesMax: Self.answerBytesMax)
                .post(headers: request.headers + [("user-agent", "borealis")], body: body)
        } catch {
            throw ControlError(
                "the API does not answer at \(keys.endpoint)",
                remedy: "start the region, or run this on the machine with the active control plane")
        }
        guard answer.status == 200 else {
            let refusal = try? JSONDecoder().decode(Refusal.self, from: answer.body)
            throw ControlError(
                refusal?.message ?? "the API returned HTTP status \(answer.status)", remedy: service.remedy)
        }
        return try JSONDecoder().decode(Answer.self, from: answer.body.isEmpty ? Data("{}".utf8) : answer.body)
    }
}
