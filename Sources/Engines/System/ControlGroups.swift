// SPDX-License-Identifier: Apache-2.0

internal import Foundation

/// The limits that control groups put on a process, as in a container (the kernel's admin-guide/cgroup-v2).
package enum ControlGroups {
    /// The most processes and threads; `Int.max` if there is no limit. The parameters are those of `limit`.
    package static func tasksMax(of groups: String, read: (String) -> String) -> Int {
        limit(of: groups, controller: "pids", files: (v1: "pids.max", v2: "pids.max"), read: read)
    }

    /// The lowest limit of a process's control groups and their ancestors; `Int.max` if there is none.
    ///
    /// - Parameters:
    ///   - groups: as in `/proc/PID/cgroup`: a line of number, controllers and path for each
    ///   - files: the name of the limit's file in each version of control groups
    ///   - read: a file's text; empty if there is none
    static func limit(
        of groups: String, controller: String, files: (v1: String, v2: String), read: (String) -> String
    ) -> Int {
        var lowest = Int.max
        for line in groups.split(separator: "\n") {
            let fields = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
            guard fields.count == 3, fields[1].isEmpty || fields[1] == controller else { continue }
            let (root, file) = fields[1].isEmpty ? ("", files.v2) : ("/\(controller)", files.v1)
            let names = fields[2].split(separator: "/")
            for depth in 0...names.count {
                let group = names.prefix(depth).map { "/\($0)" }.joined()
                let found = read("/sys/fs/cgroup\(root)\(group)/\(file)")
                lowest = min(lowest, Int(found.trimmingCharacters(in: .newlines)) ?? .max)
            }
        }
        return lowest
    }
}
