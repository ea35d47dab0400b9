// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation
internal import Keyring

/// Encryption and decryption for customers. The key ring performs both, so master keys never reach this code.
extension KMSService {
    static let cipherHandlers: [String: Handler] = [
        "Encrypt": { try await $0.encrypt($1) },
        "Decrypt": { try await $0.decrypt($1) },
        "GenerateDataKey": { try await $0.generateDataKey($1, isShown: true) },
        "GenerateDataKeyWithoutPlaintext": { try await $0.generateDataKey($1, isShown: false) },
    ]

    private static let plainBytes = 1...4096
    private static let dataKeyBytes = 1...1024
    private static let dataKeySpecs = ["AES_128": 16, "AES_256": 32]

    private func encrypt(_ input: Input) async throws -> AWSValue {
        let plain = input.bytes("Plaintext") ?? []
        guard Self.plainBytes.contains(plain.count) else { throw invalid("Plaintext must be 1 to 4096 bytes long.") }
        let (key, sealed) = try await use(input, sealing(plain, input))
        return ["CiphertextBlob": sealed, "KeyId": key, "EncryptionAlgorithm": .string(Self.symmetric)]
    }

    private func decrypt(_ input: Input) async throws -> AWSValue {
        guard let sealed = input.bytes("CiphertextBlob") else { throw invalid("CiphertextBlob is required.") }
        let named = try input.has("KeyId") ? name(input, mayBeAlias: true) : nil
        let (key, plain) = try await use(
            input, .open(Data(sealed), under: named, context: input.texts("EncryptionContext")))
        return ["Plaintext": plain, "KeyId": key, "EncryptionAlgorithm": .string(Self.symmetric)]
    }

    /// - Parameter isShown: whether the data key is also returned in plaintext
    private func generateDataKey(_ input: Input, isShown: Bool) async throws -> AWSValue {
        let count = input.string("KeySpec").flatMap { Self.dataKeySpecs[$0] } ?? input.integer("NumberOfBytes") ?? 0
        guard input.has("KeySpec") != input.has("NumberOfBytes"), Self.dataKeyBytes.contains(count) else {
            throw invalid("Specify either KeySpec (AES_256 or AES_128) or NumberOfBytes (1 to 1024).")
        }
        let plain = (0..<count).map { _ in UInt8.random(in: .min ... .max) }
        let (key, sealed) = try await use(input, sealing(plain, input))
        var fields: [String: AWSValue] = ["CiphertextBlob": sealed, "KeyId": key]
        if isShown { fields["Plaintext"] = .blob(plain) }
        return .structure(fields)
    }

    private func sealing(_ plain: [UInt8], _ input: Input) throws -> KeyCommand {
        .seal(Data(plain), under: try name(input, mayBeAlias: true), context: input.texts("EncryptionContext"))
    }

    /// Performs a cryptographic operation and returns the key's ARN and the result.
    private func use(_ input: Input, _ command: KeyCommand) async throws -> (key: AWSValue, data: AWSValue) {
        guard (input.strings("GrantTokens") ?? []).isEmpty else {
            throw fault("InvalidGrantTokenException", "This region does not support grants.")
        }
        guard input.string("EncryptionAlgorithm") ?? Self.symmetric == Self.symmetric else {
            throw fault("InvalidKeyUsageException", "This region supports only the algorithm \(Self.symmetric).")
        }
        guard !input.has("Recipient") else { throw AWSError.notImplemented("This region does not support enclaves.") }
        let answer = try await keys.answer(command)
        guard input.boolean("DryRun") != true else {
            throw fault("DryRunOperationException", "The request would have succeeded, but the DryRun option is set.")
        }
        guard let key = answer.keys.first, let data = answer.data else { throw AWSError.internalFailure }
        return (arn(key), .blob(Array(data)))
    }
}
