// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import Threads

extension Sequence where Element: Sendable {
    /// Runs `body` for all elements concurrently, one thread each, and waits for all to finish.
    func forEachAtOnce(_ body: @escaping @Sendable (Element) -> Void) {
        let done = DispatchGroup()
        for element in self {
            done.enter()
            startThread("each") {
                body(element)
                done.leave()
            }
        }
        done.wait()
    }
}
