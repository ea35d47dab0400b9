// SPDX-License-Identifier: Apache-2.0

package import Crypto
package import Foundation

/// A secret sealed under one version of a master key. Safe to store anywhere: only the provider can open it.
package struct WrappedKey: Codable, Hashable, Sendable {
    /// The master key's id: `mk-` and sixteen hexadecimal digits if it is the region's own, a UUID if a customer has
    /// made it.
    package var masterKey: String
    /// The version of the master key it is sealed under, from 1.
    package var version: Int
    /// AES-256-GCM: twelve bytes of nonce, the ciphertext, sixteen bytes of tag.
    package var sealed: Data

    package init(masterKey: String, version: Int, sealed: Data) {
        self.masterKey = masterKey
        self.version = version
        self.sealed = sealed
    }

    /// The master key's id if it is customer-managed. Nil for the region's own key.
    package var customerKey: String? { masterKey.hasPrefix(MasterKeys.ownPrefix) ? nil : masterKey }
}

/// Where master keys live: a local key ring by default, a key service elsewhere.
///
/// The provider never gives a master key away. It seals secrets and opens them again; `context` says what a secret is
/// for (a volume's id, say), is authenticated with it, and must be the same when it is opened. Rotation makes a new
/// version of a master key; what is sealed under an older one stays readable and is re-wrapped at leisure, so that no
/// data is ever rewritten.
package protocol KeyProvider: Sendable {
    /// Seals a secret under the newest version of a master key.
    ///
    /// - Parameter masterKey: the key's id, or nil for the region's own key
    func wrap(_ secret: SymmetricKey, context: String, under masterKey: String?) throws -> WrappedKey
    /// Opens what `wrap` sealed; throws if the context differs or a byte changed.
    func unwrap(_ key: WrappedKey, context: String) throws -> SymmetricKey
}

extension KeyProvider {
    package func wrap(_ secret: SymmetricKey, context: String) throws -> WrappedKey {
        try wrap(secret, context: context, under: nil)
    }

    /// A new random 256-bit data key, plain and wrapped.
    package func createDataKey(
        context: String, under masterKey: String? = nil
    ) throws -> (plain: SymmetricKey, wrapped: WrappedKey) {
        let plain = SymmetricKey(size: .bits256)
        return (plain, try wrap(plain, context: context, under: masterKey))
    }

    /// The same secret sealed under the newest version of its master key.
    package func rewrap(_ key: WrappedKey, context: String) throws -> WrappedKey {
        try wrap(unwrap(key, context: context), context: context, under: key.masterKey)
    }
}
