// SPDX-License-Identifier: Apache-2.0

/// Who is being told something, and who is left alone for a while because he has not taken it: for 1 s, 2 s and so on up to 30 s.
struct Receivers {
    private static let pauseMax: Duration = .seconds(30)
    static let pauseMin: Duration = .seconds(1)

    private(set) var busy: Set<String> = []
    private var pauses: [String: (length: Duration, end: ContinuousClock.Instant)] = [:]

    /// Whether he can be told something now.
    func isFree(_ id: String) -> Bool { !busy.contains(id) && pauses[id].map { $0.end <= .now } ?? true }

    mutating func begin(_ id: String) { busy.insert(id) }

    /// - Parameter isTaken: whether that is settled; else it is to be tried again
    mutating func end(_ id: String, isTaken: Bool) {
        busy.remove(id)
        guard !isTaken else {
            pauses[id] = nil
            return
        }
        let length = pauses[id].map { min($0.length * 2, Self.pauseMax) } ?? Self.pauseMin
        pauses[id] = (length: length, end: .now + length)
    }
}
