// SPDX-License-Identifier: Apache-2.0

/// When to try failed things again: after 1 s, 2 s, and so on up to a minute. Times are monotonic nanoseconds.
struct RetrySchedule<Key: Hashable & Comparable> {
    private let pauses: ClosedRange<Int64> = 1_000_000_000...60_000_000_000
    private var next: [Key: (at: Int64, pause: Int64)] = [:]

    /// Starts afresh for all that have recovered.
    mutating func forget(except failed: Set<Key>) { next = next.filter { failed.contains($0.key) } }

    /// Which of the `failed` to try now. One that fails again within a minute keeps its pause.
    mutating func due(among failed: Set<Key>, now: Int64) -> [Key] {
        next = next.filter { failed.contains($0.key) || now < $0.value.at + pauses.upperBound }
        return failed.sorted().filter { key in
            guard let (at, pause) = next[key] else {
                next[key] = (now + pauses.lowerBound, pauses.lowerBound)
                return false
            }
            guard now >= at else { return false }
            let longer = min(pause * 2, pauses.upperBound)
            next[key] = (now + longer, longer)
            return true
        }
    }
}
