// SPDX-License-Identifier: Apache-2.0

internal import CBorealis

/// Lets threads wait for "something changed" without losing a wake-up: read `value`, check the condition, then wait for
/// the value to change.
package final class EventCount: @unchecked Sendable {  // Two words, accessed atomically, alive as long as the object.
    private let word: UnsafeMutablePointer<UInt32>
    private let waiters: UnsafeMutablePointer<UInt32>

    package init() {
        word = .allocate(capacity: 1)
        word.initialize(to: 0)
        waiters = .allocate(capacity: 1)
        waiters.initialize(to: 0)
    }

    deinit {
        word.deallocate()
        waiters.deallocate()
    }

    package var value: UInt32 { bx_load32(word) }

    /// Costs a system call only if there are waiters.
    /// - Parameter most: how many waiters to wake; one is enough if any of them can do the work
    package func signal(waking most: Int32 = .max) {
        _ = bx_add32(word, 1)
        // Not a plain load, which some processors would do before the addition: a waiter could then be missed.
        if bx_add32(waiters, 0) > 0 { bx_futex_wake(word, most) }
    }

    /// Returns when the value differs from `seen`, or on timeout.
    package func wait(seen: UInt32, milliseconds: Int32) {
        _ = bx_add32(waiters, 1)
        bx_futex_wait(word, seen, milliseconds)
        _ = bx_add32(waiters, UInt32.max)
    }
}
