// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Files
internal import Foundation

extension ChildProcess.Exit {
    /// Describes the end of a process that left no reason in `file`, perhaps for lack of space.
    func unexplained(in file: String) -> String {
        let folder = (file as NSString).deletingLastPathComponent
        guard case .code = self, DiskSpace(at: folder)?.free == 0 else { return "ended with \(self)" }
        return "ended with \(self), and the disk of \(folder) is full"
    }
}
