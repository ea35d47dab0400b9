// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Glibc

extension Supervisor {
    private static let logSeconds: UInt32 = 10

    /// Keeps the logs of the region's own processes small, this one's included.
    func watchLogs() {
        while !isEnding {
            LogFile.rotateAll(in: "\(directory.path)/logs")
            sleep(Self.logSeconds)
        }
    }
}
