// SPDX-License-Identifier: Apache-2.0

internal import StorageNode
internal import VolumeModel

/// How far a region has come with starting.
extension StatusReport {
    /// Whether `borealis up` may stop waiting. A region without clusters waits for its storage, and a paused cluster
    /// for the write quorum that it needs to resume.
    package var hasStarted: Bool {
        let needed = clusters.contains { $0.status == .paused } ? Membership.writeQuorum : 1
        return isAvailable && nodes.count { $0.state == .up } >= needed
    }

    /// - Parameter excused: clusters in these conditions may have an outage
    /// - Throws: unless the region has started, has a write quorum, and no cluster has an outage
    package func checkIsUsable(excusing excused: Set<Condition> = []) throws {
        if let quorumObstacle { throw quorumObstacle }
        guard hasStarted else {
            throw RegionError(
                "the region is running, but is not available: \(progressText)",
                remedy: "see its logs, or end injected faults with `borealis fault heal`")
        }
        for cluster in clusters where !excused.contains(cluster.status) {
            guard let outage = cluster.outage else { continue }
            throw RegionError("cluster \(cluster.label) is not available: \(outage)", remedy: "see the region's logs")
        }
    }

    /// The clusters that have instances only in the one zone that is down.
    package var strandedClusters: [Cluster] {
        let up = nodes.filter { $0.state == .up }
        guard up.count >= Membership.writeQuorum else { return [] }
        return clusters.filter { cluster in
            !cluster.members.isEmpty && cluster.members.allSatisfy { member in !up.contains { $0.az == member.az } }
        }
    }

    package var withoutStrandedClusters: StatusReport {
        var report = self
        let stranded = strandedClusters.map(\.id)
        report.clusters.removeAll { stranded.contains($0.id) }
        return report
    }

    /// What the region is doing, in a few words.
    package var progressText: String {
        let clusters = clusters.map { "\($0.id): \($0.reason == nil ? "" : "\($0.status.rawValue), ")\($0.progress)" }
        let up = nodes.count { $0.state == .up }
        // Deduplicate: the nodes of a zone have the same reason, and full ones differ only in a path.
        var known: Set<String> = []
        let obstacles = nodes.filter { $0.state != .up }.compactMap { node in
            node.reason.flatMap {
                known.insert(node.state == .full ? "full" : $0).inserted ? ", \(node.id): \($0)" : nil
            }
        }
        return (["\(up) of \(nodes.count) storage nodes up\(obstacles.joined())"] + clusters).joined(separator: "; ")
    }
}
