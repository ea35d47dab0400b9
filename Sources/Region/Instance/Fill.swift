// SPDX-License-Identifier: Apache-2.0

internal import Backup
internal import Engines
internal import Foundation
internal import Glibc
internal import Keyring

/// The program that fills a volume from a backup. It runs under the shim.
package enum Fill {
    /// How long to wait for room while no cache gives way.
    private static let patience = Duration.seconds(10)

    /// Prints its progress, one line per update.
    package static func run(configurationPath: String) throws {
        let command: FillCommand = try ConfigurationFile.load(configurationPath)
        let instance = URL(fileURLWithPath: command.staging).deletingLastPathComponent().path
        let restore = try VolumeRestore(
            command.origin, keys: LocalKeyring(path: command.keyring, create: false),
            environment: ProcessInfo.processInfo.environment, staging: command.staging
        ) { try checkRoom(for: $0, in: instance) }
        var last = ""
        try restore.run(
            into: command.root, owner: command.account.map { ($0.uid, $0.gid) } ?? (-1, -1)
        ) { text in
            guard text != last else { return }
            last = text
            print(text)
            fflush(nil)
        }
    }

    /// Ends the restore before the storage nodes run out of space for commits: there are six copies of what it writes,
    /// and other clusters' data may be on the same disk. It must stop well before `isNearlyGone`, which would cost
    /// every cluster its older restore points.
    private static func checkRoom(for bytes: UInt64, in directory: String) throws {
        guard let own = DiskRoom(directory) else { return }
        guard own.clear(bytes, patience: patience) else { throw own.shortage }
        let short = DiskRoom(ofStorageBeside: directory) { $0.device != own.device && !$0.has(0) }
        if let short, !short.clear(0, patience: patience) { throw short.shortage }
    }
}

/// The input of `borealis fill`.
struct FillCommand: Codable {
    var origin: RestoreSource
    /// The root of the new volume.
    var root: String
    var keyring: String
    var staging: String
    var account: EngineAccount?
}
