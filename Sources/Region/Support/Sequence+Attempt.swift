// SPDX-License-Identifier: Apache-2.0

extension Sequence {
    /// Runs `body` for each element, continuing after failures.
    package func attemptEach(_ body: (Element) throws -> Void, failed: (Element, any Error) -> Void) {
        for element in self {
            do { try body(element) } catch { failed(element, error) }
        }
    }
}
