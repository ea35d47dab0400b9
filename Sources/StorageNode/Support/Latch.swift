// SPDX-License-Identifier: Apache-2.0

/// Something that happens once, for any number of threads to wait for.
///
/// No semaphore: on Linux its time limit follows the wall clock, and grows by as much as that is set back.
package final class Latch: Sendable {
    private let count = EventCount()

    package init() {}

    package func open() { count.signal() }

    /// Whether it has happened, or does so within the time.
    package func wait(_ limit: Duration) -> Bool {
        let end = ContinuousClock.now + limit
        while count.value == 0 {
            let left = Int32(clamping: Int(ContinuousClock.now.duration(to: end) / .milliseconds(1)))
            guard left > 0 else { return false }
            count.wait(seen: 0, milliseconds: left)
        }
        return true
    }
}
