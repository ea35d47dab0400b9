// SPDX-License-Identifier: Apache-2.0

internal import Glibc
internal import LayerStore
internal import Synchronization
internal import Threads

/// A disk whose operations time out.
///
/// A thread that is stuck in a file operation cannot be interrupted, so operations run on a pool and callers only wait
/// for them. A timeout is final: a late rename may still install a manifest, whose layers no cleanup may remove. Once
/// the stuck operations have returned, the files can be opened again through a new instance.
package final class WatchedDisk: Disk {
    /// Enough for the host's readers and background work, so that operations seldom queue.
    private static let threads = 16

    private let pool = WorkerPool()
    private let timeoutSeconds: Int
    private let onTimeout: @Sendable () -> Void
    private let state = Mutex((running: 0, hasTimedOut: false))

    private final class Outcome<Value: Sendable>: Sendable {
        let value = Mutex<Value?>(nil)
        let isDone = Latch()
    }

    /// Runs one operation at a time until `addThreads`.
    /// - Parameter onTimeout: called once, before any operation fails; must not use this disk
    package init(timeoutSeconds: Int, onTimeout: @escaping @Sendable () -> Void) {
        self.timeoutSeconds = timeoutSeconds
        self.onTimeout = onTimeout
        pool.addThreads(1, name: "disk")
    }

    deinit { pool.close() }

    /// Call once, if the disk is going to be used. Threads are not added on demand, because they would keep the low
    /// priority of a background caller.
    package func addThreads() { pool.addThreads(Self.threads - 1, name: "disk") }

    private var hasTimedOut: Bool { state.withLock { $0.hasTimedOut } }

    /// Whether the disk has timed out and all of its operations have returned since.
    package var hasRecovered: Bool { state.withLock { $0.hasTimedOut && $0.running == 0 } }

    package func perform<Value: Sendable>(_ operation: @escaping @Sendable () -> Value) -> Value? {
        guard admit() else { return nil }
        let outcome = Outcome<Value>()
        pool.submit { [self] in
            let value = operation()
            outcome.value.withLock { $0 = value }
            state.withLock { $0.running -= 1 }
            outcome.isDone.open()
        }
        // Counts waits instead of reading the clock, so that pausing the machine causes no timeout.
        for _ in 0..<timeoutSeconds where !hasTimedOut {
            if outcome.isDone.wait(.seconds(1)) { return outcome.value.withLock { $0.take() } }
        }
        state.withLock { if !exchange(&$0.hasTimedOut, with: true) { onTimeout() } }
        return nil
    }

    private func admit() -> Bool {
        state.withLock { state in
            guard !state.hasTimedOut else { return false }
            state.running += 1
            return true
        }
    }

    package func close(_ descriptor: CInt) { pool.submit { _ = Glibc.close(descriptor) } }
}
