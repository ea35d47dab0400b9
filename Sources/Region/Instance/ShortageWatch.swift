// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Glibc
internal import Synchronization
internal import Threads

/// Kills a restore or a seed that fills its disk, before that costs every cluster on it its older restore points.
final class ShortageWatch: Sendable {
    private let directory: String
    private let shortage = Mutex<RegionError?>(nil)

    init(_ directory: String) { self.directory = directory }

    /// Why the process was killed, if it was.
    var found: RegionError? { shortage.withLock { $0 } }

    /// - Parameter patience: how long the shortage must last
    func watch(_ process: ChildProcess, patience: Duration) {
        startThread("room") { [self] in
            var since: ContinuousClock.Instant?
            while process.poll() == nil {
                let room = DiskRoom(directory)
                since = room?.isRunningOut == true ? since ?? .now : nil
                if let room, let since, since.elapsed >= patience {
                    shortage.withLock { $0 = room.shortage }
                    return process.signal(SIGKILL)
                }
                usleep(250_000)
            }
        }
    }
}
