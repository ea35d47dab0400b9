// SPDX-License-Identifier: Apache-2.0

import Glibc
import Testing

/// How long tests wait for something that must happen. It may span hundreds of flushes on a busy disk.
let patience = Duration.seconds(90)

/// Polls until a condition holds.
/// - Parameter state: describes the current state in the failure message on timeout
func until(
    within limit: Duration = patience, state: () -> String = { "it has not happened" },
    sourceLocation: SourceLocation = #_sourceLocation, _ isSo: () throws -> Bool
) throws {
    let end = ContinuousClock.now + limit
    while try !isSo() {
        try #require(ContinuousClock.now < end, "\(state())", sourceLocation: sourceLocation)
        usleep(1000)
    }
}
