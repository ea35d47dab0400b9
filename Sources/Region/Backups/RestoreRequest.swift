// SPDX-License-Identifier: Apache-2.0

/// Where a new cluster's data come from.
package struct RestoreRequest: Codable, Sendable, Equatable {
    /// A snapshot's name; nil to restore from a cluster's backups.
    package var snapshot: String?
    /// A cluster of the region, or a volume that there are backups of.
    package var source: String?
    /// Seconds since 1970; nil for the current state.
    package var time: Double?
    /// When the current state was asked for, in seconds since 1970, if that may have been a while ago.
    package var asked: Double?
    /// Whether the new cluster shares the current data of `source`, a cluster of the region. If nil, the data is
    /// copied.
    package var isClone: Bool?
    /// Whether an operator typed `source`, and so may have meant a name in the API.
    package var isTyped: Bool?

    package init(snapshot: String) { self.snapshot = snapshot }

    package init(source: String, time: Double?) {
        self.source = source
        self.time = time
    }

    package init(cloneOf source: String) {
        self.source = source
        isClone = true
    }
}
