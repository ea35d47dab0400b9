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
        let order: FillOrder = try ConfigurationFile.load(configurationPath)
        let restore = try VolumeRestore(
            order.origin, keys: LocalKeyring(path: order.keyring, create: false),
            environment: ProcessInfo.processInfo.environment, staging: order.staging)
        var last = ""
        try restore.run(
            into: order.root, owner: order.account.map { ($0.uid, $0.gid) } ?? (-1, -1)
        ) { text in
            guard text != last else { return }
            last = text
            print(text)
            fflush(nil)
        }
    }
}

/// The input of `borealis fill`.
struct FillOrder: Codable {
    var origin: RestoreOrder
    /// The root of the new volume.
    var root: String
    var keyring: String
    var staging: String
    var account: EngineAccount?
}
