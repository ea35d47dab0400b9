// SPDX-License-Identifier: Apache-2.0

internal import Crypto
package import Foundation

/// Data sealed under a master key for a customer to store. ARCHITECTURE.md has the format.
///
/// Each ciphertext has its own key, derived with HKDF-SHA256 from the master key's version and a random salt. Their
/// number is therefore unlimited, and nothing that the region seals under the same master key can be opened this way.
package struct KeyCiphertext {
    private static let magic = Data("BXK1".utf8)
    private static let idBytes = 36
    private static let headBytes = 60

    /// The master key's id.
    package let key: String
    private let version: Int
    private let salt: Data
    private let box: Data

    /// Nil if the bytes are not in this format.
    package init?(_ bytes: Data) {
        guard bytes.count > Self.headBytes, bytes.prefix(4) == Self.magic else { return nil }
        func part(_ range: Range<Int>) -> Data { Data(bytes.dropFirst(range.lowerBound).prefix(range.count)) }
        key = String(decoding: part(4..<40), as: UTF8.self)
        version = part(40..<44).reversed().reduce(0) { $0 << 8 | Int($1) }
        salt = part(44..<60)
        box = Data(bytes.dropFirst(Self.headBytes))
    }

    static func seal(_ plain: Data, under master: MasterKey, context: [String: String]) throws -> Data {
        precondition(master.id.utf8.count == idBytes, "customer data must be sealed under a customer key")
        let salt = MasterKey.random(bytes: 16)
        var sealed = magic + Data(master.id.utf8)
        withUnsafeBytes(of: UInt32(master.current).littleEndian) { sealed.append(contentsOf: $0) }
        sealed.append(salt)
        let key = derive(try master.key(master.current), salt)
        guard let box = try AES.GCM.seal(plain, using: key, authenticating: bytes(of: context)).combined else {
            preconditionFailure("a sealed box with a 12-byte nonce always has a combined form")
        }
        return sealed + box
    }

    /// Nil if the context differs or the ciphertext has been modified.
    func open(under master: MasterKey, context: [String: String]) -> Data? {
        guard let material = try? master.key(version), let sealed = try? AES.GCM.SealedBox(combined: box) else {
            return nil
        }
        return try? AES.GCM.open(
            sealed, using: Self.derive(material, salt), authenticating: Self.bytes(of: context))
    }

    private static func derive(_ material: SymmetricKey, _ salt: Data) -> SymmetricKey {
        HKDF<SHA256>.deriveKey(
            inputKeyMaterial: material, salt: salt, info: Data("ciphertext".utf8), outputByteCount: 32)
    }

    /// Length-prefixed names and values, sorted bytewise by name.
    private static func bytes(of context: [String: String]) -> Data {
        var data = Data()
        for (name, value) in context.sorted(by: { $0.key.utf8.lexicographicallyPrecedes($1.key.utf8) }) {
            for text in [name, value] {
                withUnsafeBytes(of: UInt32(text.utf8.count).littleEndian) { data.append(contentsOf: $0) }
                data.append(contentsOf: text.utf8)
            }
        }
        return data
    }
}
