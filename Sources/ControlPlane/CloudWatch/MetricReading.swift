// SPDX-License-Identifier: Apache-2.0

/// A raw measurement from the data plane, named after the CloudWatch metric that is derived from it.
package struct MetricReading: Sendable {
    /// The measured resource, identified by its data plane name.
    package enum Subject: Hashable, Sendable {
        case cluster(String)
        case instance(String)
        case proxy(String)
    }

    /// How a sample is derived from the reading.
    package enum Kind: Hashable, Sendable {
        /// The reading itself is the sample.
        case level
        /// A monotonic counter, sampled as its increase per second. A different `counter` means that it was reset.
        case rate(counter: String)
        /// Like `rate`, but sampled as the total increase since the previous reading.
        case growth(counter: String)
    }

    package var subject: Subject
    package var name: String
    /// One of CloudWatch's `StandardUnit`.
    package var unit: String
    package var value: Double
    package var kind: Kind

    package init(_ subject: Subject, _ name: String, _ unit: String, _ value: Double, _ kind: Kind = .level) {
        self.subject = subject
        self.name = name
        self.unit = unit
        self.value = value
        self.kind = kind
    }
}

/// Converts readings to samples, remembering each counter's previous value.
package struct Meter {
    package struct Sample: Equatable, Sendable {
        package var subject: MetricReading.Subject
        package var name: String
        package var unit: String
        package var value: Double
    }

    private struct Place: Hashable {
        var subject: MetricReading.Subject
        var name: String
        var kind: MetricReading.Kind
    }

    private var last: [Place: Double] = [:]

    package init() {}

    /// A counter's first reading yields no sample.
    ///
    /// - Parameter seconds: the time since the previous readings
    package mutating func samples(of readings: [MetricReading], after seconds: Double) -> [Sample] {
        let before = last
        last = [:]
        return readings.compactMap { reading in
            var sample = Sample(
                subject: reading.subject, name: reading.name, unit: reading.unit, value: reading.value)
            if reading.kind == .level { return sample }
            let place = Place(subject: reading.subject, name: reading.name, kind: reading.kind)
            last[place] = reading.value
            guard let old = before[place], reading.value >= old, seconds > 0 else { return nil }
            sample.value = reading.value - old
            if case .rate = reading.kind { sample.value /= seconds }
            return sample
        }
    }
}
