// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Glibc
internal import Synchronization
internal import Threads

/// Kills a restore or a seed that fills a disk, before that stops the commits of the other clusters on it and costs
/// them their older restore points.
final class ShortageWatch: Sendable {
    private let instance: String
    private let shortage = Mutex<RegionError?>(nil)

    /// - Parameter instance: its directory
    init(_ instance: String) { self.instance = instance }

    /// Why the process was killed, if it was.
    var found: RegionError? { shortage.withLock { $0 } }

    /// - Parameter patience: how long the shortage must last, unless half of what was left at its start is gone sooner
    func watch(_ process: ChildProcess, patience: Duration) {
        startThread("room") { [self] in
            var streak = Streak()
            var firstFree: UInt64?
            while process.poll() == nil {
                let room = tightest
                firstFree = room.map { firstFree ?? $0.free }
                let hasLasted = streak.lasts(patience, if: room != nil)
                if let room, let firstFree, hasLasted || room.free <= firstFree / 2 {
                    shortage.withLock { $0 = room.shortage }
                    return process.signal(SIGKILL)
                }
                usleep(250_000)
            }
        }
    }

    /// The fullest disk that is running out.
    private var tightest: DiskRoom? {
        let rooms = [DiskRoom(instance), DiskRoom(ofStorageBeside: instance, where: \.isRunningOut)]
        return rooms.compactMap(\.self).filter(\.isRunningOut).min { $0.free < $1.free }
    }
}
