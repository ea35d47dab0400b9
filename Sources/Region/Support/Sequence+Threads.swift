// SPDX-License-Identifier: Apache-2.0

internal import Foundation

extension Sequence where Element: Sendable {
    /// Runs `body` for all elements concurrently, one thread each, and waits for all to finish.
    func forEachAtOnce(_ body: @escaping @Sendable (Element) -> Void) {
        let done = DispatchGroup()
        for element in self {
            done.enter()
            Thread.detachNewThread {
                body(element)
                done.leave()
            }
        }
        done.wait()
    }
}
