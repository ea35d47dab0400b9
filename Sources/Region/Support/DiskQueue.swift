// SPDX-License-Identifier: Apache-2.0

internal import Dispatch
internal import Synchronization
internal import Threads

/// Runs expendable writes in order, without letting a hung disk block the caller.
///
/// While the disk works, `run` returns after the write, so nothing is lost when the process exits. Once a write is
/// overdue, callers stop waiting until the queue has drained.
package final class DiskQueue: Sendable {
    /// Writes are dropped while this many are pending.
    package static let pendingMax = 1000

    private let patience: Duration
    private let queue = DispatchQueue(label: "disk")
    private let state = Mutex((pending: 0, isStalled: false))

    /// - Parameter patience: the longest that a caller waits
    package init(patience: Duration = .seconds(1)) { self.patience = patience }

    package func run(_ write: @escaping @Sendable () -> Void) {
        let done = Latch()
        let mustWait = state.withLock { state in
            guard state.pending < Self.pendingMax else { return false }
            state.pending += 1
            queue.async { [self] in
                write()
                finishOne()
                done.open()
            }
            return !state.isStalled
        }
        if mustWait, !done.wait(patience) { state.withLock { $0.isStalled = $0.pending > 0 } }
    }

    private func finishOne() {
        state.withLock { state in
            state.pending -= 1
            if state.pending == 0 { state.isStalled = false }
        }
    }
}
