// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Glibc
internal import Region

/// A region that is out of threads waits for some to end, which with a very low limit is for ever.
enum ThreadLimit {
    /// A region hung with a limit of 64. This leaves a margin for PostgreSQL's clients, which are a process each.
    private static let least: rlim_t = 256

    /// Throws if `pids.max` or `RLIMIT_NPROC` is too low for a region. The latter does not apply to root: getrlimit(2).
    static func check() throws {
        let tasks = ControlGroups.tasksMax(of: KernelFile.text("/proc/self/cgroup"), read: KernelFile.text)
        guard tasks >= Int(least) else {
            throw RegionError(
                "this control group may have only \(tasks) processes and threads",
                remedy: "raise its pids.max (systemd's TasksMax, a container's --pids-limit) to at least \(least)")
        }
        var limit = rlimit()
        guard geteuid() != 0, getrlimit(__rlimit_resource_t(__RLIMIT_NPROC.rawValue), &limit) == 0,
            limit.rlim_cur < least
        else { return }
        throw RegionError(
            "this account may have only \(limit.rlim_cur) processes and threads",
            remedy: "raise `ulimit -u` to at least \(least)")
    }
}
