// SPDX-License-Identifier: Apache-2.0

internal import Glibc
internal import Keyring
internal import Logging
internal import StorageNode
internal import Synchronization

/// Looking after the master keys. The supervisor alone changes the key ring: others ask it to, or read the file.
extension Supervisor {
    private static let pauseSeconds: UInt32 = 60

    /// Makes new versions of the keys that are rotated by themselves, until the region stops.
    func watchKeys() {
        while !isEnding {
            do {
                for key in try setup.keyring.rotateDue() {
                    logger.notice(
                        "a master key was rotated: save the key ring again",
                        metadata: ["key": "\(key)", "file": "\(directory.keyring)"])
                }
                // Also for one whose rotation was interrupted here.
                try rewrapKeys()
            } catch { logger.error("cannot rotate the master keys", metadata: ["error": "\(error)"]) }
            sleep(Self.pauseSeconds)
        }
    }

    func rewrapKeys() throws {
        // A master password that is changed meanwhile would be replaced by the old one.
        if try ordering.withLock({ _ in try setup.rewrapKeys() }) { try setup.saveRoles() }
    }

    func answer(_ order: KeyOrder) throws -> KeyAnswer {
        let answer = try setup.keyring.answer(order)
        switch order {
        case .rotate:
            // There is a new version in any case: whoever were told of a failure would ask for one more. `watchKeys` tries again.
            do { try rewrapKeys() } catch {
                logger.error("cannot seal anew what older master keys have sealed", metadata: ["error": "\(error)"])
            }
        case .change:
            // Which instances processes start with depends on it. One that may start is missed, and started.
            try setup.writeRoles()
            clusterNews.signal()
        case .describe, .use, .create, .setAlias, .removeAlias, .seal, .open: break
        }
        return answer
    }

    /// Removes the keys whose waiting period is over, unless somebody would lose data by that: then they wait on.
    func removeExpiredKeys() {
        let expired = setup.keyring.expired
        guard !expired.isEmpty else { return }
        do {
            let gone = try expired.subtracting(backups.masterKeysInUse())
            guard !gone.isEmpty else { return }
            try setup.keyring.remove(gone)
            logger.notice("master keys are gone for good", metadata: ["keys": "\(gone.sorted())"])
        } catch { logger.warning("master keys that were to go stay for now", metadata: ["error": "\(error)"]) }
    }
}
