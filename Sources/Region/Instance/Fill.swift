// SPDX-License-Identifier: Apache-2.0

internal import Backup
internal import Engines
internal import Foundation
internal import Glibc
internal import Keyring

/// The program that fills a volume from a backup. It runs under the shim.
package enum Fill {
    /// Prints its progress, one line per update.
    package static func run(configurationPath: String) throws {
        let command: FillCommand = try ConfigurationFile.load(configurationPath)
        let restore = try VolumeRestore(
            command.origin, keys: LocalKeyring(path: command.keyring, create: false),
            environment: ProcessInfo.processInfo.environment, staging: command.staging)
        var (last, doesEvictionHelp) = ("", true)
        let instance = URL(fileURLWithPath: command.staging).deletingLastPathComponent().path
        func hasRoom() -> Bool { DiskRoom(instance)?.isAmple != false }
        try restore.run(
            into: command.root, owner: command.account.map { ($0.uid, $0.gid) } ?? (-1, -1)
        ) { text in
            guard text != last else { return }
            last = text
            print(text)
            fflush(nil)
            // The cache would let writes take the disk down to where `followRestoration` ends the restore.
            if doesEvictionHelp { waitUntil(timeout: .seconds(10), hasRoom) }
            doesEvictionHelp = hasRoom()
        }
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
