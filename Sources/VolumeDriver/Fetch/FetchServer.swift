// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Dispatch
internal import Locks
internal import Threads

/// Threads that answer the fetches of one ring. They sleep on a futex in the ring, so the shim wakes one of them
/// directly.
final class FetchServer: Sendable {
    /// Nil once stopped. The ring's file is removed with its last reference, which an exiting thread must not be left
    /// holding.
    private let ring: UnfairMutex<Ring?>
    private let running = DispatchGroup()

    /// - Parameters:
    ///   - serve: finishes a request
    ///   - fetchAhead: called when no request waits; false if it had nothing to do
    init(
        _ ring: Ring, threads: Int, serve: @escaping @Sendable (Ring.Fetch, Ring) -> Void,
        fetchAhead: @escaping @Sendable (Ring) -> Bool
    ) {
        self.ring = UnfairMutex(ring)
        for _ in 0..<threads {
            running.enter()
            startThread("fetch") { [self] in
                run(serve, fetchAhead)
                running.leave()
            }
        }
    }

    /// Waits for the threads to exit, with a short timeout: one may be blocked on a hung node.
    func stop() {
        guard let ring = ring.withLock({ $0.take() }) else { return }
        _ = bx_add32(ring.fetchSequence, 1)
        bx_futex_wake(ring.fetchSequence, .max)
        _ = running.wait(timeout: .now() + .milliseconds(100))
    }

    private func run(_ serve: (Ring.Fetch, Ring) -> Void, _ fetchAhead: (Ring) -> Bool) {
        guard let ring = ring.withLock({ $0 }) else { return }
        while true {
            // A request that comes during the round changes the word, and the wait returns at once.
            let seen = bx_load32(ring.fetchSequence)
            guard self.ring.withLock({ $0 != nil }) else { return }
            for slot in 0..<Ring.fetchSlots { if let fetch = ring.takeFetch(slot) { serve(fetch, ring) } }
            if !fetchAhead(ring) { bx_futex_wait(ring.fetchSequence, seen, 5000) }
        }
    }
}
