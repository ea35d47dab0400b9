// SPDX-License-Identifier: Apache-2.0

internal import Synchronization

/// A thread that is started, told to stop, and waited for.
package final class StoppableThread: Sendable {
    private let stopping = Atomic<Bool>(false)
    private let running = Atomic<Bool>(false)
    private let ended = EventCount()

    package init() {}

    package var isStopping: Bool { stopping.load(ordering: .acquiring) }

    package func start(name: String, _ body: @escaping @Sendable () -> Void) {
        stopping.store(false, ordering: .releasing)
        running.store(true, ordering: .releasing)
        startThread(name) {
            body()
            self.running.store(false, ordering: .releasing)
            self.ended.signal()
        }
    }

    /// Returns when the thread has exited.
    /// - Parameter wake: interrupts the thread's wait
    package func stop(_ wake: () -> Void) {
        stopping.store(true, ordering: .releasing)
        while running.load(ordering: .acquiring) {
            let seen = ended.value
            wake()
            if running.load(ordering: .acquiring) { ended.wait(seen: seen, milliseconds: 100) }
        }
    }
}
