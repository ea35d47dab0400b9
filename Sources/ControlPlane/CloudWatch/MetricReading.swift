// SPDX-License-Identifier: Apache-2.0

/// A number that the data plane has measured, under the name that CloudWatch has for what becomes of it.
package struct MetricReading: Sendable {
    /// What it is of, by the data plane's names.
    package enum Subject: Hashable, Sendable {
        case cluster(String)
        case instance(String)
        case proxy(String)
    }

    /// How a sample is made of it.
    package enum Kind: Hashable, Sendable {
        /// It is the sample.
        case level
        /// It only grows, and the sample is by how much it does in a second. Another `counter` has begun anew.
        case rate(counter: String)
        /// The same, by how much it has grown since it was measured last.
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

/// Makes samples of readings, for which it remembers those that grow.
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

    /// What grows has no sample the first time.
    ///
    /// - Parameter seconds: since the readings before these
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
