// SPDX-License-Identifier: Apache-2.0

extension Sequence {
    /// Does something for each element, also for those after one that it fails for.
    package func attemptEach(_ body: (Element) throws -> Void, failed: (Element, any Error) -> Void) {
        for element in self {
            do { try body(element) } catch { failed(element, error) }
        }
    }
}
