// SPDX-License-Identifier: Apache-2.0

import Crypto
import Foundation
import Keyring
import NIOCore
import Testing

/// Sealing with libcrypto is compatible with other AES-256-GCM implementations.
@Suite struct SealerTests {
    private static let dataKey = DataKey(size: .bits256)
    private let sealer = Sealer(dataKey: dataKey, purpose: "test")
    private let context = ByteBuffer(string: "where it belongs")

    private static func text(_ count: Int) -> ByteBuffer { ByteBuffer(bytes: (0..<count).map { UInt8($0 & 255) }) }

    @Test(arguments: [0, 1, 15, 16, 17, 4096, 65_536])
    func `another implementation opens what is sealed`(_ count: Int) throws {
        var sealed = ByteBuffer(string: "before")
        sealer.seal(Self.text(count), nonce: .init(1, 2), context: context, into: &sealed)
        #expect(sealed.readString(length: 6) == "before")
        let key = HKDF<SHA256>.deriveKey(
            inputKeyMaterial: Self.dataKey, info: Data("test".utf8), outputByteCount: 32)
        let bytes = Data(sealed.readableBytesView)
        let box = try AES.GCM.SealedBox(
            nonce: .init(data: [0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 2]), ciphertext: bytes.prefix(count),
            tag: bytes.suffix(Sealer.tagBytes))
        #expect(
            try AES.GCM.open(box, using: key, authenticating: Data(context.readableBytesView))
                == Data(Self.text(count).readableBytesView))
        #expect(sealer.open(sealed, nonce: .init(1, 2), context: context) == Self.text(count))
    }

    @Test func `a salt derives a new key from the purpose key`() throws {
        var sealed = ByteBuffer()
        let salted = sealer.salted(0x0102_0304_0506_0708)
        salted.seal(Self.text(40), nonce: .init(1, 2), context: context, into: &sealed)
        #expect(sealer.open(sealed, nonce: .init(1, 2), context: context) == nil)
        let purpose = HKDF<SHA256>.deriveKey(
            inputKeyMaterial: Self.dataKey, info: Data("test".utf8), outputByteCount: 32)
        let key = HKDF<SHA256>.deriveKey(
            inputKeyMaterial: purpose, salt: Data([8, 7, 6, 5, 4, 3, 2, 1]), outputByteCount: 32)
        let bytes = Data(sealed.readableBytesView)
        let box = try AES.GCM.SealedBox(
            nonce: .init(data: [0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 2]), ciphertext: bytes.prefix(40),
            tag: bytes.suffix(Sealer.tagBytes))
        let plain = try AES.GCM.open(box, using: key, authenticating: Data(context.readableBytesView))
        #expect(plain == Data(Self.text(40).readableBytesView))
    }

    @Test func `opening fails for modified data or the wrong nonce, context or purpose`() {
        var sealed = ByteBuffer()
        sealer.seal(Self.text(40), nonce: .init(1, 2), context: context, into: &sealed)
        #expect(sealer.open(sealed, nonce: .init(1, 3), context: context) == nil)
        #expect(sealer.open(sealed, nonce: .init(1, 2), context: ByteBuffer(string: "elsewhere")) == nil)
        #expect(
            Sealer(dataKey: Self.dataKey, purpose: "other").open(sealed, nonce: .init(1, 2), context: context) == nil)
        for place in 0..<sealed.readableBytes {
            var damaged = sealed
            damaged.setInteger(sealed.getInteger(at: place, as: UInt8.self)! ^ 1, at: place)
            #expect(sealer.open(damaged, nonce: .init(1, 2), context: context) == nil)
        }
        #expect(sealer.open(Self.text(Sealer.tagBytes - 1), nonce: .init(1, 2), context: context) == nil)
        #expect(sealer.open(sealed, nonce: .init(1, 2), context: context) == Self.text(40))
    }

    @Test func `a sealer can be used by several threads at once`() async {
        await withTaskGroup(of: Bool.self) { group in
            for thread in 0..<8 {
                group.addTask { [sealer, context] in
                    (0..<2000).allSatisfy { turn in
                        let (text, nonce) = (Self.text(turn), Sealer.Nonce(UInt32(thread), UInt64(turn)))
                        var sealed = ByteBuffer()
                        sealer.seal(text, nonce: nonce, context: context, into: &sealed)
                        return sealer.open(sealed, nonce: nonce, context: context) == text
                    }
                }
            }
            for await isSound in group { #expect(isSound) }
        }
    }
}
