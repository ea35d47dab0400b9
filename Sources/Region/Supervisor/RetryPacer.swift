// SPDX-License-Identifier: Apache-2.0

/// Spaces out the attempts of a polling loop, with a `Backoff` for each thing that it retries.
package struct RetryPacer: Sendable {
    private var plans: [String: (due: ContinuousClock.Instant, backoff: Backoff)] = [:]

    package init() {}

    /// Whether an attempt is due. If so, it counts as made. A name that has long needed none starts afresh.
    package mutating func takeTurn(_ name: String, now: ContinuousClock.Instant = .now) -> Bool {
        plans = plans.filter { now - $0.value.due < Backoff.healthy }
        var plan = plans[name] ?? (now, Backoff())
        guard plan.due <= now else { return false }
        plan.due = now + plan.backoff.delay(afterRunOf: .zero)
        plans[name] = plan
        return true
    }
}
