// SPDX-License-Identifier: Apache-2.0

internal import Glibc
internal import Synchronization
internal import Threads

/// Notices when this process stalls. It reads no reports meanwhile, which must not count as the others' silence.
final class StallWatch: Sendable {
    private static let tickMicroseconds: UInt32 = 250_000
    /// A longer gap between two ticks is a stall.
    private static let gapMax = Duration.seconds(1)

    private let times = Mutex((tick: ContinuousClock.now, resumed: ContinuousClock.now))

    /// Ticks for the life of the process, on a thread that does nothing else.
    init() {
        startThread("stalls") { [self] in
            while true {
                _ = tick()
                usleep(Self.tickMicroseconds)
            }
        }
    }

    /// How long this process has listened without a stall since `moment`.
    func silence(since moment: ContinuousClock.Instant) -> Duration { max(moment, tick()).duration(to: .now) }

    /// - Returns: when the last stall ended
    private func tick() -> ContinuousClock.Instant {
        times.withLock { times in
            let now = ContinuousClock.now
            if times.tick.duration(to: now) > Self.gapMax { times.resumed = now }
            times.tick = now
            return times.resumed
        }
    }
}
