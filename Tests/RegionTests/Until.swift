// SPDX-License-Identifier: Apache-2.0

import Glibc
import Testing

/// Polls until a condition holds.
/// - Parameter state: describes the current state in the failure message on timeout
func until(
    state: () -> String = { "it has not happened" }, sourceLocation: SourceLocation = #_sourceLocation,
    _ isSo: () throws -> Bool
) throws {
    let end = ContinuousClock.now + .seconds(60)
    while try !isSo() {
        try #require(ContinuousClock.now < end, "\(state())", sourceLocation: sourceLocation)
        usleep(10_000)
    }
}
