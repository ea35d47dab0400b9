// SPDX-License-Identifier: Apache-2.0

internal import StorageNode
internal import Synchronization

/// A few threads that fetch hinted blocks and renew leases, so that a slow node does not hold up the pump.
final class FetchPool: Sendable {
    enum Urgency {
        /// Somebody waits for it.
        case asked
        /// Only while nobody waits for a thread.
        case ahead
    }

    private struct Queue {
        var asked: [@Sendable () -> Void] = []
        var ahead: [@Sendable () -> Void] = []

        mutating func next() -> (@Sendable () -> Void)? {
            if !asked.isEmpty { return asked.removeFirst() }
            return ahead.isEmpty ? nil : ahead.removeFirst()
        }
    }

    private let queue = Mutex(Queue())
    private let arrived = EventCount()
    private let stopping = Atomic<Bool>(false)

    init(threads: Int) {
        for number in 0..<threads { startThread("ahead-\(number)") { [self] in run() } }
    }

    /// Whether somebody waits for a thread.
    var isBusy: Bool { queue.withLock { !$0.asked.isEmpty || !$0.ahead.isEmpty } }

    func submit(_ urgency: Urgency, _ work: @escaping @Sendable () -> Void) {
        queue.withLock { queue in
            guard !stopping.load(ordering: .acquiring) else { return }
            switch urgency {
            case .asked: queue.asked.append(work)
            case .ahead: queue.ahead.append(work)
            }
        }
        arrived.signal(waking: 1)
    }

    /// What has not begun is dropped: it would keep its driver and its ring for ever.
    func stop() {
        stopping.store(true, ordering: .releasing)
        _ = queue.withLock { exchange(&$0, with: Queue()) }
        arrived.signal()
    }

    private func run() {
        while !stopping.load(ordering: .acquiring) {
            let seen = arrived.value
            if let work = queue.withLock({ $0.next() }) {
                work()
            } else {
                arrived.wait(seen: seen, milliseconds: 1000)
            }
        }
    }
}
