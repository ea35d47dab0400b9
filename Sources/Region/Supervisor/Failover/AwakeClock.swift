// SPDX-License-Identifier: Apache-2.0

internal import Glibc
internal import Synchronization
internal import Threads

/// A clock that stands still while this process stalls. The process reads no reports meanwhile, which must not count
/// as the others' silence.
final class AwakeClock: Sendable {
    private static let tickMicroseconds: UInt32 = 250_000
    /// The rest of a longer gap between two readings is a stall.
    private static let gapMax = Duration.milliseconds(500)

    private let last = Mutex((read: ContinuousClock.now, awake: Duration.zero))

    /// Ticks for the life of the process, on a thread that does nothing else.
    init() {
        startThread("awake") { [self] in
            while true {
                _ = now
                usleep(Self.tickMicroseconds)
            }
        }
    }

    /// The time since the clock was made, less the stalls.
    var now: Duration {
        last.withLock { last in
            let read = ContinuousClock.now
            last = (read, last.awake + min(last.read.duration(to: read), Self.gapMax))
            return last.awake
        }
    }
}
