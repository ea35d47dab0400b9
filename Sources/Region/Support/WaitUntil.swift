// SPDX-License-Identifier: Apache-2.0

internal import Glibc

/// Blocks the thread until a condition holds, by polling. Returns silently after the timeout, if there is one.
package func waitUntil(
    timeout: Duration? = nil, every interval: Duration = .milliseconds(10), _ condition: () throws -> Bool
) rethrows {
    let start = ContinuousClock.now
    while try !condition() {
        if let timeout, start.elapsed >= timeout { return }
        usleep(UInt32(interval / .microseconds(1)))
    }
}
