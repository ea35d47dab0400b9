// SPDX-License-Identifier: Apache-2.0

/// Samples grouped into periods of a whole number of minutes.
struct MetricPoints {
    struct Point: Equatable {
        /// When its period begins, minutes since 1970.
        var minute: Int64
        var samples: [Double]
    }

    /// Those periods that have samples, oldest first.
    private(set) var points: [Point] = []

    /// - Parameters:
    ///   - samples: oldest first
    ///   - start: the beginning of one of the periods
    init(_ samples: [MetricStore.Found], minutes: Int64, from start: Int64) {
        for sample in samples where sample.minute >= start {
            let minute = start + (sample.minute - start) / minutes * minutes
            if points.last?.minute != minute { points.append(Point(minute: minute, samples: [])) }
            points[points.count - 1].samples.append(sample.value)
        }
    }
}
