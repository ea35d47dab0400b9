// SPDX-License-Identifier: Apache-2.0

public import VolumeModel

/// The order in which nodes are asked for blocks: one of this machine first, then others, then those that are
/// behind, and those that failed lately at the end.
///
/// A node that hangs would delay every read otherwise. A failure is forgotten after a while.
public struct NodePreference: Sendable {
    /// How long a failure counts, in the caller's monotonic nanoseconds.
    public static let memory: Int64 = 10_000_000_000

    private var failures: [NodeID: Int64] = [:]

    public init() {}

    /// - Parameters:
    ///   - stripe: stands for a range of blocks; not negative. Stripes spread the load over the nodes, and each stays
    ///     with one node, so that its data is cached once and not six times
    ///   - isBehind: whether a node has yet to acknowledge the log that the read needs, and would probably refuse
    public mutating func order(
        _ nodes: [NodeID], stripe: Int = 0, now: Int64, isRemote: (NodeID) -> Bool = { _ in false },
        isBehind: (NodeID) -> Bool = { _ in false }
    ) -> [NodeID] {
        if !failures.isEmpty { failures = failures.filter { now - $0.value < Self.memory } }
        let good = nodes.filter { failures[$0] == nil }
        // The one that failed longest ago may have recovered.
        let bad = nodes.filter { failures[$0] != nil }.sorted { (failures[$0] ?? 0, $0) < (failures[$1] ?? 0, $1) }
        func inTurn(_ nodes: [NodeID]) -> [NodeID] { nodes.indices.map { nodes[($0 + stripe) % nodes.count] } }
        let remote = good.filter(isRemote)
        let local = inTurn(good.filter { !remote.contains($0) })
        // Nodes on the same machine tend to hang at the same time.
        let preferred = Array(local.prefix(1)) + inTurn(remote) + Array(local.dropFirst())
        return preferred.filter { !isBehind($0) } + preferred.filter(isBehind) + bad
    }

    public mutating func answered(_ node: NodeID) { failures[node] = nil }
    public mutating func failed(_ node: NodeID, now: Int64) { failures[node] = now }
}
