// SPDX-License-Identifier: Apache-2.0

/// Which of a group's targets may be written to, and which may be read.
package struct Topology: Sendable, Equatable {
    package struct Member: Sendable, Equatable {
        var target: ProxyConfiguration.Address
        var isWriter: Bool
        var lagSeconds: Double
        var isStreaming: Bool
        /// As in `TopologyAnswer`.
        var origin: Int?
    }

    /// All targets, whether or not they answer.
    var targets: [ProxyConfiguration.Address] = []
    /// Targets that answered last time, in the configuration's order.
    var members: [Member] = []
    /// Targets that timed out, although there is no proof that they are down.
    var silent: [ProxyConfiguration.Address] = []

    package var writer: ProxyConfiguration.Address? { members.first { $0.isWriter }?.target }

    /// The lag of a reader that must not be used, in seconds.
    static let unknownLag = 1e9

    /// Without a writer, as in a secondary cluster, the limit counts from the most current reader.
    package func readers(maximumLag: Double) -> [ProxyConfiguration.Address] {
        let best = writer == nil ? members.map(\.lagSeconds).filter { $0 < Self.unknownLag }.min() ?? 0 : 0
        return members.filter { !$0.isWriter && $0.lagSeconds <= best + maximumLag }.map(\.target)
    }

    /// The readers whose log positions can be compared with the writer's. One that does not stream from it may have
    /// gone further in the log of an earlier writer.
    func followers(among readers: [ProxyConfiguration.Address]) -> [ProxyConfiguration.Address] {
        guard let writer = members.first(where: \.isWriter) else { return readers }
        let following = members.filter { $0.isStreaming && ($0.origin == nil || $0.origin == writer.origin) }
        return following.map(\.target).filter(readers.contains)
    }

    func contains(_ target: ProxyConfiguration.Address) -> Bool { members.contains { $0.target == target } }
}

extension Topology {
    package init(of members: [Member]) { self.init(members: members) }
}
