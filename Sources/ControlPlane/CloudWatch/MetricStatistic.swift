// SPDX-License-Identifier: Apache-2.0

/// How CloudWatch aggregates a period's samples.
package enum MetricStatistic: Equatable, Sendable {
    case sampleCount, average, sum, minimum, maximum
    /// Between 0 and 100.
    case percentile(Double)

    /// Parses `Average`, `p99.9` and so on. Nil for anything else, including some statistics that AWS supports.
    package init?(_ text: String) {
        switch text {
        case "SampleCount": self = .sampleCount
        case "Average": self = .average
        case "Sum": self = .sum
        case "Minimum": self = .minimum
        case "Maximum": self = .maximum
        default:
            guard text.wholeMatch(of: /p[0-9]{1,3}(\.[0-9]{1,10})?/) != nil, let rank = Double(text.dropFirst()),
                rank <= 100
            else { return nil }
            self = .percentile(rank)
        }
    }

    /// Nil without samples.
    package func value(of samples: [Double]) -> Double? {
        guard let first = samples.first else { return nil }
        switch self {
        case .sampleCount: return Double(samples.count)
        case .average: return samples.reduce(0, +) / Double(samples.count)
        case .sum: return samples.reduce(0, +)
        case .minimum: return samples.reduce(first) { min($0, $1) }
        case .maximum: return samples.reduce(first) { max($0, $1) }
        case .percentile(let rank):
            // Interpolate between the two nearest samples.
            let (sorted, place) = (samples.sorted(), rank / 100 * Double(samples.count - 1))
            let lower = Int(place)
            let upper = min(lower + 1, sorted.count - 1)
            return sorted[lower] + (sorted[upper] - sorted[lower]) * (place - Double(lower))
        }
    }
}
