// SPDX-License-Identifier: Apache-2.0

/// Kernel statistics for an engine's main process and its children.
package struct EngineUsage: Codable, Sendable {
    package let pid: Int32
    /// CPU time in seconds, including processes that have exited.
    package let processorSeconds: Double
    /// Seconds since the main process started.
    package let uptimeSeconds: Double

    /// Nil if `pid` is not in `processes`.
    ///
    /// - Parameter uptime: the machine's uptime in seconds
    package init?(of pid: Int32, _ processes: [ProcessTimes], ticksPerSecond: Double, uptime: Double) {
        guard let first = processes.first(where: { $0.pid == pid }) else { return nil }
        let ticks = processes.filter { $0.parent == pid }.reduce(first.ticks) { $0 + $1.ticks }
        self.pid = pid
        processorSeconds = Double(ticks) / ticksPerSecond
        uptimeSeconds = max(0, uptime - Double(first.started) / ticksPerSecond)
    }
}

/// One process in proc(5)'s `/proc/PID/stat`.
package struct ProcessTimes: Sendable {
    package var pid: Int32
    package var parent: Int32
    /// Processor time, its own and that of children that it has waited for.
    package var ticks: UInt64
    /// The start time, in ticks since boot.
    package var started: UInt64

    /// Nil if `stat` is truncated.
    package init?(pid: Int32, stat: String) {
        // The program's name is in parentheses, and may have anything in it.
        guard let end = stat.lastIndex(of: ")") else { return nil }
        let fields = stat[end...].dropFirst().split(separator: " ")
        guard fields.count > 19, let parent = Int32(fields[1]), let started = UInt64(fields[19]) else { return nil }
        self.pid = pid
        self.parent = parent
        self.started = started
        ticks = fields[11...14].reduce(0) { $0 + (UInt64($1) ?? 0) }
    }
}
