// SPDX-License-Identifier: Apache-2.0

internal import Crypto
package import Foundation

/// A single-frame AWS Encryption SDK message, version 1, sealed under a raw AES key. Consumers of activity streams
/// expect this format.
///
/// <https://docs.aws.amazon.com/encryption-sdk/latest/developer-guide/message-format.html>. All numbers are big-endian.
///
///     header  01 80, algorithm (2 bytes), message id (16), encryption context length (2): zero,
///             key count (2): 1; key provider, provider info and sealed data key, each preceded by its length (2);
///             02 (framed), 0 (4), 12 (nonce length), frame length (4)
///             nonce (12) and tag (16) that authenticate the header under the derived key
///     frame   ff ff ff ff (final frame), sequence number (4), nonce (12), length (4), content, tag (16)
package enum EncryptedMessage {
    /// AES-256-GCM under a key that HKDF with SHA-256 derives from the data key.
    private static let algorithm: [UInt8] = [0x01, 0x78]
    /// Bouncy Castle, as in Aurora's messages.
    private static let provider = "BC"
    private static let keyName = "DataKey"
    private static let (tagBits, nonceBytes) = (128, 12)

    /// - Parameter wrappingKey: 32 bytes, under which the message's own data key is sealed
    package static func seal(_ plain: Data, under wrappingKey: Data) throws -> Data {
        let dataKey = SymmetricKey(size: .bits256)
        let id = (0..<16).map { _ in UInt8.random(in: .min ... .max) }
        let wrapped = try AES.GCM.seal(
            dataKey.withUnsafeBytes { Data($0) }, using: SymmetricKey(data: wrappingKey))
        let provided = [
            Data(provider.utf8),
            Data(keyName.utf8) + number(tagBits, 4) + number(nonceBytes, 4) + Data(wrapped.nonce),
            wrapped.ciphertext + wrapped.tag,
        ]
        var message = Data([0x01, 0x80] + algorithm + id) + number(0, 2) + number(1, 2)
        for field in provided { message += number(field.count, 2) + field }
        message += [0x02, 0, 0, 0, 0, UInt8(nonceBytes)] + number(plain.count, 4)

        let key = HKDF<SHA256>.deriveKey(inputKeyMaterial: dataKey, info: algorithm + id, outputByteCount: 32)
        let header = try AES.GCM.seal(Data(), using: key, nonce: nonce(0), authenticating: message)
        message += Data(header.nonce) + header.tag
        let frame = try AES.GCM.seal(
            plain, using: key, nonce: nonce(1), authenticating: frameContext(id, plain.count))
        message += [0xFF, 0xFF, 0xFF, 0xFF] + number(1, 4) + Data(frame.nonce) + number(plain.count, 4)
        return message + frame.ciphertext + frame.tag
    }

    /// Decrypts the output of `seal`. Rejects messages with other algorithms or with several keys.
    package static func open(_ message: Data, under wrappingKey: Data) throws -> Data {
        let bytes = Array(message)
        // Every field except the content has a fixed length.
        guard bytes.count > 185, bytes.starts(with: [0x01, 0x80] + algorithm), bytes[20..<24] == [0, 0, 0, 1],
            bytes[145..<153].elementsEqual([0xFF, 0xFF, 0xFF, 0xFF] + number(1, 4)),
            bytes[165..<169].elementsEqual(number(bytes.count - 185, 4))
        else {
            throw ControlError(
                "a message is not in the activity stream format", remedy: "read it with the Encryption SDK")
        }
        func unseal(_ nonce: Int, _ content: Range<Int>, _ key: SymmetricKey, _ context: Data) throws -> Data {
            let box = try AES.GCM.SealedBox(
                nonce: AES.GCM.Nonce(data: bytes[nonce..<(nonce + nonceBytes)]), ciphertext: bytes[content],
                tag: bytes[content.upperBound..<(content.upperBound + tagBits / 8)])
            return try AES.GCM.open(box, using: key, authenticating: context)
        }
        let dataKey = SymmetricKey(data: try unseal(45, 59..<91, SymmetricKey(data: wrappingKey), Data()))
        let id = bytes[4..<20]
        let key = HKDF<SHA256>.deriveKey(inputKeyMaterial: dataKey, info: algorithm + id, outputByteCount: 32)
        _ = try unseal(117, 129..<129, key, Data(bytes[..<117]))
        let content = 169..<(bytes.count - tagBits / 8)
        return try unseal(153, content, key, frameContext(id, content.count))
    }

    /// The frame's additional authenticated data.
    private static func frameContext(_ id: some Sequence<UInt8>, _ length: Int) -> Data {
        Data(Array(id) + Array("AWSKMSEncryptionClient Final Frame".utf8)) + number(1, 4) + number(length, 8)
    }

    /// The key is unique to this message, so a counter is a safe nonce.
    private static func nonce(_ value: Int) throws -> AES.GCM.Nonce {
        try AES.GCM.Nonce(data: number(value, nonceBytes))
    }

    private static func number(_ value: Int, _ bytes: Int) -> Data {
        Data((0..<bytes).reversed().map { $0 < 8 ? UInt8(truncatingIfNeeded: value >> ($0 * 8)) : 0 })
    }
}
