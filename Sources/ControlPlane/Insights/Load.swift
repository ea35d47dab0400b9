// SPDX-License-Identifier: Apache-2.0

package import Engines

/// An instance's load over time: how often each kind of session was found active, and in how many samples (`looks`).
///
/// Their ratio is the *average number of active sessions*, the central metric of Performance Insights:
/// <https://docs.aws.amazon.com/AmazonRDS/latest/AuroraUserGuide/USER_PerfInsights.Overview.ActiveSessions.html>.
package struct Load: Codable, Sendable {
    /// Counts keyed by the start of their period, in seconds since 1970.
    package typealias Counts = [Int: Int]

    /// The sessions that share the same values for a set of dimensions.
    package struct Share: Sendable {
        package var values: [String]
        package var counts: Counts
        package var total: Int
    }

    /// How many kinds are kept at each level of detail: complete, without statement, and without statement or digest.
    private static let kindsMax = 200

    package private(set) var looks: Counts = [:]
    package private(set) var found: [ActiveSession: Counts] = [:]

    package init() {}

    package mutating func add(_ sessions: [ActiveSession], at second: Int) {
        looks[second, default: 0] += 1
        for session in sessions { found[session, default: [:]][second, default: 0] += 1 }
    }

    /// Adds the counts of `other` within `seconds`, grouped by `period`, which must be a multiple of `other`'s period.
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

    /// Bounds the size by dropping detail from the rarer kinds of session. Totals are preserved.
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

    /// The load of the matching sessions only.
    package func filter(_ admits: (ActiveSession) -> Bool) -> Load {
        var some = self
        some.found = found.filter { admits($0.key) }
        return some
    }

    /// Largest first. With no dimensions, a single share covers all sessions, if there are any.
    package func shares(by dimensions: [LoadDimension]) -> [Share] {
        var sums: [[String]: Counts] = [:]
        for (session, counts) in found {
            sums[dimensions.map { $0.value(session) }, default: [:]].merge(counts, uniquingKeysWith: +)
        }
        return sums.map { Share(values: $0.key, counts: $0.value, total: $0.value.total) }.sorted {
            $0.total != $1.total ? $0.total > $1.total : $0.values.lexicographicallyPrecedes($1.values)
        }
    }

    /// Converts a count to the average number of active sessions over the whole time range.
    package func average(_ count: Int) -> Double { Double(count) / Double(max(1, looks.total)) }
}

extension Load.Counts {
    fileprivate var total: Int { values.reduce(0, +) }
}
