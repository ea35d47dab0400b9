// SPDX-License-Identifier: Apache-2.0

internal import Glibc

/// Paces a command that polls the region's status until something is ready.
///
/// Every process takes part in a status report, so fast polling competes with the work that is awaited. The pause
/// therefore grows with the time already waited.
package struct StatusPacer {
    private let start = ContinuousClock.now

    package init() {}

    /// Blocks for between 50 ms and a second.
    package func pause() {
        let pause = min(.milliseconds(50) + start.elapsed / 16, .seconds(1))
        usleep(UInt32(pause / .microseconds(1)))
    }
}
