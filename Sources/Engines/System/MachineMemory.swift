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

    /// The lower of the machine's memory and the limit of the control groups. See `ControlGroups.limit`.
    package static func limit(of groups: String, below machine: Int, read: (String) -> String) -> Int {
        let files = (v1: "memory.limit_in_bytes", v2: "memory.max")
        return min(machine, ControlGroups.limit(of: groups, controller: "memory", files: files, read: read))
    }
}
