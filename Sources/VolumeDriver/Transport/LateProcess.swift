// SPDX-License-Identifier: Apache-2.0

/// Tracks which storage process gets its batches several at a time, and the batches withheld from it.
///
/// A commit needs four copies, which two zones provide. Sending each batch to the third immediately makes it wake,
/// flush and reply although no commit needs it: with 16 clients, that took a fourteenth of the CPU time. So one process
/// is *late* by a few batches. If commits stall twice in quick succession, all processes get batches immediately for a
/// while, and then the next process becomes the late one. Eventually the slowest is late. A single stall proves
/// nothing, because a shared machine or disk pauses occasionally.
///
/// Times are monotonic, nanoseconds.
package struct LateProcess<Batch> {
    /// How far the late process may lag.
    private static var lag: (batches: Int, time: Int64) { (64, 40_000_000) }
    /// A stall within this many batches of the previous one counts as recurring.
    private static var recurrence: Int { 8 }
    private static var alarm: Int64 { 200_000_000 }

    /// The index of the late process.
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

    /// Withholds a batch. False if the late process must get it immediately, along with all earlier ones.
    package mutating func keepsWaiting(_ batch: Batch, now: Int64) -> Bool {
        guard now >= promptUntil else { return false }
        if held.isEmpty { heldSince = now }
        held.append(batch)
        lastWait?.batches += 1
        return true
    }

    /// Removes and returns the withheld batches, in order.
    package mutating func catchUp() -> [Batch] {
        defer { held.removeAll(keepingCapacity: true) }
        return held
    }

    /// Records that commits are stalled on a process that already has their batches.
    /// - Parameter sent: when the oldest of those batches was sent
    package mutating func commitsWait(since sent: Int64, now: Int64) {
        if let lastWait, sent <= lastWait.seen { return }
        let isRecurring = lastWait?.batches ?? .max <= Self.recurrence
        lastWait = (now, 0)
        guard isRecurring else { return }
        index = (index + 1) % max(1, processes)
        promptUntil = now + Self.alarm
    }
}
