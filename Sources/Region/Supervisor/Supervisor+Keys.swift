// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Foundation
internal import Glibc
internal import Keyring
internal import Logging
internal import StorageNode
internal import Synchronization
internal import VolumeDriver

/// Master key maintenance. Only the supervisor changes the key ring; other processes send requests or read the file.
extension Supervisor {
    private static let pauseSeconds: UInt32 = 60

    /// Rotates the keys that have automatic rotation, until the region stops.
    func watchKeys() {
        while !isEnding {
            do {
                for key in try setup.keyring.rotateDue() {
                    logger.notice(
                        "a master key was rotated: back up the key ring again",
                        metadata: ["key": "\(key)", "file": "\(directory.keyring)"])
                }
                // Also finishes a rotation that was interrupted at this point.
                try rewrapKeys()
            } catch { logger.error("cannot rotate the master keys", metadata: ["error": "\(error)"]) }
            sleep(Self.pauseSeconds)
        }
    }

    func rewrapKeys() throws {
        // Without the lock, a concurrently changed master password would be overwritten with the old one.
        if try commandLock.withLock({ _ in try setup.rewrapKeys() }) { try setup.saveRoles() }
    }

    func answer(_ command: KeyCommand) throws -> KeyAnswer {
        let answer = try setup.keyring.answer(command)
        switch command {
        case .rotate:
            // The new version exists, and reporting a failure would make the caller rotate again. `watchKeys` retries.
            do { try rewrapKeys() } catch {
                logger.error("cannot re-encrypt secrets with the new master key", metadata: ["error": "\(error)"])
            }
        case .change:
            // Key state determines which instances may start. An unlocked instance is found missing and then started.
            try setup.writeRoles()
            clusterNews.signal()
        case .describe, .use, .create, .setAlias, .removeAlias, .seal, .open: break
        }
        return answer
    }

    /// Deletes keys whose waiting period is over. Deletion is deferred while it would lose data.
    func removeExpiredKeys() {
        let expired = setup.keyring.expired(at: Date(microseconds: ExpiryClock.now))
        guard !expired.isEmpty else { return }
        do {
            let gone = try expired.subtracting(backups.masterKeysInUse())
            guard !gone.isEmpty else { return }
            try setup.keyring.remove(gone)
            logger.notice("permanently deleted master keys", metadata: ["keys": "\(gone.sorted())"])
        } catch { logger.warning("cannot delete expired master keys yet", metadata: ["error": "\(error)"]) }
    }
}
