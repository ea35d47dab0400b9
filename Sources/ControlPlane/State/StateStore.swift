// SPDX-License-Identifier: Apache-2.0

package import Foundation

package struct StoreKey: Hashable, Codable, Sendable {
    package var kind: String
    package var id: String

    package init(kind: String, id: String) {
        self.kind = kind
        self.id = id
    }
}

package struct StoredDocument: Sendable {
    package var key: StoreKey
    package var value: Data

    package init(key: StoreKey, value: Data) {
        self.key = key
        self.value = value
    }
}

package enum StoreChange: Codable, Sendable {
    case put(StoreKey, Data)
    case remove(StoreKey)
}

/// Persists the desired state as documents keyed by kind and id. They are loaded once and then only written.
///
/// Only the region's leader writes, and a store rejects writes from a deposed leader. On a single machine, the lock on
/// the data directory provides leadership.
package protocol StateStore: Sendable {
    /// A consistent snapshot of all documents.
    func load() async throws -> [StoredDocument]
    /// Applies the changes atomically. They are durable on return.
    func commit(_ changes: [StoreChange]) async throws
}
