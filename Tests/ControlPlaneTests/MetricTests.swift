// SPDX-License-Identifier: Apache-2.0

import ControlPlane
import Foundation
import Logging
import Testing

@Suite struct MetricTests {
    private static let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }

    private static let statistics: [(String, Double)] = [
        ("SampleCount", 5), ("Average", 4), ("Sum", 20), ("Minimum", 1), ("Maximum", 10), ("p0", 1), ("p50", 3),
        ("p75", 4), ("p90", 7.6), ("p100", 10),
    ]

    @Test(arguments: statistics)
    func `a statistic covers all samples in a period`(name: String, expected: Double) throws {
        let value = try #require(MetricStatistic(name)?.value(of: [10, 2, 3, 1, 4]))
        #expect(abs(value - expected) < 1e-9)
        #expect(MetricStatistic(name)?.value(of: []) == nil)
    }

    @Test(arguments: ["average", "p101", "p", "p-1", "tm90", "IQM", "p1e1"])
    func `invalid statistic names are refused`(name: String) { #expect(MetricStatistic(name) == nil) }

    @Test func `counters are reported as rates or increments`() {
        func readings(_ value: Double, _ counter: String = "a") -> [MetricReading] {
            [
                MetricReading(.instance("i"), "Level", "Count", value),
                MetricReading(.instance("i"), "Rate", "Count/Second", value, .rate(counter: counter)),
                MetricReading(.instance("i"), "Growth", "Count", value, .growth(counter: counter)),
            ]
        }
        var meter = Meter()
        #expect(meter.samples(of: readings(100), after: 0).map(\.value) == [100])
        #expect(meter.samples(of: readings(220), after: 60).map(\.value) == [220, 2, 120])
        // The counter resets twice: first under a new name, then under the same one.
        #expect(meter.samples(of: readings(300, "b"), after: 60).map(\.value) == [300])
        #expect(meter.samples(of: readings(6, "b"), after: 60).map(\.value) == [6])
        #expect(meter.samples(of: readings(12, "b"), after: 60).map(\.value) == [12, 0.1, 6])
    }

    private static func sample(_ value: Double, _ instance: String, _ role: String) -> MetricStore.Sample {
        var sample = MetricStore.Sample("CPUUtilization", "Percent", value)
        sample.instance = instance
        sample.cluster = "c"
        sample.role = role
        return sample
    }

    @Test func `samples can be queried by instance, role and cluster`() async throws {
        let store = try MetricStore(path: nil, logger: Self.logger)
        let samples = [
            Self.sample(1, "c-1", "WRITER"), Self.sample(2, "c-2", "READER"), Self.sample(4, "c-3", "READER"),
        ]
        try await store.add(samples, at: 100)
        try await store.add([Self.sample(8, "c-1", "WRITER")], at: 101)
        func values(_ scope: MetricName.Scope, _ minutes: Range<Int64>) async throws -> [Double] {
            try await store.samples(of: MetricName("CPUUtilization", scope), in: minutes).map(\.value).sorted()
        }
        #expect(try await values(.instance("c-1"), 100..<102) == [1, 8])
        #expect(try await values(.instance("c-1"), 100..<101) == [1])
        #expect(try await values(.role("READER", of: "c"), 0..<200) == [2, 4])
        #expect(try await values(.cluster("c"), 0..<200) == [1, 2, 4, 8])
        #expect(try await values(.proxy("c"), 0..<200) == [])
        let metrics = try await store.metrics(since: 101)
        #expect(
            metrics == [
                MetricName("CPUUtilization", .instance("c-1")), MetricName("CPUUtilization", .cluster("c")),
                MetricName("CPUUtilization", .role("WRITER", of: "c")),
            ])
    }

    @Test func `the oldest samples are dropped when there are too many, or after 15 days`() async throws {
        let metric = MetricName("CPUUtilization", .cluster("c"))
        let store = try MetricStore(path: nil, samplesMax: 6, logger: Self.logger)
        for minute in Int64(1)...10 {
            try await store.add([Self.sample(1, "c-1", "WRITER"), Self.sample(1, "c-2", "READER")], at: minute)
        }
        #expect(try await store.samples(of: metric, in: 0..<100).map(\.minute) == [8, 8, 9, 9, 10, 10])
        let large = try MetricStore(path: nil, logger: Self.logger)
        try await large.add([Self.sample(1, "c-1", "WRITER")], at: 1)
        try await large.add([Self.sample(1, "c-1", "WRITER")], at: 15 * 1440)
        #expect(try await large.samples(of: metric, in: 0..<100_000).count == 2)
        try await large.add([Self.sample(1, "c-1", "WRITER")], at: 15 * 1440 + 1)
        #expect(try await large.samples(of: metric, in: 0..<100_000).count == 2)
    }

    @Test func `samples survive a restart, and a damaged file does not disable the store`() async throws {
        let path = FileManager.default.temporaryDirectory.appending(path: "\(UUID()).sqlite").path
        defer { for end in ["", "-wal", "-shm"] { try? FileManager.default.removeItem(atPath: path + end) } }
        let metric = MetricName("CPUUtilization", .instance("c-1"))
        try await MetricStore(path: path, logger: Self.logger).add([Self.sample(7, "c-1", "WRITER")], at: 5)
        let again = try MetricStore(path: path, logger: Self.logger)
        #expect(try await again.samples(of: metric, in: 0..<10).map(\.value) == [7])

        let damaged = path + ".damaged"
        defer { try? FileManager.default.removeItem(atPath: damaged) }
        try Data("no database".utf8).write(to: URL(fileURLWithPath: damaged))
        let store = try MetricStore(path: damaged, logger: Self.logger)
        try await store.add([Self.sample(3, "c-1", "WRITER")], at: 5)
        #expect(try await store.samples(of: metric, in: 0..<10).map(\.value) == [3])
    }
}
