// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Paces a loop: ticks every second while there is work, and at least once a minute.
struct Ticker {
    private let keeper: StateKeeper
    /// The state version and minute of the last tick.
    private var last: (version: Int, minute: Int64)?

    init(_ keeper: StateKeeper) { self.keeper = keeper }

    /// Waits for the start of the next second, except on the first call. Returns nil if the task is cancelled.
    ///
    /// - Parameter isIdle: whether there is nothing to do until the state changes
    mutating func next(isIdle: Bool) async -> (now: Timestamp, isNewMinute: Bool)? {
        if let last, isIdle {
            await keeper.awaitChange(since: last.version, for: .seconds(60))
        } else if last != nil {
            try? await Task.sleep(for: .milliseconds(1000 - Timestamp.now.milliseconds % 1000))
        }
        guard !Task.isCancelled else { return nil }
        let now = Timestamp.now
        defer { last = (keeper.version, now.seconds / 60) }
        return (now, last?.minute != now.seconds / 60)
    }
}
