// SPDX-License-Identifier: Apache-2.0

extension Duration {
    /// Rounded toward zero.
    package var inMilliseconds: Int { Int(self / .milliseconds(1)) }
}

extension ContinuousClock.Instant {
    package var elapsed: Duration { duration(to: .now) }
}
