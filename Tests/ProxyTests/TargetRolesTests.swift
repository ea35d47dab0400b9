// SPDX-License-Identifier: Apache-2.0

import Proxy
import Testing

/// Two targets, with a lag limit of 10 s.
private struct Group {
    static let (a, b) = (TargetRoles.Address(host: "a", port: 1), TargetRoles.Address(host: "b", port: 1))
    private var roles = TargetRoles()
    private var now: Int64 = 0

    init() { roles.follow([Self.a, Self.b]) }

    /// A second passes, and each target answers or is lost.
    mutating func poll(_ first: TopologyAnswer?, _ second: TopologyAnswer?) -> Topology {
        now += 1_000_000_000
        for (target, answer) in [(Self.a, first), (Self.b, second)] {
            if let answer { roles.note(answer, from: target, maximumLag: 10, now: now) } else { roles.lose(target) }
        }
        return Topology(of: roles.elect(overdue: []))
    }

    /// Whether `b` is read from after each of these lags, while `a` is the writer.
    mutating func reads(afterLags lags: [Double]) -> [Bool] {
        lags.map { poll(.writer(epoch: 1), .reader(lagSeconds: $0)).readers(maximumLag: 10) == [Self.b] }
    }
}

@Suite struct TargetRolesTests {
    @Test func `a reader that was behind for a moment returns at once`() {
        var group = Group()
        #expect(group.reads(afterLags: [0, 11, 0]) == [true, false, true])
    }

    @Test func `a reader that was behind for long needs two good answers`() {
        var group = Group()
        _ = group.reads(afterLags: Array(repeating: 600, count: 10))
        #expect(group.reads(afterLags: [0, 600, 0, 0]) == [false, false, false, true])
    }

    @Test func `a deposed writer does not return while its successor is down`() {
        var group = Group()
        #expect(group.poll(.writer(epoch: 1), .reader(lagSeconds: 0)).writer == Group.a)
        #expect(group.poll(nil, .writer(epoch: 2)).writer == Group.b)
        #expect(group.poll(.writer(epoch: 1), nil).writer == nil)
    }

    @Test func `without a writer the limit counts from the most current reader`() {
        var group = Group()
        #expect(group.poll(.reader(lagSeconds: 100), .reader(lagSeconds: 105)).readers(maximumLag: 10).count == 2)
        #expect(group.poll(.reader(lagSeconds: 100), .reader(lagSeconds: 111)).readers(maximumLag: 10) == [Group.a])
    }
}
