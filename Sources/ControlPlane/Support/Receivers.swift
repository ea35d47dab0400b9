// SPDX-License-Identifier: Apache-2.0

/// Tracks which receivers have a delivery in flight or are in backoff after a failure (1 s, doubling up to 30 s).
struct Receivers {
    private static let pauseMax: Duration = .seconds(30)
    static let pauseMin: Duration = .seconds(1)

    private(set) var busy: Set<String> = []
    private var pauses: [String: (length: Duration, end: ContinuousClock.Instant)] = [:]

    /// Whether a delivery to the receiver can start now.
    func isFree(_ id: String) -> Bool { !busy.contains(id) && pauses[id].map { $0.end <= .now } ?? true }

    /// Whether the last delivery to the receiver has failed.
    func hasFailed(_ id: String) -> Bool { pauses[id] != nil }

    mutating func begin(_ id: String) { busy.insert(id) }

    /// - Parameter isTaken: true if the delivery is finished, false if it must be retried
    mutating func end(_ id: String, isTaken: Bool) {
        busy.remove(id)
        guard !isTaken else {
            pauses[id] = nil
            return
        }
        // Receivers that were deleted while failing are not tried again.
        pauses = pauses.filter { $0.value.end + Self.pauseMax * 10 > .now }
        let length = pauses[id].map { min($0.length * 2, Self.pauseMax) } ?? Self.pauseMin
        pauses[id] = (length: length, end: .now + length)
    }
}
