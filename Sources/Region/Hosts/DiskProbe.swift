// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Foundation
internal import Synchronization
internal import Threads

/// How the disk of a machine's data directory has failed.
package enum DiskTrouble: Codable, Sendable, Equatable, CustomStringConvertible {
    /// Writes do not return. The disk may just be overloaded.
    case hung
    /// Writes fail: the disk is full, read-only or broken.
    case error(String)

    package var description: String {
        switch self {
        case .hung: "writes do not complete"
        case .error(let text): text
        }
    }
}

/// Detects a failed disk by rewriting a small file. The machine still answers on the network, so nothing else would
/// move its work elsewhere.
final class DiskProbe: Sendable {
    private static let intervalSeconds: UInt32 = 2
    /// Counted rather than timed, so that a suspended machine does not blame its disk.
    private static let missesMax = 5
    /// More than a small metadata transaction needs.
    private static let bytes = 32 << 10

    private let state = Mutex((misses: 0, error: String?.none))

    /// Nil if a write has succeeded recently, or the probe was never started.
    var trouble: DiskTrouble? {
        state.withLock { $0.misses <= Self.missesMax ? nil : $0.error.map(DiskTrouble.error) ?? .hung }
    }

    /// Probes for the life of the process.
    func start(in directory: DataDirectory) {
        repeatForever { [self] in state.withLock { $0.misses += 1 } }
        repeatForever { [self] in
            do {
                try PrivateFile.write(Data(count: Self.bytes), to: directory.probe)
                state.withLock { $0 = (0, nil) }
            } catch { state.withLock { $0.error = "\(error)" } }
        }
    }

    private func repeatForever(_ body: @escaping @Sendable () -> Void) {
        startThread("probe") {
            while true {
                body()
                sleep(Self.intervalSeconds)
            }
        }
    }
}
