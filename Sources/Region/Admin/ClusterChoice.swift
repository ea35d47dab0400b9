// SPDX-License-Identifier: Apache-2.0

/// Which cluster a command is about.
package enum ClusterChoice {
    /// Returns the named cluster, or else the only one, or else `demo`.
    ///
    /// - Parameters:
    ///   - known: the clusters that run here
    ///   - id: returns a cluster's name
    package static func find<Cluster>(
        _ named: String?, among known: [Cluster], _ id: (Cluster) -> String
    ) throws -> Cluster {
        let wanted = named ?? (known.count == 1 ? id(known[0]) : RegionDefaults.cluster)
        if let found = known.first(where: { id($0) == wanted }) { return found }
        guard !known.isEmpty else {
            throw RegionError(
                "no cluster\(named.map { " \($0)" } ?? "") runs here", remedy: "start one with `borealis up`")
        }
        let names = known.map(id).joined(separator: ", ")
        throw named.map { RegionError("no cluster \($0) runs here", remedy: "choose one of: \(names)") }
            ?? RegionError("several clusters run here", remedy: "name one with --cluster: \(names)")
    }
}
