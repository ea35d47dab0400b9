// SPDX-License-Identifier: Apache-2.0

/// How long a condition has held, judging by samples. It counts from the first sample that showed it, so a single one
/// proves nothing however long ago the one before it was taken.
package struct Streak: Sendable {
    private var since: ContinuousClock.Instant?

    package init() {}

    /// Notes a sample, and returns whether the condition has now held for this long.
    package mutating func lasts(_ time: Duration, if holds: Bool, now: ContinuousClock.Instant = .now) -> Bool {
        since = holds ? since ?? now : nil
        return since.map { now - $0 >= time } ?? false
    }
}
