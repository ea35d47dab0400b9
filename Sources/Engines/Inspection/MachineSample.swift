// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Foundation
internal import Glibc

/// Kernel statistics for an instance's machine and its engine, from proc(5).
package struct MachineSample: Codable, Sendable {
    package struct Interface: Codable, Sendable {
        package var receivedBytes: Double
        package var sentBytes: Double
    }

    package struct FileSystem: Codable, Sendable {
        package var bytes: Double
        /// Available to unprivileged accounts.
        package var freeBytes: Double
        package var files: Double
        package var freeFiles: Double
    }

    package var uptimeSeconds: Double
    package var processors: Int
    /// Summed over all processors: user, nice, system, idle, iowait, irq, softirq, steal, guest.
    package var ticks: [Double]
    /// Over 1, 5 and 15 minutes.
    package var loadAverages: [Double]
    /// The numbers of runnable threads and of threads blocked on I/O.
    package var running: Double
    package var blocked: Double
    /// Keyed as in `/proc/meminfo`: KiB, or numbers of huge pages.
    package var memory: [String: Double]
    /// By name.
    package var interfaces: [String: Interface]
    /// The file system that holds the instance's local files.
    package var fileSystem: FileSystem?
    /// Nil if no engine is running.
    package var engine: EngineUsage?

    /// - Parameters:
    ///   - engine: the engine's main process
    ///   - directory: the instance's directory
    package init(engine: Int32?, directory: String) {
        let counters = Self.table("stat", separator: " ")
        uptimeSeconds = Self.numbers(Self.text("uptime")).first ?? 0
        processors = ProcessInfo.processInfo.activeProcessorCount
        ticks = Array((counters["cpu"] ?? []).prefix(9))
        loadAverages = Array(Self.numbers(Self.text("loadavg")).prefix(3))
        running = counters["procs_running"]?.first ?? 0
        blocked = counters["procs_blocked"]?.first ?? 0
        memory = Self.table("meminfo", separator: ":").compactMapValues(\.first)
        interfaces = Self.table("net/dev", separator: ":").compactMapValues {
            $0.count > 8 ? Interface(receivedBytes: $0[0], sentBytes: $0[8]) : nil
        }
        var disk = statvfs()
        if statvfs(directory, &disk) == 0 {
            let block = Double(disk.f_frsize)
            fileSystem = FileSystem(
                bytes: Double(disk.f_blocks) * block, freeBytes: Double(disk.f_bavail) * block,
                files: Double(disk.f_files), freeFiles: Double(disk.f_favail))
        }
        guard let engine else { return }
        self.engine = EngineUsage(
            of: engine, Self.processes(around: engine), ticksPerSecond: Double(sysconf(Int32(_SC_CLK_TCK))),
            uptime: uptimeSeconds)
    }

    /// A process and its children, or all processes if the kernel does not list children.
    private static func processes(around pid: Int32) -> [ProcessTimes] {
        let list = "\(pid)/task/\(pid)/children"
        let others =
            access("/proc/\(list)", R_OK) == 0
            ? text(list).split(separator: " ").map(String.init)
            : (try? Directory.names(in: "/proc")) ?? []
        return Set(others.compactMap { Int32($0) } + [pid]).compactMap {
            ProcessTimes(pid: $0, stat: text("\($0)/stat"))
        }
    }

    /// The numbers on each line of a file, keyed by the line's first field.
    private static func table(_ name: String, separator: Character) -> [String: [Double]] {
        var found: [String: [Double]] = [:]
        for line in text(name).split(separator: "\n") {
            let parts = line.drop { $0 == " " }.split(separator: separator, maxSplits: 1)
            if parts.count == 2 { found[String(parts[0])] = numbers(parts[1]) }
        }
        return found
    }

    private static func numbers(_ text: some StringProtocol) -> [Double] {
        text.split(whereSeparator: \.isWhitespace).compactMap { Double($0) }
    }

    private static func text(_ name: String) -> String { KernelFile.text("/proc/\(name)") }
}
