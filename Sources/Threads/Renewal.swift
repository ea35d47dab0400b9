// SPDX-License-Identifier: Apache-2.0

/// Calls a function at intervals for as long as this object lives. It has its own thread, because its owner may be
/// blocked for hours, on an upload or a pipe.
package final class Renewal: Sendable {
    private let ended = Latch()

    /// The first call comes after one interval.
    package init(_ name: String, every interval: Duration, _ renew: @escaping @Sendable () -> Void) {
        startThread(name) { [ended] in
            while !ended.wait(interval) { renew() }
        }
    }

    deinit { end() }

    /// Does not wait for a call that is under way.
    package func end() { ended.open() }
}
