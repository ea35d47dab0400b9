// SPDX-License-Identifier: Apache-2.0

internal import Crypto
internal import Foundation

/// Converts passwords to and from the key provider's representation.
enum Secret {
    static func key(_ text: String) -> SymmetricKey { SymmetricKey(data: Data(text.utf8)) }
    static func text(_ key: SymmetricKey) -> String { key.withUnsafeBytes { String(decoding: $0, as: UTF8.self) } }
    static func context(cluster: String) -> String { "password of cluster \(cluster)" }
    static func context(global cluster: String) -> String { "part of cluster \(cluster) in a global one" }
    static func context(loginsOf cluster: String) -> String { "token logins of cluster \(cluster)" }
}
