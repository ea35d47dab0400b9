// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Glibc
internal import Region

/// Refuses limits under which a region would hang or be killed without saying why.
enum ResourceLimits {
    /// A region that is out of threads waits for some to end, and hung with a limit of 64. This leaves a margin for
    /// PostgreSQL's clients, which are a process each.
    private static let threadsLeast: rlim_t = 256
    /// The ring is a sparse file of a little over 4 GiB.
    private static let fileBytesLeast: rlim_t = 5 << 30

    static func check() throws {
        let tasks = ControlGroups.tasksMax(of: KernelFile.text("/proc/self/cgroup"), read: KernelFile.text)
        guard tasks >= Int(threadsLeast) else {
            throw RegionError(
                "this control group may have only \(tasks) processes and threads",
                remedy:
                    "raise its pids.max (systemd's TasksMax, a container's --pids-limit) to at least \(threadsLeast)"
            )
        }
        // This limit does not apply to root: getrlimit(2).
        guard geteuid() == 0 || limit(__RLIMIT_NPROC) >= threadsLeast else {
            throw RegionError(
                "this account may have only \(limit(__RLIMIT_NPROC)) processes and threads",
                remedy: "raise `ulimit -u` to at least \(threadsLeast)")
        }
        guard limit(RLIMIT_FSIZE) >= fileBytesLeast else {
            throw RegionError(
                "files may have only \(limit(RLIMIT_FSIZE)) bytes", remedy: "lift the limit: `ulimit -f unlimited`")
        }
    }

    private static func limit(_ resource: __rlimit_resource) -> rlim_t {
        var limit = rlimit()
        return getrlimit(__rlimit_resource_t(resource.rawValue), &limit) == 0 ? limit.rlim_cur : .max
    }
}
