// SPDX-License-Identifier: Apache-2.0

import Region
import Testing

@Suite struct PausePolicyTests {
    /// The policy for a cluster that pauses after five seconds and has been idle for ten.
    private static func policy(
        seconds: Int = 5, isPaused: Bool = false, settled: Int? = 10_000, quiet: [Int?] = [10_000, 10_000],
        waiting: Int = 0
    ) -> PausePolicy {
        PausePolicy(
            seconds: seconds, isPaused: isPaused, settledMilliseconds: settled,
            endpoints: quiet.map { PausePolicy.Endpoint(waiting: waiting, quietMilliseconds: $0) })
    }

    @Test func `a cluster is paused once all its endpoints have been idle long enough`() {
        #expect(Self.policy().verdict == .pause)
        #expect(Self.policy(quiet: [10_000, 5_000]).verdict == .pause)
        #expect(Self.policy(quiet: [10_000, 4_999]).verdict == .stay)
        #expect(Self.policy(quiet: [10_000, nil]).verdict == .stay)
    }

    @Test func `a cluster is not paused until its instances have been up for the idle period`() {
        #expect(Self.policy(settled: 5_000).verdict == .pause)
        #expect(Self.policy(settled: 4_999).verdict == .stay)
        #expect(Self.policy(settled: nil).verdict == .stay)
    }

    @Test func `a cluster is not paused if auto-pause is off or no endpoint reports`() {
        #expect(Self.policy(seconds: 0).verdict == .stay)
        #expect(Self.policy(quiet: []).verdict == .stay)
    }

    @Test func `a paused cluster is resumed when a client is waiting`() {
        #expect(Self.policy(isPaused: true, settled: nil).verdict == .stay)
        #expect(Self.policy(isPaused: true, settled: nil, quiet: [nil], waiting: 1).verdict == .resume)
    }

    @Test func `a paused cluster is resumed when auto-pause is turned off`() {
        #expect(Self.policy(seconds: 0, isPaused: true).verdict == .resume)
    }

    @Test func `a cluster that the region needs is kept running or resumed`() {
        var policy = Self.policy()
        policy.isNeeded = true
        #expect(policy.verdict == .stay)
        policy.isPaused = true
        #expect(policy.verdict == .resume)
    }
}
