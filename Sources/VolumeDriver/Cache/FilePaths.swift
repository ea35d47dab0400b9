// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Locks
internal import NamespaceCore
internal import Synchronization
internal import VolumeModel

/// A name of each file, as of a moment ago: fetches name files by their ids, and the cache has them by their paths.
struct FilePaths {
    private var paths: [FileID: String] = [:]
    /// When they may be looked up again, monotonic nanoseconds.
    private var due: Int64 = 0

    /// - Parameter namespace: walked if the file is not known, for a twentieth of the time at most
    /// - Returns: may be another file's by now
    mutating func path(of file: FileID, in namespace: () -> Namespace?) -> String? {
        let now = bx_monotonic_ns()
        if paths[file] == nil, now >= due, let namespace = namespace() {
            paths = [:]
            namespace.forEachItem { item in if case .file(let id) = item.entry { paths[id] = item.path } }
            due = now + 20 * (bx_monotonic_ns() - now)
        }
        return paths[file]
    }
}

extension VolumeDriver {
    /// With very many files this takes some tenths of a second now and then, in which commits go on.
    func path(of file: FileID) -> String? {
        filePaths.withLock { $0.path(of: file) { core.withLock { $0.builder?.namespace ?? $0.namespace } } }
    }
}
