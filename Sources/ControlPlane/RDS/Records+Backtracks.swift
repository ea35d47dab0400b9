// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
package import Foundation

/// That somebody has asked for a cluster to go back to an earlier moment.
package struct BacktrackRecord: StateRecord {
    package static let kind = "backtrack"

    /// What clients read.
    package enum Status: String, Codable, Sendable { case applying, completed, failed }

    /// A UUID. The data plane knows by it that it is asked twice.
    package var id: String
    /// The cluster's resource ID.
    package var cluster: String
    package var moment: Date
    package var asked: Timestamp
    /// When it went back.
    package var from: Timestamp?
    package var status = Status.applying
    /// The data plane's name of what the cluster has since then; nil: it has not gone back yet.
    package var volume: String?
}

extension ClusterRecord {
    /// An actual window that is shorter than the wanted one by no more than this is as wanted.
    private static let backtrackMargin: TimeInterval = 60

    /// The earliest moment that it can go back to; nil: to none, or it is not known.
    func earliestBacktrack(now: Date = .now) -> Date? {
        guard let window = backtrackWindow, let from = backtrackFrom else { return nil }
        return max(from, now.addingTimeInterval(-Double(window)))
    }

    /// Whether it cannot go back as far as it is to, although it is old enough.
    func isBacktrackShort(now: Date = .now) -> Bool {
        guard let window = backtrackWindow, let from = backtrackFrom else { return false }
        let wanted = max(created.date, now.addingTimeInterval(-Double(window)))
        return from.timeIntervalSince(wanted) > Self.backtrackMargin
    }
}

extension DesiredState {
    /// The one that is under way.
    func backtrack(of cluster: ClusterRecord) -> BacktrackRecord? {
        backtracks.values.first { $0.cluster == cluster.resourceID && $0.status == .applying }
    }
}
