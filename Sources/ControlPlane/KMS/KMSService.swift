// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Keyring

/// AWS KMS on top of the region's key ring: symmetric keys with aliases, rotation, deletion and encryption. Grants and
/// key stores are not supported.
///
/// The calls are those of <https://docs.aws.amazon.com/kms/latest/APIReference/API_Operations.html>.
struct KMSService: HandlerService {
    /// The only supported key spec and algorithm.
    static let symmetric = "SYMMETRIC_DEFAULT"
    private static let pages = Page.Style(
        size: "Limit", sizes: 1...1000, nextMarker: "NextMarker", truncation: "Truncated",
        sizeError: "ValidationException",
        markerError: "InvalidMarkerException")

    let model = ServiceModel.kms
    let account: Account
    let keys: any KeyPlane

    static let badInput: String? = "ValidationException"
    static let handlers = joined(
        keyHandlers, aliasHandlers, rotationHandlers, documentHandlers, cipherHandlers)

    func perform(_ operation: String, _ input: Input, caller: SignatureV4.Signer) async throws -> AWSValue {
        do { return try await handle(operation, input) } catch let refusal as KeyRefusal {
            throw fault(refusal.kind.rawValue, refusal.description)
        }
    }

    func invalid(_ message: String) -> AWSError { AWSError("ValidationException", message) }

    /// The key that a member names. Key management operations do not accept aliases.
    func name(_ input: Input, _ member: String = "KeyId", mayBeAlias: Bool = false) throws -> String {
        let text = try input.required(member)
        guard let name = account.keyName(text) else {
            throw fault("InvalidArnException", "\(text.prefix(200)) is not the ARN of a key in this region.")
        }
        guard mayBeAlias || !name.hasPrefix("alias/") else {
            throw fault("NotFoundException", "Invalid keyId \(name.prefix(200)): specify a key ID or key ARN.")
        }
        return name
    }

    /// Performs an operation on a single key.
    func key(_ command: KeyCommand) async throws -> KeyFacts {
        guard let key = try await keys.answer(command).keys.first else { throw AWSError.internalFailure }
        return key
    }

    func arn(_ key: KeyFacts) -> AWSValue { .string(account.keyARN("key/\(key.id)")) }

    /// One page of a list, selected by `Limit` and `Marker`.
    ///
    /// - Parameter items: pairs of a unique sort key and a value
    func page(_ items: [(String, AWSValue)], as name: String, _ input: Input) throws -> AWSValue {
        try Page(input, Self.pages).answer(items, as: name, key: \.0, \.1)
    }
}
