// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Foundation
internal import Glibc

/// Starts a supervisor in the background and waits until its region accepts connections.
package enum DetachedStart {
    /// - Parameters:
    ///   - arguments: the `borealis` arguments for a foreground start
    ///   - isHost: return as soon as the process answers, since a host receives its commands later
    ///   - isTakeover: do not wait for `StatusReport.strandedClusters`
    ///   - hasNewSettings: stop waiting once a writer has failed a few times, since it probably rejects them
    ///   - progress: called when the progress text changes
    /// - Returns: the first report in which everything is available
    /// - Throws: the supervisor's own error if it exits. On timeout, an error that says what is missing; the supervisor
    ///   then keeps trying.
    package static func run(
        directory: DataDirectory, arguments: [String], timeoutSeconds: Int, isHost: Bool = false,
        isTakeover: Bool = false, hasNewSettings: Bool = false, progress: (String) -> Void
    ) throws -> StatusReport {
        if let pid = FileLock.holder(directory.lock) { throw RegionError.isRunning(pid) }
        try directory.make()
        try directory.make("\(directory.path)/logs", mode: 0o700)
        let log = directory.log("region")
        let logged = (try? FileManager.default.attributesOfItem(atPath: log)[.size] as? UInt64) ?? 0
        var launch = Launch(
            path: Executable.path(), arguments: arguments,
            environment: Executable.environment(from: ProcessInfo.processInfo.environment))
        launch.outputFile = log
        launch.directory = "/"
        launch.diesWithParent = false
        let supervisor = try ChildProcess.spawn(launch)
        let end = ContinuousClock.now + .seconds(timeoutSeconds)
        let pacer = StatusPacer()
        var (last, failures) = ("", FailureWatch())
        while ContinuousClock.now < end {
            if let exit = supervisor.poll() { throw failure(log: log, from: logged, exit: exit) }
            let client = AdminClient(path: directory.regionSocket)
            if let report = try? client.send(AdminRequest(.status), timeoutSeconds: 10).region {
                if isHost || report.host != nil || report.hasStarted { return report }
                if isTakeover, report.withoutStrandedClusters.hasStarted { return report }
                if hasNewSettings, let cluster = failures.failing(in: report) {
                    throw RegionError(
                        "\(cluster.id) does not start: \(cluster.reason ?? "see its log")",
                        remedy: "run `borealis down`, then `borealis up` with a corrected --set, or with --unset")
                }
                let now = report.progressText
                if now != last { progress(now) }
                last = now
            }
            pacer.pause()
        }
        throw RegionError(
            "not available after \(timeoutSeconds) s: \(last)",
            remedy: "startup continues: see `borealis status` and the logs in \(directory.path)/logs")
    }

    private static func failure(log: String, from offset: UInt64, exit: ChildProcess.Exit) -> any Error {
        var text = ""
        if let file = FileHandle(forReadingAtPath: log) {
            try? file.seek(toOffset: offset)
            text = String(decoding: (try? file.readToEnd()) ?? Data(), as: UTF8.self)
        }
        let marker = "borealis: error: "
        if let line = text.split(separator: "\n").last(where: { $0.hasPrefix(marker) }) {
            return RemoteError(description: String(line.dropFirst(marker.count)))
        }
        return RegionError("the supervisor \(exit.unexplained(in: log))", remedy: "read \(log)")
    }
}

/// Notices when the writer of a cluster that `--set` applies to keeps failing.
private struct FailureWatch {
    private static let clusters = ([""] + EngineKind.allCases.map(\.clusterSuffix)).map { RegionDefaults.cluster + $0 }
    /// A writer on another machine may have restarted before.
    private var earlierRestarts: [String: Int] = [:]

    mutating func failing(in report: StatusReport) -> StatusReport.Cluster? {
        report.clusters.first { cluster in
            guard Self.clusters.contains(cluster.id), let restarts = cluster.writer?.restarts else { return false }
            let earlier = min(restarts, earlierRestarts[cluster.id] ?? restarts)
            earlierRestarts[cluster.id] = earlier
            return cluster.status != .available && restarts - earlier >= 3
        }
    }
}
