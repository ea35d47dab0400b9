// SPDX-License-Identifier: Apache-2.0

/// A one-time event that any number of threads can wait for.
///
/// Not a semaphore: on Linux its timeout follows the wall clock, and lengthens when the clock is set back.
package final class Latch: Sendable {
    private let count = EventCount()

    package init() {}

    package var isOpen: Bool { count.value != 0 }

    package func open() { count.signal() }

    /// Returns whether the latch is open, or opens within `limit`.
    package func wait(_ limit: Duration) -> Bool {
        let end = ContinuousClock.now + limit
        while !isOpen {
            let left = Int32(clamping: Int(ContinuousClock.now.duration(to: end) / .milliseconds(1)))
            guard left > 0 else { return false }
            count.wait(seen: 0, milliseconds: left)
        }
        return true
    }
}
