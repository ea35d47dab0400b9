// SPDX-License-Identifier: Apache-2.0

import Foundation
import Region
import Testing

@Suite struct FailoverPolicyTests {
    private typealias Policy = FailoverPolicy
    private typealias Member = FailoverPolicy.Member

    /// A status as a process would report it.
    private static func status(
        _ part: RoleConfiguration.Part, _ phase: InstanceStatus.Phase = .available, lost: String? = nil,
        failing: Int? = nil, sinceFailure: Int? = nil, silent: Int? = 100, answering: Int? = nil,
        answeringFor: Int = 60_000, probed: Int? = nil, waits: Bool = false, still: Int? = nil
    ) -> InstanceStatus {
        var watch: [String: Any] = ["commitsWait": waits]
        watch["lost"] = lost
        watch["failingMilliseconds"] = failing
        watch["sinceFailureMilliseconds"] = sinceFailure
        watch["silentMilliseconds"] = silent
        watch["answeringNodes"] = answering
        watch["answeringMilliseconds"] = answering.map { _ in answeringFor }
        watch["probedMilliseconds"] = probed
        watch["stillMilliseconds"] = still
        let object: [String: Any] = [
            "id": "i", "cluster": "c", "phase": phase.rawValue, "url": "", "restarts": 0, "created": true,
            "generation": 0, "endedByItself": false,
            "part": part.rawValue, "watch": watch,
        ]
        guard let data = try? JSONSerialization.data(withJSONObject: object),
            let status = try? JSONDecoder().decode(InstanceStatus.self, from: data)
        else { preconditionFailure("the object is not a status") }
        return status
    }

    private static func reader(
        _ id: String, zone: String = "b", tier: Int = 1, memory: Int = 0, ago: Int = 100, answering: Int? = 6,
        answeringFor: Int = 60_000, probed: Int? = nil, phase: InstanceStatus.Phase = .available
    ) -> Member {
        Member(
            id: id, zone: zone, tier: tier, memoryBytes: memory,
            sight: .seen(
                status(.reader, phase, answering: answering, answeringFor: answeringFor, probed: probed),
                agoMilliseconds: ago))
    }

    private static func writer(_ sight: Policy.Sight) -> Member {
        Member(id: "w", zone: "a", tier: 1, memoryBytes: 0, sight: sight)
    }

    private static func loss(_ sight: Policy.Sight, _ readers: [Member] = [reader("r")]) -> String? {
        Policy(members: [writer(sight)] + readers, writer: "w").loss
    }

    // MARK: - Choosing a reader

    private static func choice(_ readers: Member...) -> String? {
        Policy(members: [writer(.away)] + readers, writer: "w").candidate?.id
    }

    @Test func `the lowest tier is promoted, then the larger class, then another zone, then the lowest name`() {
        #expect(Self.choice(Self.reader("b", tier: 1), Self.reader("c", tier: 0)) == "c")
        #expect(Self.choice(Self.reader("b", memory: 4), Self.reader("c", memory: 8)) == "c")
        #expect(Self.choice(Self.reader("b", tier: 0, memory: 4), Self.reader("c", tier: 1, memory: 8)) == "b")
        #expect(Self.choice(Self.reader("b", zone: "a"), Self.reader("c", zone: "b")) == "c")
        #expect(Self.choice(Self.reader("b", zone: "a", memory: 8), Self.reader("c", zone: "b", memory: 4)) == "b")
        #expect(Self.choice(Self.reader("c"), Self.reader("b")) == "b")
    }

    @Test func `a reader that is being deleted is the last resort`() {
        var leaving = Self.reader("b", tier: 0)
        leaving.isDraining = true
        #expect(Self.choice(leaving, Self.reader("c", tier: 15)) == "c")
        #expect(Self.choice(leaving) == "b")
    }

    @Test func `among equal readers, one that lags far behind comes last`() {
        func reader(_ id: String, tier: Int = 1, lag: Int) -> Member {
            var status = Self.status(.reader)
            status.lagMilliseconds = lag
            return Member(id: id, zone: "b", tier: tier, memoryBytes: 0, sight: .seen(status, agoMilliseconds: 100))
        }
        #expect(Self.choice(reader("b", lag: 30_000), reader("c", lag: 6000)) == "c")
        #expect(Self.choice(reader("b", lag: 7000), reader("c", lag: 4000)) == "b")
        #expect(Self.choice(reader("b", tier: 0, lag: 30_000), reader("c", lag: 10)) == "b")
    }

    @Test func `only a reader that serves is promoted`() {
        #expect(Self.choice(Self.reader("b", phase: .recovering)) == nil)
        #expect(Self.choice(Self.reader("b", ago: Policy.silenceLimitMilliseconds)) == nil)
        #expect(Self.choice(Self.reader("b", tier: 0, answering: 2), Self.reader("c", tier: 1)) == "c")
        #expect(Self.choice(Self.reader("b", tier: 0, answering: nil), Self.reader("c", tier: 1)) == "b")
    }

    @Test func `a reader with a failed disk is not promoted`() {
        var first = Self.reader("b", tier: 0)
        first.disk = .hung
        #expect(Self.choice(first, Self.reader("c")) == "c")
    }

    // MARK: - Detecting a lost writer

    @Test func `a writer with a failed disk is replaced, unless the disk only seems hung and commits go on`() {
        func isLost(_ disk: DiskTrouble?, _ phase: InstanceStatus.Phase) -> Bool {
            var writer = Self.writer(.seen(Self.status(.writer, phase), agoMilliseconds: 100))
            writer.disk = disk
            return Policy(members: [writer, Self.reader("r")], writer: "w").loss != nil
        }
        #expect(isLost(.error("full"), .available))
        #expect(isLost(.hung, .attaching))
        #expect(!isLost(.hung, .available))
        #expect(!isLost(nil, .attaching))
    }

    @Test func `a writer is given time to respond after the machine wakes from sleep`() {
        func loss(lost: String? = nil, awake: Int) -> String? {
            let writer = Self.writer(.seen(Self.status(.writer, lost: lost), agoMilliseconds: 8 * 3_600_000))
            return Policy(members: [writer, Self.reader("r")], writer: "w", awakeMilliseconds: awake).loss
        }
        #expect(loss(awake: 100) == nil)
        #expect(loss(awake: Policy.silenceLimitMilliseconds + 1) != nil)
        #expect(loss(lost: "it ended", awake: 100) == "it ended")
    }

    @Test func `a lost engine and an ended process are seen at once`() {
        #expect(Self.loss(.seen(Self.status(.writer, lost: "it ended"), agoMilliseconds: 1)) == "it ended")
        #expect(Self.loss(.gone(forMilliseconds: 0, wasAvailable: true)) != nil)
    }

    @Test
    func `a writer on a lost machine is replaced at once, even by an attaching reader`() {
        #expect(Self.loss(.lost) != nil)
        let waiting = Self.reader("r", phase: .attaching)
        #expect(Self.loss(.lost, [waiting]) != nil)
        #expect(Self.loss(.lost, [Self.reader("r", answering: 2, phase: .attaching)]) == nil)
        #expect(Policy(members: [Self.writer(.lost), waiting, Self.reader("s")], writer: "w").candidate?.id == "s")
    }

    @Test func `a previously available writer that stays absent is replaced by an attaching reader`() {
        let waiting = [Self.reader("r", phase: .attaching)]
        #expect(Self.loss(.gone(forMilliseconds: 1000, wasAvailable: true), waiting) == nil)
        #expect(
            Self.loss(.gone(forMilliseconds: Policy.absenceLimitMilliseconds + 1, wasAvailable: true), waiting) != nil)
    }

    @Test func `a writer that stays frozen is replaced by a reader that is waiting for it`() {
        func loss(silent: Int) -> String? {
            let frozen = Self.status(.writer, silent: silent, answering: 6)
            return Self.loss(.seen(frozen, agoMilliseconds: 100), [Self.reader("r", phase: .attaching)])
        }
        #expect(loss(silent: 10_000) == nil)
        #expect(loss(silent: 30_000) != nil)
    }

    @Test func `a writer that stays cut off is replaced by a waiting reader that reaches a quorum`() {
        func loss(silent: Int, _ readers: Member...) -> String? {
            let cutOff = Self.status(.writer, silent: silent, answering: 0, waits: true)
            return Self.loss(.seen(cutOff, agoMilliseconds: 100), readers)
        }
        let waiting = Self.reader("r", phase: .attaching)
        #expect(loss(silent: 10_000, waiting) == nil)
        #expect(loss(silent: 30_000, waiting) != nil)
        #expect(loss(silent: 30_000, Self.reader("r", answering: 3, phase: .attaching)) == nil)
        // The serving reader would be promoted, and is cut off too.
        #expect(loss(silent: 30_000, waiting, Self.reader("s", answering: 0)) == nil)
    }

    @Test func `a writer that starts is given time`() {
        #expect(Self.loss(.gone(forMilliseconds: 1000, wasAvailable: false)) == nil)
        #expect(Self.loss(.gone(forMilliseconds: Policy.absenceLimitMilliseconds + 1, wasAvailable: false)) != nil)
        #expect(Self.loss(.seen(Self.status(.writer, .recovering, silent: nil), agoMilliseconds: 100)) == nil)
    }

    /// A policy whose writer has been failing to start for the given time.
    private static func failing(_ milliseconds: Int, givenUp: Set<String> = [], _ readers: Member...) -> Policy {
        let status = Self.status(.writer, .failed, failing: milliseconds, silent: nil)
        return Policy(
            members: [writer(.seen(status, agoMilliseconds: 100))] + readers, writer: "w", givenUp: givenUp)
    }

    @Test func `a writer that keeps failing to start is replaced, even by an attaching reader`() {
        let limit = Policy.absenceLimitMilliseconds
        for phase in [InstanceStatus.Phase.available, .attaching] {
            #expect(Self.failing(limit, Self.reader("r", phase: phase)).loss != nil)
            #expect(Self.failing(limit, Self.reader("r", phase: phase)).candidate?.id == "r")
            #expect(Self.failing(limit - 1, Self.reader("r", phase: phase)).loss == nil)
        }
        #expect(Self.failing(limit, Self.reader("b", phase: .attaching), Self.reader("c")).candidate?.id == "c")
    }

    @Test func `a long recovery after failures is not interrupted, even if a reader is ready`() {
        func loss(sinceFailure: Int) -> String? {
            let status = Self.status(.writer, .recovering, failing: 60_000, sinceFailure: sinceFailure, silent: nil)
            return Self.loss(.seen(status, agoMilliseconds: 100))
        }
        #expect(loss(sinceFailure: 0) != nil)
        #expect(loss(sinceFailure: Policy.verdictLimitMilliseconds - 101) != nil)
        #expect(loss(sinceFailure: Policy.verdictLimitMilliseconds) == nil)
    }

    @Test func `a failing writer is kept if no reader is known to reach a quorum`() {
        for answering in [3, nil] {
            #expect(Self.failing(60_000, Self.reader("r", answering: answering)).loss == nil)
            // A manual failover may still choose that reader.
            #expect(Self.failing(60_000, Self.reader("r", answering: answering)).ranked.map(\.id) == ["r"])
            #expect(Self.failing(60_000, Self.reader("r", answering: answering, phase: .attaching)).loss == nil)
        }
    }

    @Test func `a failing writer is not replaced by an instance that just failed as writer`() {
        let (b, c) = (Self.reader("b"), Self.reader("c"))
        #expect(Self.failing(60_000, givenUp: ["b"], b).loss == nil)
        #expect(Self.failing(60_000, givenUp: ["b"], b, c).candidate?.id == "c")
        #expect(Self.failing(60_000, givenUp: ["b", "c"], b, c).loss == nil)
        // If the lost writer had been available, any reader may be tried.
        let ended = Self.writer(.gone(forMilliseconds: 0, wasAvailable: true))
        #expect(Policy(members: [ended, b], writer: "w", givenUp: ["b"]).loss != nil)
    }

    @Test(arguments: [InstanceStatus.Phase.attaching, .recovering])
    func `a writer that is cut off from storage while attaching is replaced`(phase: InstanceStatus.Phase) {
        func loss(answering: Int = 2, for milliseconds: Int, _ reader: Member = Self.reader("r")) -> String? {
            let status = Self.status(
                .writer, phase, silent: nil, answering: answering, answeringFor: milliseconds)
            return Self.loss(.seen(status, agoMilliseconds: 100), [reader])
        }
        let limit = Policy.absenceLimitMilliseconds
        #expect(loss(for: limit) != nil)
        #expect(loss(for: limit, Self.reader("r", phase: .attaching)) != nil)
        #expect(loss(for: limit - 1) == nil)
        #expect(loss(answering: 4, for: limit) == nil)
        #expect(loss(for: limit, Self.reader("r", answering: 3)) == nil)
        // The nodes are back for everybody, and the writer has not asked again yet.
        #expect(loss(for: limit, Self.reader("r", answeringFor: Policy.silenceLimitMilliseconds - 1)) == nil)
    }

    @Test func `a silent writer is lost only after the silence limit`() {
        let limit = Policy.silenceLimitMilliseconds
        #expect(Self.loss(.seen(Self.status(.writer, silent: limit - 100), agoMilliseconds: 100)) == nil)
        #expect(Self.loss(.seen(Self.status(.writer, silent: limit, answering: 6), agoMilliseconds: 100)) != nil)
        // The whole process froze right after a heartbeat, so it could not check how many nodes answer.
        let frozen = Policy.Sight.seen(Self.status(.writer, silent: 600), agoMilliseconds: limit - 500)
        #expect(Self.loss(frozen) == "its process and engine are unresponsive")
        #expect(Self.loss(.seen(Self.status(.writer, silent: limit), agoMilliseconds: 100)) == nil)
        #expect(Self.loss(.seen(Self.status(.writer), agoMilliseconds: limit + 1)) != nil)
    }

    @Test func `a writer is not replaced by a reader that has only just seen the nodes return`() {
        let writer = Self.status(.writer, silent: 30_000, answering: 3)
        #expect(Self.loss(.seen(writer, agoMilliseconds: 100), [Self.reader("r", answeringFor: 500)]) == nil)
        #expect(Self.loss(.seen(writer, agoMilliseconds: 100), [Self.reader("r")]) != nil)
    }

    @Test func `a writer whose log advances is not considered frozen or cut off`() {
        func loss(silent: Int, still: Int, answering: Int = 6) -> String? {
            Self.loss(
                .seen(
                    Self.status(.writer, silent: silent, answering: answering, still: still), agoMilliseconds: 100))
        }
        let limit = Policy.silenceLimitMilliseconds
        #expect(loss(silent: limit + 1000, still: 400) == nil)
        #expect(loss(silent: limit + 1000, still: limit - 100) == nil)
        #expect(loss(silent: limit + 1000, still: 400, answering: 0) == nil)
        #expect(loss(silent: limit + 1000, still: limit) != nil)
        #expect(loss(silent: limit + 1000, still: limit, answering: 0) != nil)
        #expect(loss(silent: Policy.busyLimitMilliseconds, still: 400) != nil)
    }

    @Test func `a writer that reaches fewer nodes than others is cut off`() {
        let cut = Policy.Sight.seen(
            Self.status(.writer, silent: 6000, answering: 0, waits: true), agoMilliseconds: 100)
        #expect(Self.loss(cut) != nil)
        #expect(Self.loss(cut, [Self.reader("r", answering: 3)]) == nil)
    }

    @Test func `a reader's count from before the writer's trouble is no evidence`() {
        func cut(silent: Int) -> Policy.Sight {
            .seen(Self.status(.writer, silent: silent, answering: 3, waits: true), agoMilliseconds: 100)
        }
        #expect(Self.loss(cut(silent: 5100), [Self.reader("r", probed: 4500)]) == nil)
        #expect(Self.loss(cut(silent: 5100), [Self.reader("r", probed: 3000)]) != nil)
        #expect(Self.loss(cut(silent: 21_000), [Self.reader("r", probed: 30_000)]) != nil)
    }

    @Test func `storage that is slow or down for all instances causes no failover`() {
        let slow = Policy.Sight.seen(
            Self.status(.writer, silent: 60_000, answering: 6, waits: true), agoMilliseconds: 100)
        #expect(Self.loss(slow) == nil)
        let gone = Policy.Sight.seen(
            Self.status(.writer, silent: 60_000, answering: 2, waits: true), agoMilliseconds: 100)
        #expect(Self.loss(gone, [Self.reader("r", answering: 2)]) == nil)
    }

    @Test func `there is no failover without a reader or for an intentionally stopped writer`() {
        #expect(Self.loss(.gone(forMilliseconds: 60_000, wasAvailable: true), []) == nil)
        #expect(Self.loss(.away) == nil)
    }
}
