// SPDX-License-Identifier: Apache-2.0

internal import Synchronization

/// A lock that may be held across suspensions. Tasks get it in the order in which they asked, even if cancelled.
final class AsyncLock: Sendable {
    /// Nil while the lock is free.
    private let waiting = Mutex<[CheckedContinuation<Void, Never>]?>(nil)

    func acquire() async {
        await withCheckedContinuation { task in
            let wasFree = waiting.withLock { waiting in
                defer { waiting = waiting.map { $0 + [task] } ?? [] }
                return waiting == nil
            }
            if wasFree { task.resume() }
        }
    }

    func release() {
        let next = waiting.withLock { waiting in
            if waiting?.isEmpty == true { waiting = nil }
            return waiting?.removeFirst()
        }
        next?.resume()
    }
}
