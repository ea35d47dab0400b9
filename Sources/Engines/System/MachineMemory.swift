// SPDX-License-Identifier: Apache-2.0

internal import Foundation

/// How much memory engines can have: the machine's, or less in a container (the kernel's admin-guide/cgroup-v2,
/// "Memory").
package enum MachineMemory {
    package static let bytes = limit(
        of: KernelFile.text("/proc/self/cgroup"),
        below: min(Int(clamping: ProcessInfo.processInfo.physicalMemory), requested ?? .max), read: KernelFile.text)

    /// The environment variable that lowers `bytes`, for a region that shares its machine.
    package static let variable = "BOREALIS_MEMORY_MB"

    /// That variable's value in bytes; nil unless it is a number.
    package static var requested: Int? {
        ProcessInfo.processInfo.environment[variable].flatMap { UInt32($0) }.map { Int($0) << 20 }
    }

    /// The lowest limit of a process's control groups and their ancestors.
    ///
    /// - Parameters:
    ///   - groups: as in `/proc/PID/cgroup`: a line of number, controllers and path for each
    ///   - read: a file's text; empty if there is none
    package static func limit(of groups: String, below machine: Int, read: (String) -> String) -> Int {
        var lowest = machine
        for line in groups.split(separator: "\n") {
            let fields = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
            guard fields.count == 3, ["", "memory"].contains(fields[1]) else { continue }
            let (root, file) = fields[1].isEmpty ? ("", "memory.max") : ("/memory", "memory.limit_in_bytes")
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
