// SPDX-License-Identifier: Apache-2.0

import Backup
import Files
import Foundation
import LayerCore
import Testing
import VolumeModel

@Suite struct RestorePointTests {
    /// - Parameter times: defaults to the same numbers as the LSNs
    private static func point(
        _ from: UInt64, _ end: UInt64, times: ClosedRange<UInt64>? = nil
    ) throws -> RestorePoint {
        let times = times ?? from...end
        let text = """
            {"from": \(from), "lsn": \(end), "fromTime": \(times.lowerBound), "time": \(times.upperBound), "first": 0,
            "bytes": 0, "groups": []}
            """
        return try JSONDecoder().decode(RestorePoint.self, from: Data(text.utf8))
    }

    /// since:      |
    /// points:  0-----10
    ///             5-----15
    ///                12----20
    ///                     18------30
    @Test func `only the restore points needed to cover the retention period are kept`() throws {
        let points = [try Self.point(0, 10), try Self.point(5, 15), try Self.point(12, 20), try Self.point(18, 30)]
        #expect(RestorePoint.needed(points, since: 20) == [30])
        #expect(RestorePoint.needed(points, since: 18) == [30])
        #expect(RestorePoint.needed(points, since: 13) == [30, 20])
        #expect(RestorePoint.needed(points, since: 6) == [30, 20, 15])
        #expect(RestorePoint.needed(points, since: 0) == [30, 20, 15, 10])
        #expect(RestorePoint.earliest(points) == 0)
        #expect(RestorePoint.needed([], since: 0) == [])
        #expect(RestorePoint.earliest([]) == nil)
    }

    @Test func `a restore point that may lack objects replaces no other within the retention period`() throws {
        let points = [try Self.point(0, 10), try Self.point(0, 20), try Self.point(0, 30), try Self.point(0, 40)]
        #expect(RestorePoint.needed(points, since: 15, wholeAt: 40) == [40])
        #expect(RestorePoint.needed(points, since: 15, wholeAt: 30) == [30, 40])
        #expect(RestorePoint.needed(points, since: 15, wholeAt: 0) == [20, 30, 40])
    }

    @Test func `the restore point that reaches back furthest replaces those it covers`() throws {
        let points = [try Self.point(0, 10), try Self.point(0, 20), try Self.point(0, 30)]
        #expect(RestorePoint.needed(points, since: 0) == [30])
    }

    @Test func `the restore points that are kept overlap in time too`() throws {
        let points = [try Self.point(0, 10), try Self.point(0, 20), try Self.point(10, 30, times: 12...30)]
        #expect(RestorePoint.needed(points, since: 0) == [30, 20])
    }

    /// A gap: the region was down, or wrote more than storage nodes retain.
    @Test func `recent points before a gap are kept, but the restorable window starts after it`() throws {
        let points = [try Self.point(0, 10), try Self.point(15, 20), try Self.point(18, 30)]
        #expect(RestorePoint.needed(points, since: 5) == [30, 20, 10])
        #expect(RestorePoint.needed(points, since: 12) == [30, 20])
        #expect(RestorePoint.earliest(points) == 15)
    }

    private static func timeline(_ points: KeyValuePairs<UInt64, UInt64>) -> [TimelinePoint] {
        points.map { TimelinePoint(microseconds: $0.key * 1_000_000, lsn: LSN($0.value)) }
    }

    /// log:  100 ... 200 ...............  300 ... 400 ... 450
    /// time: 10 s    11 s, then at rest   20 s    21 s    30 s
    private static let rested = timeline([10: 100, 11: 200, 20: 300, 21: 400])

    @Test(
        arguments: [(11.5, 200), (12, 300), (19.9, 300), (20.5, 300), (21.2, 400), (22, 450), (30, 450)]
            as [(Double, UInt64)])
    func `a restore includes all earlier writes except the last second's`(seconds: Double, end: UInt64) throws {
        let point = try Self.point(200, 450, times: 11_000_000...30_000_000)
        #expect(point.place(of: UInt64(seconds * 1_000_000), in: Self.rested) == LSN(end))
    }

    @Test func `a moment keeps its place when the clock is set back and its point is dated again`() throws {
        let point = try Self.point(200, 450, times: 11_000_000...15_000_000)
        #expect(point.place(of: 20_500_000, in: Self.rested) == LSN(300))
    }

    @Test func `a moment before a point's history has no place`() throws {
        let point = try Self.point(400, 450, times: 21_000_000...30_000_000)
        #expect(point.place(of: 11_500_000, in: Self.rested) == nil)
    }

    @Test func `after the clock is set back, an ambiguous time means its latest occurrence`() throws {
        let point = try Self.point(100, 500, times: 50_000_000...60_000_000)
        let timeline = Self.timeline([55: 100, 56: 200, 50: 300, 55: 400])
        #expect(point.place(of: 55_500_000, in: timeline) == LSN(400))
        #expect(point.place(of: 50_500_000, in: timeline) == LSN(300))
    }

    @Test func `a clock that was briefly behind does not hide earlier times`() {
        let timeline = Self.timeline([50: 100, 55: 200, 59: 300, 20: 400, 60: 500])
        #expect(timeline.place(of: 55_500_000, before: LSN(600)) == LSN(200))
        #expect(timeline.place(of: 60_500_000, before: LSN(600)) == LSN(500))
    }

    /// The timeline of a writer that looks at the clock five times a second. An LSN is the number of writes so far.
    ///
    /// - Parameter runs: the seconds that the clock runs through, and those at which there is a write
    private static func stamped(_ runs: [(clock: Range<UInt64>, writes: [UInt64])]) -> [TimelinePoint] {
        var (timestamper, timeline, end) = (Timestamper(), [TimelinePoint](), UInt64(0))
        for run in runs {
            for fifth in run.clock.lowerBound * 5..<run.clock.upperBound * 5 {
                let (now, isWriting) = (fifth * 200_000, run.writes.contains { $0 * 5 == fifth })
                if timestamper.isDue(at: now, isWriting: isWriting) {
                    timestamper.record(now)
                    timeline.append(TimelinePoint(microseconds: now, lsn: LSN(end)))
                }
                if isWriting { end += 1 }
            }
        }
        return timeline
    }

    @Test func `an idle log gets no timestamps while the clock runs normally`() {
        #expect(Self.stamped([(10..<100, [20, 50])]).map(\.microseconds) == [20_000_000, 50_000_000])
    }

    @Test(arguments: [40, 70] as [UInt64])
    func `a clock that is set back while the log is idle hides no earlier writes`(mistake: UInt64) {
        let timeline = Self.stamped([(10..<61, [20, 30, 50, 60]), (10..<80, [mistake])])
        for moment in stride(from: 11_000_000, to: mistake * 1_000_000, by: 100_000) {
            #expect(timeline.place(of: moment, before: LSN(5)) == LSN(4), "at \(moment)")
        }
    }

    @Test(arguments: [20, 45] as [UInt64])
    func `a clock that is set back twice hides no earlier writes`(second: UInt64) {
        let timeline = Self.stamped([(10..<61, [20, 30, 50, 60]), (30..<40, []), (10..<80, [70])])
        #expect(timeline.place(of: second * 1_000_000, before: LSN(5)) == LSN(4))
    }

    @Test func `a clock that is briefly behind while the log is idle shows no later writes`() {
        let timeline = Self.stamped([(10..<61, [20, 30, 50, 60]), (10..<12, []), (63..<80, [])])
        #expect(timeline.place(of: 40_000_000, before: LSN(4)) == LSN(2))
    }

    @Test func `a clock that was briefly ahead does not hide later times`() {
        let timeline = Self.timeline([50: 100, 90: 200, 52: 300, 60: 400])
        #expect(timeline.place(of: 55_000_000, before: LSN(600)) == LSN(400))
    }

    @Test func `a backup made while the clock was behind does not displace older ones`() throws {
        let points = [try Self.point(10, 20), try Self.point(15, 25), try Self.point(22, 30, times: 1...30)]
        #expect(RestorePoint.needed(points, since: 12) == [30, 25, 20])
    }

    /// The newest point has the LSNs of the two before it, but none of their times.
    @Test func `a backup that is dated before its own history does not replace that history`() throws {
        var misdated = try Self.point(20, 30)
        misdated.date(1, from: 20)
        let points = [try Self.point(10, 20), try Self.point(15, 25), try Self.point(18, 28), misdated]
        #expect(RestorePoint.needed(points, since: 0) == [30, 28, 20])
        #expect(RestorePoint.needed(points, since: 29) == [30])
    }

    @Test func `history starts at a batch boundary, dated to when the log first reached it`() {
        let second: UInt64 = 1_000_000
        let timeline = Self.rested
        #expect(RestorePoint.beginning(of: LSN(150), in: timeline) == timeline[1])
        #expect(
            RestorePoint.beginning(of: LSN(201), in: timeline)
                == TimelinePoint(microseconds: 12 * second, lsn: LSN(300)))
        #expect(RestorePoint.beginning(of: LSN(401), in: timeline) == nil)
    }

    @Test(arguments: ["a", "before-v2", "a1-b2"]) func `valid snapshot names are accepted`(name: String) {
        #expect(Snapshot.isName(name))
    }

    @Test(arguments: ["", "1a", "-a", "a-", "a--b", "A", "a_b", "a/b", String(repeating: "a", count: 64)])
    func `invalid snapshot names are refused`(name: String) { #expect(!Snapshot.isName(name)) }

    @Test(arguments: [([540, 545, 730], 660), ([640, 650, 659, 664, 900], 640)] as [([UInt64], UInt64)])
    func `the start of a point follows a clock only if it stays behind`(minutes: [UInt64], start: UInt64) throws {
        let minute: UInt64 = 60_000_000
        var point = try Self.point(200, 300, times: 660 * minute...720 * minute)
        for now in minutes {
            point.date(now * minute, after: point)
            #expect(point.holds(time: now * minute))
        }
        #expect(point.fromTime == start * minute && point.originalFromTime == nil)
    }

    @Test func `a clock that leaps ahead expires nothing for a day`() {
        var clock = ExpiryClock()
        let start = ContinuousClock.now
        let readings = [(5, 0), (1 << 50, 1), (1 << 50, 86400), (7, 86401)] as [(UInt64, Int)]
        let times = readings.map { clock.read($0, at: start + .seconds($1)) }
        #expect(times == [5, 1_000_005, 1 << 50, 7])
    }

    @Test func `a clock that returns from a step back is believed at once`() {
        var clock = ExpiryClock()
        let start = ContinuousClock.now
        let walls: [UInt64] = [1 << 50, 7, 1 << 50 + 2_000_000]
        #expect(walls.enumerated().map { clock.read($1, at: start + .seconds($0)) } == walls)
    }
}
