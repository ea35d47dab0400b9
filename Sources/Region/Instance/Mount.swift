// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import Glibc
internal import Logging
internal import Synchronization
internal import Threads

/// A copy-on-write mount of a volume that lives as long as a command in the foreground.
package enum Mount {
    /// Runs until SIGINT or SIGTERM, and throws if the mount cannot be opened.
    ///
    /// - Parameters:
    ///   - configurationPath: from the supervisor's response to `mount`
    ///   - directory: the region's data directory; nothing of the mount stays there
    ///   - progress: called on each status change, including why the engine keeps failing
    ///   - ready: called once with the URL when connections are accepted
    package static func run(
        _ configurationPath: String, in directory: DataDirectory, progress: @escaping @Sendable (String) -> Void,
        ready: @escaping @Sendable (String) -> Void
    ) throws {
        let configuration = try RoleConfiguration.load(configurationPath)
        defer { directory.removeMount(configuration.role) }
        var logger = Logger(label: "borealis")
        logger.logLevel = .warning
        let failure = Failure()
        try RoleProcess.run(configurationPath: configurationPath, logger: logger) {
            startThread("progress") {
                follow(configuration.adminSocket, failure: failure, progress: progress, ready: ready)
            }
        }
        if let text = failure.text.withLock({ $0 }) { throw RemoteError(description: text) }
    }

    /// Waits until the mount is available. The first failure terminates the process.
    private static func follow(
        _ socket: String, failure: Failure, progress: (String) -> Void, ready: (String) -> Void
    ) {
        var last = ""
        while true {
            if let instance = try? AdminClient(path: socket).send(AdminRequest(.status)).process?.instances.first {
                switch instance.phase {
                case .available: return ready(instance.url)
                case .failed,
                    .recovering where instance.keepsExiting:
                    failure.text.withLock { $0 = instance.reason ?? "the mount failed" }
                    SignalWaiter.requestStop()
                    return
                case .starting, .attaching, .creating, .recovering:
                    let detail = instance.reason ?? instance.progress
                    let now = "\(instance.phase.rawValue)\(detail.map { ", \($0)" } ?? "")"
                    if now != last { progress(now) }
                    last = now
                case .stopping, .stopped: return
                }
            }
            usleep(20_000)
        }
    }

    private final class Failure: Sendable {
        let text = Mutex<String?>(nil)
    }
}
