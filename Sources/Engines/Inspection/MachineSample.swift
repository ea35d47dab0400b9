// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import Glibc

/// What the kernel has counted so far of the machine that an instance runs on, and of its engine. The source is proc(5).
package struct MachineSample: Codable, Sendable {
    package struct Interface: Codable, Sendable {
        package var receivedBytes: Double
        package var sentBytes: Double
    }

    package struct FileSystem: Codable, Sendable {
        package var bytes: Double
        /// For an account without privileges.
        package var freeBytes: Double
        package var files: Double
        package var freeFiles: Double
    }

    package var uptimeSeconds: Double
    package var processors: Int
    /// Of all processors: user, nice, system, idle, iowait, irq, softirq, steal, guest.
    package var ticks: [Double]
    /// Over 1, 5 and 15 minutes.
    package var loadAverages: [Double]
    /// Threads that could run, and those that wait for a disk.
    package var running: Double
    package var blocked: Double
    /// By the names of `/proc/meminfo`: KiB, or numbers of huge pages.
    package var memory: [String: Double]
    /// By name.
    package var interfaces: [String: Interface]
    /// That of the instance's local files.
    package var fileSystem: FileSystem?
    /// Nil: it has none now.
    package var engine: EngineUsage?

    /// - Parameters:
    ///   - engine: its first process
    ///   - directory: the instance's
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

    /// A process and its children; all of the machine's where the kernel does not list those.
    private static func processes(around pid: Int32) -> [ProcessTimes] {
        let list = "\(pid)/task/\(pid)/children"
        let others =
            access("/proc/\(list)", R_OK) == 0
            ? text(list).split(separator: " ").map(String.init)
            : (try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? []
        return Set(others.compactMap { Int32($0) } + [pid]).compactMap {
            ProcessTimes(pid: $0, stat: text("\($0)/stat"))
        }
    }

    /// The numbers of a file's lines, by what these begin with.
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

    private static func text(_ name: String) -> String {
        (try? String(contentsOfFile: "/proc/\(name)", encoding: .utf8)) ?? ""
    }
}
