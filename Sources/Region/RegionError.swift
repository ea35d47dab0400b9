// SPDX-License-Identifier: Apache-2.0

/// A problem that an operator can do something about: one line, with what to do.
package struct RegionError: Error, CustomStringConvertible, Equatable {
    package var problem: String
    package var remedy: String

    package init(_ problem: String, remedy: String) {
        self.problem = problem
        self.remedy = remedy
    }

    package var description: String { "\(problem) (\(remedy))" }

    /// The error for asking a host what only the supervisor can do.
    package static func isHost(of zone: String) -> RegionError {
        RegionError(
            "this machine is the host of zone \(zone)",
            remedy: "ask the region's supervisor: `borealis status` says where it is")
    }

    static func noWriteQuorum(without nodes: [String]) -> RegionError {
        RegionError(
            "there is no write quorum without the storage nodes \(nodes.joined(separator: ", "))",
            remedy: "try again when `borealis status` shows four nodes working, with their copies")
    }

    static func noCluster(_ id: String) -> RegionError {
        RegionError("there is no cluster \(id)", remedy: "see `borealis status`")
    }

    static func noInstance(in cluster: String) -> RegionError {
        RegionError("\(cluster) has no instance", remedy: firstInstanceRemedy(cluster))
    }

    package static func firstInstanceRemedy(_ cluster: String) -> String {
        "start it with `aws rds create-db-instance`, or without the API `borealis instance add --cluster \(cluster)`"
    }

    /// The error for starting on a data directory that a supervisor holds. `pid` is nil if the lock file names none.
    static func isRunning(_ pid: Int32?) -> RegionError {
        RegionError(
            "already running (pid \(pid.map(String.init) ?? "unknown"))",
            remedy: "see `borealis status`; to change something, run `borealis down` first; "
                + "for a second region, use another --data"
        )
    }
}
