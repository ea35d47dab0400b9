// SPDX-License-Identifier: Apache-2.0

internal import Foundation

extension Sequence where Element: Sendable {
    /// Does something for all elements at once, each in a thread of its own. Returns when all of it is done.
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
