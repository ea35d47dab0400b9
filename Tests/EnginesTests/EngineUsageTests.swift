// SPDX-License-Identifier: Apache-2.0

import Engines
import Testing

@Suite struct EngineUsageTests {
    /// proc(5): the times are 14 to 17, counted from the process's number, and the start is 22.
    private static func process(_ pid: Int32, of parent: Int32, ticks: [Int], started: Int = 0) throws -> ProcessTimes {
        let times = ticks.map(String.init).joined(separator: " ")
        let line = "\(pid) (postgres: a) b) S \(parent) 1 1 0 -1 0 9 9 9 9 \(times) 20 0 1 0 \(started) 0 0"
        return try #require(ProcessTimes(pid: pid, stat: line))
    }

    @Test func `an engine's CPU time includes all its processes, even those that have exited`() throws {
        let processes = [
            try Self.process(10, of: 1, ticks: [100, 50, 30, 20], started: 500),
            try Self.process(11, of: 10, ticks: [10, 0, 0, 0]), try Self.process(12, of: 10, ticks: [0, 5, 0, 0]),
            try Self.process(20, of: 1, ticks: [700, 0, 0, 0], started: 900),
            try Self.process(21, of: 5, ticks: [9, 9, 9, 9]),
        ]
        let found = [10, 20, 30].map { EngineUsage(of: $0, processes, ticksPerSecond: 100, uptime: 60) }
        #expect(found.map { $0?.processorSeconds } == [2.15, 7, nil])
        #expect(found.map { $0?.uptimeSeconds } == [55, 51, nil])
    }

    @Test func `a truncated stat line is rejected`() {
        #expect(ProcessTimes(pid: 1, stat: "1 (init) S 0 1 1") == nil)
        #expect(ProcessTimes(pid: 1, stat: "") == nil)
    }
}
