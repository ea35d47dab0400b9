// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
package import Foundation

/// A request to rewind a cluster to an earlier time.
package struct BacktrackRecord: StateRecord {
    package static let kind = "backtrack"

    /// The status shown to clients.
    package enum Status: String, Codable, Sendable { case applying, completed, failed }

    /// A UUID, which the data plane uses as an idempotency key.
    package var id: String
    /// The cluster's resource ID.
    package var cluster: String
    package var moment: Date
    package var asked: Timestamp
    /// When the cluster was rewound; nil until then.
    package var from: Timestamp?
    package var status = Status.applying
}

extension ClusterRecord {
    /// The actual window may fall short of the target by this much without counting as short.
    private static let backtrackMargin: TimeInterval = 60

    /// The earliest backtrack time; nil if backtrack is disabled or the time is unknown.
    func earliestBacktrack() -> Date? {
        guard let window = backtrackWindow, let from = backtrackFrom else { return nil }
        return max(from, Date.now.addingTimeInterval(-Double(window)))
    }

    /// Whether the actual window is shorter than the target, allowing for the cluster's age.
    func isBacktrackShort() -> Bool {
        guard let window = backtrackWindow, let from = backtrackFrom else { return false }
        let wanted = max(created.date, Date.now.addingTimeInterval(-Double(window)))
        return from.timeIntervalSince(wanted) > Self.backtrackMargin
    }
}

extension DesiredState {
    /// The cluster's backtrack in progress, if any.
    func backtrack(of cluster: ClusterRecord) -> BacktrackRecord? {
        backtracks.values.first { $0.cluster == cluster.resourceID && $0.status == .applying }
    }
}
