// SPDX-License-Identifier: Apache-2.0

internal import Synchronization

/// Clusters, by name.
final class ClusterSet: Sendable {
    private let ids = Mutex<Set<String>>([])

    var isEmpty: Bool { ids.withLock { $0.isEmpty } }
    func contains(_ id: String) -> Bool { ids.withLock { $0.contains(id) } }
    func insert(_ id: String) { ids.withLock { _ = $0.insert(id) } }
    /// - Returns: whether the set contained the id
    func remove(_ id: String) -> Bool { ids.withLock { $0.remove(id) != nil } }

    func removeAll() -> Set<String> {
        ids.withLock { ids in
            defer { ids = [] }
            return ids
        }
    }
}
