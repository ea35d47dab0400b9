// SPDX-License-Identifier: Apache-2.0

internal import Crypto
internal import Foundation
internal import Keyring

/// The contexts under which a cluster's secrets are wrapped. Changing one makes the stored secrets unreadable.
enum WrapContext {
    static func password(of cluster: String) -> String { "password of cluster \(cluster)" }
    static func globalPart(of cluster: String) -> String { "part of cluster \(cluster) in a global one" }
    static func logins(of cluster: String) -> String { "token logins of cluster \(cluster)" }
}

extension KeyProvider {
    /// Seals text under the region's own key.
    func wrapText(_ text: String, context: String) throws -> WrappedKey {
        try wrap(SymmetricKey(data: Data(text.utf8)), context: context)
    }

    /// Opens what `wrapText` sealed.
    func unwrapText(_ wrapped: WrappedKey, context: String) throws -> String {
        try unwrap(wrapped, context: context).withUnsafeBytes { String(decoding: $0, as: UTF8.self) }
    }
}
