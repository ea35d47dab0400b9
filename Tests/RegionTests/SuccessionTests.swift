// SPDX-License-Identifier: Apache-2.0

import Region
import Testing

@Suite struct SuccessionTests {
    private static let first = Term(number: 1, holder: "a")
    private static let patience = 20
    private static let known = Knowledge(term: 1, revision: 7)

    /// A host that has heard the supervisor of the first term a moment ago.
    private static func host(_ zone: String, successors: [String] = ["b", "c"]) throws -> Succession {
        var heartbeat = Heartbeat()
        (heartbeat.patienceSeconds, heartbeat.successors) = (patience, successors)
        var host = Succession(zone: zone, address: zone, term: nil, heartbeat: heartbeat)
        try host.hear(first)
        return host
    }

    private static func claim(
        _ term: Term, knowing knowledge: Knowledge = known, isManual: Bool = false
    ) -> Succession.Claim {
        Succession.Claim(term, knowledge: knowledge, isManual: isManual)
    }

    /// The seconds until a host first claims a term, and that term.
    private static func attempt(of host: inout Succession, within seconds: Int) -> (after: Int, term: Term)? {
        for second in 1...seconds { if let term = host.pass(milliseconds: 1000) { return (second, term) } }
        return nil
    }

    @Test func `hosts claim the next term in turn once the supervisor has been silent too long`() throws {
        var (b, c) = (try Self.host("b"), try Self.host("c"))
        for second in 1...100 {
            let attempt = b.pass(milliseconds: 1000)
            #expect(attempt == nil)
            if second % 19 == 0 { try b.hear(Self.first) }
        }
        try b.hear(Self.first)
        let (one, other) = (Self.attempt(of: &b, within: 60), Self.attempt(of: &c, within: 60))
        #expect(one?.after == Self.patience && one?.term == Term(number: 2, holder: "b"))
        #expect(other?.after == Self.patience + 5 && other?.term == Term(number: 2, holder: "c"))
        // Their retries are staggered too.
        #expect(Self.attempt(of: &b, within: 60)?.after == 15)
        #expect(Self.attempt(of: &c, within: 60)?.after == 15)
    }

    @Test func `ineligible hosts never claim a term, and a newly started host waits longer`() throws {
        var stranger = try Self.host("c", successors: ["b"])
        #expect(Self.attempt(of: &stranger, within: 300) == nil)
        var off = try Self.host("b")
        off.heartbeat.patienceSeconds = 0
        #expect(Self.attempt(of: &off, within: 300) == nil)
        var ended = try Self.host("b")
        ended.heartbeat.isLast = true
        #expect(Self.attempt(of: &ended, within: 300) == nil)
        var new = Succession(zone: "b", address: "b", term: Self.first, heartbeat: try Self.host("b").heartbeat)
        #expect(Self.attempt(of: &new, within: 300)?.after == Self.patience + 30)
    }

    @Test(arguments: [(10, false), (30, true)])
    func `a supervisor is replaced only if it keeps resigning`(seconds: Int, isReplaced: Bool) throws {
        var host = try Self.host("b")
        var attempts: [Int] = []
        for second in 1...30 {
            try host.hear(Self.first)
            if second <= seconds { host.hearResignation() }
            if host.pass(milliseconds: 1000) != nil { attempts.append(second) }
        }
        #expect(attempts == (isReplaced ? [Self.patience] : []))
        let hasVoted = (try? host.grant(Self.claim(Term(number: 2, holder: "c")), knowing: Self.known)) != nil
        #expect(hasVoted == isReplaced)
    }

    /// The network is cut between a and b, and not between a and c.
    @Test func `a host cannot depose a supervisor that the other host still hears`() throws {
        var (b, c) = (try Self.host("b"), try Self.host("c"))
        let attempt = try #require(Self.attempt(of: &b, within: 60))
        _ = c.pass(milliseconds: 1000)
        #expect(throws: Succession.Refusal.supervisorIsHeard) {
            try c.grant(Self.claim(attempt.term), knowing: Self.known)
        }
        let isAlone = !b.conclude(attempt.term, votes: 0)
        #expect(isAlone)
        // The partition heals.
        try b.hear(Self.first)
        try c.hear(Self.first)
    }

    @Test func `an old supervisor is refused by every host that has granted a newer term`() throws {
        var (b, c) = (try Self.host("b"), try Self.host("c"))
        let attempt = try #require(Self.attempt(of: &b, within: 60))
        _ = c.pass(milliseconds: 20_000)
        try c.grant(Self.claim(attempt.term), knowing: Self.known)
        #expect(throws: Superseded.self) { try c.hear(Self.first) }
        let hasWon = b.conclude(attempt.term, votes: 1)
        #expect(hasWon)
        #expect(throws: Superseded.self) { try b.hear(Self.first) }
        try c.hear(attempt.term)
        // The reply was lost, so the claim is repeated.
        try c.grant(Self.claim(attempt.term), knowing: Self.known)
        // What it has promised holds after its restart.
        var again = Succession(zone: "c", address: "c", term: c.term)
        #expect(throws: Superseded.self) { try again.hear(Self.first) }
    }

    @Test func `a new supervisor that is lost at once has a successor as well`() throws {
        var (a, c) = (Succession(zone: "a", address: "a", term: Term(number: 2, holder: "b")), try Self.host("c"))
        _ = c.pass(milliseconds: 20_000)
        try c.grant(Self.claim(Term(number: 2, holder: "b")), knowing: Self.known)
        let attempt = try #require(Self.attempt(of: &c, within: 100))
        #expect(attempt.after == 30 + Self.patience + 5 && attempt.term == Term(number: 3, holder: "c"))
        // The first supervisor's machine is back, as a host.
        _ = a.pass(milliseconds: 6000)
        try a.grant(Self.claim(attempt.term), knowing: Self.known)
        let hasWon = c.conclude(attempt.term, votes: 1)
        #expect(hasWon)
    }

    @Test func `a claim is refused if its metadata is older or the region is shut down`() throws {
        var c = try Self.host("c")
        _ = c.pass(milliseconds: 20_000)
        for less in [Knowledge(term: 1, revision: 6), Knowledge(term: 0, revision: 99)] {
            #expect(throws: Succession.Refusal.knowsMore) {
                try c.grant(Self.claim(Term(number: 2, holder: "b"), knowing: less), knowing: Self.known)
            }
        }
        c.heartbeat.isLast = true
        #expect(throws: Succession.Refusal.regionIsShutDown) {
            try c.grant(Self.claim(Term(number: 2, holder: "b")), knowing: Self.known)
        }
        #expect(c.term == Self.first)
        try c.grant(Self.claim(Term(number: 2, holder: "b"), isManual: true), knowing: Self.known)
    }

    @Test func `a supervisor that moves keeps its term, and a host learns its address`() throws {
        var (b, moved) = (try Self.host("b"), Self.first)
        moved.movedTo = "elsewhere"
        try b.hear(moved)
        #expect(b.term == Self.first && b.term?.address == "elsewhere")
    }

    @Test func `a wiped host votes only if an operator accepts a loss`() throws {
        var b = Succession(zone: "b", address: "b", term: nil)
        _ = b.pass(milliseconds: 20_000)
        let term = Term(number: 2, holder: "c")
        #expect(throws: Succession.Refusal.knowsNothing) { try b.grant(Self.claim(term), knowing: Knowledge.none) }
        #expect(throws: Succession.Refusal.knowsNothing) {
            try b.grant(Self.claim(term, isManual: true), knowing: Knowledge.none)
        }
        let forced = Succession.Claim(term, knowledge: Self.known, isManual: true, allowsDataLoss: true)
        #expect(throws: Succession.Refusal.knowsMore) { try b.grant(forced, knowing: Knowledge(term: 1, revision: 8)) }
        try b.grant(forced, knowing: Knowledge.none)
        #expect(b.term == term)
        // The check that follows each promise, also a repeated one.
        try Succession.checkLosesNothing(forced, knowing: Knowledge.none)
        #expect(throws: Succession.Refusal.knowsNothing) {
            try Succession.checkLosesNothing(Self.claim(term), knowing: Knowledge.none)
        }
    }

    @Test func `a host that slept through a restart of the region does not take it for shut down`() throws {
        var c = try Self.host("c")
        _ = c.pass(milliseconds: 20_000)
        (c.heartbeat.isLast, c.heartbeat.start) = (true, Knowledge(term: 1, revision: 3))
        var claim = Self.claim(Term(number: 2, holder: "b"))
        claim.start = c.heartbeat.start
        #expect(throws: Succession.Refusal.regionIsShutDown) { try c.grant(claim, knowing: Self.known) }
        claim.start = Self.known
        try c.grant(claim, knowing: Self.known)
    }

    // MARK: - Interleavings

    /// Two hosts that claim a term at once, and a third host. Requests and replies can be lost or arrive in any order.
    private struct Race {
        struct Attempt {
            var term: Term
            var unasked: [String]
            var votes = 0
            var isOver = false
        }

        var hosts: [String: Succession]
        var attempts: [String: Attempt]
        var winners: [Term] = []

        /// Every state reachable in one step.
        var next: [Race] {
            attempts.sorted { $0.key < $1.key }.filter { !$0.value.isOver }.flatMap { candidate, attempt in
                let asked = attempt.unasked.flatMap { host in
                    [true, false].map { isAnswered in
                        var race = self
                        race.attempts[candidate]?.unasked.removeAll { $0 == host }
                        let isGranted =
                            (try? race.hosts[host]?.grant(
                                SuccessionTests.claim(attempt.term), knowing: SuccessionTests.known)) != nil
                        if isGranted, isAnswered { race.attempts[candidate]?.votes += 1 }
                        return race
                    }
                }
                var race = self
                race.attempts[candidate]?.isOver = true
                if race.hosts[candidate]?.conclude(attempt.term, votes: attempt.votes) == true {
                    race.winners.append(attempt.term)
                }
                return asked + [race]
            }
        }
    }

    @Test
    func `concurrent claims elect at most one supervisor per term, and the next attempt succeeds`()
        throws
    {
        var hosts = ["a": try Self.host("a"), "b": try Self.host("b"), "c": try Self.host("c")]
        for zone in hosts.keys { _ = hosts[zone]?.pass(milliseconds: 6000) }
        var worlds = [
            Race(
                hosts: hosts,
                attempts: [
                    "b": .init(term: Term(number: 2, holder: "b"), unasked: ["a", "c"]),
                    "c": .init(term: Term(number: 2, holder: "c"), unasked: ["a", "b"]),
                ])
        ]
        var (ends, decided) = (0, 0)
        while let race = worlds.popLast() {
            #expect(race.winners.count <= 1)
            let next = race.next
            worlds += next
            guard next.isEmpty else { continue }
            ends += 1
            decided += race.winners.count
            var (b, c) = (try #require(race.hosts["b"]), try #require(race.hosts["c"]))
            // A host's reply includes the term that it follows.
            if let known = c.term { b.learn(of: known) }
            let later = b.nextTerm
            try c.grant(Self.claim(later), knowing: Self.known)
            let hasWon = b.conclude(later, votes: 1)
            #expect(hasWon)
        }
        #expect(ends > 1000 && decided > 0 && decided < ends)
    }
}
