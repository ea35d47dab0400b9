// SPDX-License-Identifier: Apache-2.0

package import Engines

/// An instance's load over some time: how often each kind of session was found active, and in how many looks.
///
/// The one divided by the other is the *average number of active sessions*, which Performance Insights is about:
/// <https://docs.aws.amazon.com/AmazonRDS/latest/AuroraUserGuide/USER_PerfInsights.Overview.ActiveSessions.html>.
package struct Load: Codable, Sendable {
    /// Numbers by the beginning of their periods, seconds since 1970.
    package typealias Counts = [Int: Int]

    /// Sessions that have the same values of some dimensions.
    package struct Share: Sendable {
        package var values: [String]
        package var counts: Counts
        package var total: Int
    }

    /// So many kinds are kept whole, as many more without their statement, and as many without that and its digest.
    private static let kindsMax = 200

    package private(set) var looks: Counts = [:]
    package private(set) var found: [ActiveSession: Counts] = [:]

    package init() {}

    package mutating func add(_ sessions: [ActiveSession], at second: Int) {
        looks[second, default: 0] += 1
        for session in sessions { found[session, default: [:]][second, default: 0] += 1 }
    }

    /// Adds what another one has of some seconds, by periods of a length that its own divide.
    package mutating func add(_ other: Load, in seconds: Range<Int>, period: Int) {
        func add(_ counts: Counts, to sums: inout Counts) {
            for (second, count) in counts where seconds.contains(second) {
                sums[second / period * period, default: 0] += count
            }
        }
        add(other.looks, to: &looks)
        for (session, counts) in other.found where counts.keys.contains(where: seconds.contains) {
            add(counts, to: &found[session, default: [:]])
        }
    }

    /// Bounds its size: the rarer a kind of session, the less is kept of what it was. Every sum stays.
    package mutating func reduce() {
        guard found.count > 3 * Self.kindsMax else { return }
        var rest = found
        found = [:]
        let blurs: [(inout ActiveSession) -> Void] = [
            { $0.statement = "" }, { $0.digest = "" },
            { ($0.user, $0.host, $0.database, $0.application) = ("", "", "", "") },
        ]
        for blur in blurs {
            let ranked = rest.map { ($0.key, $0.value, $0.value.total) }.sorted { $0.2 > $1.2 }
            rest = [:]
            for (rank, (kind, counts, _)) in ranked.enumerated() {
                var kind = kind
                if rank < Self.kindsMax {
                    found[kind, default: [:]].merge(counts, uniquingKeysWith: +)
                } else {
                    blur(&kind)
                    rest[kind, default: [:]].merge(counts, uniquingKeysWith: +)
                }
            }
        }
        found.merge(rest) { $0.merging($1, uniquingKeysWith: +) }
    }

    /// The same of some sessions.
    package func filter(_ admits: (ActiveSession) -> Bool) -> Load {
        var some = self
        some.found = found.filter { admits($0.key) }
        return some
    }

    /// The greatest first. Without dimensions there is one of all sessions, if there are any.
    package func shares(by dimensions: [LoadDimension]) -> [Share] {
        var sums: [[String]: Counts] = [:]
        for (session, counts) in found {
            sums[dimensions.map { $0.value(session) }, default: [:]].merge(counts, uniquingKeysWith: +)
        }
        return sums.map { Share(values: $0.key, counts: $0.value, total: $0.value.total) }.sorted {
            $0.total != $1.total ? $0.total > $1.total : $0.values.lexicographicallyPrecedes($1.values)
        }
    }

    /// The average number of active sessions that a count comes to over the whole time.
    package func average(_ count: Int) -> Double { Double(count) / Double(max(1, looks.total)) }
}

extension Load.Counts {
    fileprivate var total: Int { values.reduce(0, +) }
}
