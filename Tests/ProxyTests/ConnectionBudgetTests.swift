// SPDX-License-Identifier: Apache-2.0

import Proxy
import SimulationKit
import Testing

private let millisecond: Int64 = 1_000_000

/// A part of a pool, which uses the budget as `BackendPool` does.
private final class ModelPart {
    struct Connection {
        var target: String
        var openedAt: Int64
        var idleSince: Int64?
    }

    let budget: ConnectionBudget
    let pool: String
    let most: Int
    let targetMost: Int
    var targets = ["a"]
    /// Whether another client is always waiting.
    var isBusy = false
    /// Pinned connections are left out.
    var connections: [Connection] = []
    var waitingSince: Int64?
    var longestWait: Int64 = 0
    var lastOpened: Int64 = 0

    init(_ budget: ConnectionBudget, pool: String, most: Int, targetMost: Int = .max) {
        self.budget = budget
        self.pool = pool
        self.most = most
        self.targetMost = targetMost
    }

    var part: ConnectionBudget.Part {
        ConnectionBudget.Part(
            id: ObjectIdentifier(self), pool: pool, has: connections.count, poolMost: most, targetMost: targetMost)
    }

    func pin(_ count: Int) {
        for _ in 0..<count { #expect(budget.take(for: part, on: targets, now: 0) != nil) }
    }

    func open(now: Int64) -> Bool {
        guard let target = budget.take(for: part, on: targets, now: now) else { return false }
        connections.append(Connection(target: target, openedAt: now, idleSince: nil))
        lastOpened = now
        return true
    }

    /// Closes a connection if the budget wants its slot.
    func offer(_ index: Int = 0, isSpare: Bool = false, now: Int64) -> Bool {
        let target = connections[index].target
        let openedAt = connections[index].openedAt
        guard budget.isOwed(by: part, on: target, openedAt: openedAt, isSpare: isSpare, now: now) else { return false }
        connections.remove(at: index)
        budget.giveBack(for: part, on: target)
        return true
    }

    func step(isTick: Bool, now: Int64, _ random: inout SimulationRandom) {
        for index in connections.indices.reversed() {
            let idleSince = connections[index].idleSince
            if let idleSince {
                guard isTick, now - idleSince >= ConnectionBudget.turn else { continue }
            } else {
                guard random.chance(1, in: 2) else { continue }
            }
            if offer(index, isSpare: idleSince != nil, now: now) { continue }
            if waitingSince != nil {
                waitingSince = isBusy ? now : nil
            } else if idleSince == nil {
                connections[index].idleSince = now
            }
        }
        if waitingSince == nil, isBusy || random.chance(1, in: 10) {
            if let index = connections.lastIndex(where: { $0.idleSince != nil }) {
                connections[index].idleSince = nil
            } else {
                waitingSince = now
            }
        }
        while isTick, waitingSince != nil, open(now: now) { waitingSince = isBusy ? now : nil }
        if let waitingSince { longestWait = max(longestWait, now - waitingSince) }
    }
}

@Suite struct ConnectionBudgetTests {
    private let budget = ConnectionBudget()
    private let turn = ConnectionBudget.turn

    /// Runs random pools for five seconds. Returns the parts that are entitled to a connection.
    private func simulate(seed: UInt64, isSteady: Bool) -> [ModelPart] {
        var random = SimulationRandom(seed: seed)
        let pools = random.pick(1...3)
        let perPool = random.pick(1...3)
        let most = random.pick(1...6) + (isSteady ? pools * perPool : 0)
        let targetMost = random.chance(2, in: 3) ? most : Int.max
        let targets = random.pick(1...2) == 1 ? ["a"] : ["a", "b"]
        var parts: [ModelPart] = []
        for index in 0..<(pools * perPool) {
            let part = ModelPart(budget, pool: "\(index / perPool)", most: most, targetMost: targetMost)
            part.targets = targets
            part.isBusy = isSteady || random.chance(1, in: 2)
            parts.append(part)
        }
        let pins = isSteady ? 0 : random.pick(0...(most - 1))
        parts[0].pin(pins)
        for step in 0..<500 {
            for (index, part) in parts.enumerated() where step >= index * 10 {
                part.step(isTick: (step + index) % 5 == 0, now: Int64(step) * 10 * millisecond, &random)
            }
            for target in targets { #expect(budget.connections(to: target) <= targetMost) }
        }
        let taken = parts.map { $0.connections.count }.reduce(pins, +)
        #expect(budget.connections(to: "a") + budget.connections(to: "b") == taken)
        // A pool may have pinned its whole share of a target.
        return pins > 0 && pools > 1 && targetMost == most ? Array(parts.dropFirst(perPool)) : parts
    }

    @Test(arguments: 1...100) func `every waiting part is served`(seed: Int) {
        for part in simulate(seed: UInt64(seed), isSteady: false) { #expect(part.longestWait < 20 * turn) }
    }

    @Test(arguments: 1...30) func `busy parts stop reconnecting if there is a slot for each`(seed: Int) {
        for part in simulate(seed: UInt64(seed), isSteady: true) {
            #expect(!part.connections.isEmpty)
            #expect(part.lastOpened < 20 * turn)
        }
    }

    @Test func `a part gives way to another of its pool when the target is full`() {
        ModelPart(budget, pool: "other", most: 2, targetMost: 2).pin(1)
        let first = ModelPart(budget, pool: "app", most: 2, targetMost: 2)
        let second = ModelPart(budget, pool: "app", most: 2, targetMost: 2)
        #expect(first.open(now: 0))
        #expect(!second.open(now: 0))
        #expect(!first.offer(now: turn - 1))
        #expect(first.offer(now: turn))
        #expect(!first.open(now: turn))
        #expect(second.open(now: turn))
        #expect(!second.offer(now: 2 * turn - 1))
        #expect(second.offer(now: 2 * turn))
    }

    @Test func `one request closes one spare connection`() {
        let idle = ModelPart(budget, pool: "idle", most: 3, targetMost: 3)
        let waiting = ModelPart(budget, pool: "waiting", most: 3, targetMost: 3)
        for _ in 0..<3 { #expect(idle.open(now: 0)) }
        #expect(!waiting.open(now: turn))
        #expect(idle.offer(isSpare: true, now: turn))
        #expect(!idle.offer(isSpare: true, now: turn))
        #expect(waiting.open(now: turn))
        #expect(!budget.isTight)
    }

    @Test func `a pool that has pinned its share takes no connections from a busy one`() {
        let pinning = ModelPart(budget, pool: "pinning", most: 4, targetMost: 4)
        let busy = ModelPart(budget, pool: "busy", most: 4, targetMost: 4)
        pinning.pin(2)
        for _ in 0..<2 { #expect(busy.open(now: 0)) }
        #expect(!pinning.open(now: 0))
        #expect(!busy.offer(now: 2 * turn))
        #expect(busy.offer(isSpare: true, now: 2 * turn))
    }

    @Test func `a connection in advance takes nothing from clients`() {
        let first = ModelPart(budget, pool: "app", most: 1)
        let second = ModelPart(budget, pool: "app", most: 1)
        #expect(first.open(now: 0))
        #expect(budget.takeUnwanted(for: second.part, on: ["a"], now: 0) == nil)
        #expect(!first.offer(isSpare: true, now: turn))
        #expect(!second.open(now: turn))
        #expect(first.offer(isSpare: true, now: turn))
        #expect(budget.takeUnwanted(for: first.part, on: ["a"], now: turn) == nil)
        #expect(budget.takeUnwanted(for: first.part, on: ["a"], now: 4 * turn) == "a")
    }

    @Test func `a full reader is passed over`() {
        ModelPart(budget, pool: "other", most: 2, targetMost: 2).pin(2)
        let reader = ModelPart(budget, pool: "app", most: 2, targetMost: 2)
        #expect(budget.take(for: reader.part, on: ["a", "b"], now: 0) == "b")
    }

    @Test func `a request that is not repeated expires`() {
        let first = ModelPart(budget, pool: "app", most: 1)
        let second = ModelPart(budget, pool: "app", most: 1)
        #expect(first.open(now: 0))
        #expect(!second.open(now: 0))
        #expect(!first.offer(isSpare: true, now: 3 * turn))
        #expect(!budget.isTight)
    }
}
