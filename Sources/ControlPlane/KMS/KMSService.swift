// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation
internal import Keyring

/// AWS KMS over the region's key ring: symmetric keys with aliases, rotation and deletion, and encryption under them. There are no
/// grants and no key stores.
///
/// The calls are those of <https://docs.aws.amazon.com/kms/latest/APIReference/API_Operations.html>.
struct KMSService: AWSService {
    typealias Handler = @Sendable (KMSService, Input) async throws -> AWSValue

    /// The only spec that a key has here, and its only algorithm.
    static let symmetric = "SYMMETRIC_DEFAULT"
    private static let pageSizes = 1...1000
    private static let usualPageSize = 100

    let model = ServiceModel.kms
    let account: Account
    let keys: any KeyPlane

    private static let handlers: [String: Handler] = [
        keyHandlers, aliasHandlers, rotationHandlers, documentHandlers, cipherHandlers,
    ]
    .reduce(into: [:]) { all, some in all.merge(some) { $1 } }

    func perform(_ operation: String, _ input: Input, caller: SignatureV4.Signer) async throws -> AWSValue {
        guard let handler = Self.handlers[operation] else {
            throw AWSError.notImplemented("The operation \(operation) is not available in this region yet.")
        }
        do { return try await handler(self, input) } catch let refusal as KeyRefusal {
            throw fault(refusal.kind.rawValue, refusal.description)
        }
    }

    func fault(_ shape: String, _ message: String) -> AWSError { AWSError(model, shape, message) }

    func invalid(_ message: String) -> AWSError { AWSError("ValidationException", message) }

    /// The key that a member names. What manages keys does not take an alias for one.
    func name(_ input: Input, _ member: String = "KeyId", mayBeAlias: Bool = false) throws -> String {
        let text = try input.required(member)
        guard let name = account.keyName(text) else {
            throw fault("InvalidArnException", "\(text.prefix(200)) is no ARN of a key of this region.")
        }
        guard mayBeAlias || !name.hasPrefix("alias/") else {
            throw fault("NotFoundException", "Invalid keyId \(name.prefix(200)): name the key by its id or its ARN.")
        }
        return name
    }

    /// Does something with one key.
    func key(_ order: KeyOrder) async throws -> KeyFacts {
        guard let key = try await keys.answer(order).keys.first else { throw AWSError.internalFailure }
        return key
    }

    func arn(_ key: KeyFacts) -> AWSValue { .string(account.keyARN("key/\(key.id)")) }

    /// One page of a list: `Limit` and `Marker`.
    ///
    /// - Parameter items: each after a text that tells it from the others, and by which they are sorted
    func page(_ items: [(String, AWSValue)], as name: String, _ input: Input) throws -> AWSValue {
        let size = input.integer("Limit") ?? Self.usualPageSize
        guard Self.pageSizes.contains(size) else { throw invalid("Limit has a value from 1 to 1000.") }
        var rest = items.sorted { $0.0 < $1.0 }[...]
        if let marker = input.string("Marker") {
            guard let data = Data(base64Encoded: marker), let last = String(data: data, encoding: .utf8) else {
                throw fault("InvalidMarkerException", "Invalid marker: \(marker.prefix(100))")
            }
            rest = rest.drop { $0.0 <= last }
        }
        let page = rest.prefix(size)
        var answer: [String: AWSValue] = [
            name: .list(page.map { $0.1 }), "Truncated": .boolean(page.count < rest.count),
        ]
        if page.count < rest.count, let last = page.last {
            answer["NextMarker"] = .string(Data(last.0.utf8).base64EncodedString())
        }
        return .structure(answer)
    }
}
