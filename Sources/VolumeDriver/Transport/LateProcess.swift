// SPDX-License-Identifier: Apache-2.0

/// Which storage process hears of batches a few at a time, and those it has not heard of yet.
///
/// A commit needs four copies, and two zones have them. A third one that hears of each batch at once is woken, flushes and answers
/// while nobody waits for it: with 16 clients that took a fourteenth of the processor time. So one process is *late* by some batches.
/// Where commits wait all the same, and soon again, all hear at once for a while, and then the next process is the late one: in the end
/// that is the slowest. A single wait says nothing of any process: a machine or a disk that all share stands still now and then.
///
/// Times are monotonic, nanoseconds.
package struct LateProcess<Batch> {
    /// How far behind it may be.
    private static var lag: (batches: Int, time: Int64) { (16, 10_000_000) }
    /// A wait within so many batches of the one before is no accident.
    private static var recurrence: Int { 8 }
    private static var alarm: Int64 { 200_000_000 }

    /// Of all processes, by their index.
    package private(set) var index: Int
    private let processes: Int
    private var held: [Batch] = []
    private var heldSince: Int64 = 0
    private var promptUntil: Int64 = 0
    /// When commits were last seen to wait, and how many batches were held back since.
    private var lastWait: (seen: Int64, batches: Int)?

    /// - Parameter processes: how many there are
    package init(of processes: Int) {
        self.processes = processes
        index = max(0, processes - 1)
    }

    package var isBehind: Bool { !held.isEmpty }

    package func isFarBehind(now: Int64) -> Bool {
        held.count >= Self.lag.batches || isBehind && now - heldSince >= Self.lag.time
    }

    /// False if it has to hear of the batch at once, and of all those before.
    package mutating func keepsWaiting(_ batch: Batch, now: Int64) -> Bool {
        guard now >= promptUntil else { return false }
        if held.isEmpty { heldSince = now }
        held.append(batch)
        lastWait?.batches += 1
        return true
    }

    /// What it has to hear of, in order.
    package mutating func catchUp() -> [Batch] {
        defer { held.removeAll(keepingCapacity: true) }
        return held
    }

    /// Commits wait for a process that has heard of them.
    /// - Parameter sent: when the oldest of their batches was
    package mutating func commitsWait(since sent: Int64, now: Int64) {
        if let lastWait, sent <= lastWait.seen { return }
        let isRecurring = lastWait?.batches ?? .max <= Self.recurrence
        lastWait = (now, 0)
        guard isRecurring else { return }
        index = (index + 1) % max(1, processes)
        promptUntil = now + Self.alarm
    }
}
