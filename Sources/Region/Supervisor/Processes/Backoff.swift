// SPDX-License-Identifier: Apache-2.0

/// The restart delay: doubles from 100 ms to 10 s, and resets after a run of 30 s. The first restart after a reset is
/// immediate.
package struct Backoff: Sendable {
    package static let first: Duration = .milliseconds(100)
    package static let longest: Duration = .seconds(10)
    package static let healthy: Duration = .seconds(30)

    private let longest: Duration
    private var next: Duration = .zero

    package init(longest: Duration = Self.longest) { self.longest = longest }

    /// The delay before the next start, given how long the last run was.
    package mutating func delay(afterRunOf run: Duration) -> Duration {
        if run >= Self.healthy { next = .zero }
        let delay = next
        next = min(max(Self.first, next * 2), longest)
        return delay
    }
}
