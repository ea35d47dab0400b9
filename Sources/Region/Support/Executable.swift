// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Files
internal import Foundation

/// The running program itself.
package enum Executable {
    /// The executable's path, even if the file has since been replaced or removed.
    package static func path() -> String {
        let link = (try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")) ?? ""
        return link.hasSuffix(" (deleted)") ? String(link.dropLast(10)) : link
    }

    /// The environment for a long-running process of this program.
    ///
    /// After a crash, Swift takes 10 to 30 s to look up the backtrace's symbols, and the process can be restarted only
    /// afterwards. Bare addresses take a tenth of a second; CONTRIBUTING.md says how to resolve them.
    static func environment(from inherited: [String: String]) -> [String: String] {
        ["SWIFT_BACKTRACE": "symbolicate=off"].merging(inherited) { $1 }
    }

    /// Whether a process runs a different executable, as after an upgrade. False if that cannot be determined.
    package static func differs(from pid: Int32) -> Bool {
        guard let own = FileIdentity("/proc/self/exe"), let other = FileIdentity("/proc/\(pid)/exe") else {
            return false
        }
        return own != other
    }
}
