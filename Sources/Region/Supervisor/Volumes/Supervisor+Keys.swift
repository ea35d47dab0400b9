// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Foundation
internal import Glibc
internal import Keyring
internal import Logging
internal import Synchronization
internal import Threads
internal import VolumeDriver

/// Master key maintenance. Only the supervisor changes the key ring; other processes send requests or read the file.
extension Supervisor {
    private static let pauseSeconds: UInt32 = 60
    private static let copyPatience: Duration = .seconds(10)

    /// Rotates the keys that have automatic rotation, until the region stops.
    func watchKeys() {
        while !isEnding {
            do {
                // Also finishes a rotation that was interrupted at this point.
                try rewrapKeys()
                try rotateDueKeys()
            } catch { logger.error("cannot rotate the master keys", metadata: ["error": "\(error)"]) }
            sleep(Self.pauseSeconds)
        }
    }

    private func rotateDueKeys() throws {
        let rotated = try setup.keyring.rotateDue { due in
            // In a region that recovers a lost one, only the backups can show that the key ring is an old copy.
            try checkNewKey(beside: backups.keysInUseOnceFound().filter { due.contains($0.masterKey) })
        }
        for key in rotated {
            logger.notice(
                "a master key was rotated: back up the key ring again",
                metadata: ["key": "\(key)", "file": "\(directory.keyring)"])
        }
        if !rotated.isEmpty { try rewrapKeys() }
    }

    func rewrapKeys() throws {
        // Without the lock, a concurrently changed master password would be overwritten with the old one.
        if try exclusively({ try setup.rewrapKeys() }) { try setup.saveRoles() }
    }

    /// Refuses to make a key or a version that could not be kept.
    /// - Parameter others: secrets that count besides those in the metadata
    func checkNewKey(beside others: [WrappedKey] = []) throws {
        // The successor's key ring would replace this one.
        guard isInCharge else {
            throw KeyRefusal(.wrongState, "no key can be made while the region's other machines are unreachable")
        }
        // There would be two keys of one version number, and no key ring could hold both.
        let own = try setup.metadata.volumes().map(\.dataKey) + setup.metadata.clusters().map(\.password)
        // A backup under an unknown key may be another region's.
        guard let key = (own + others).first(where: setup.keyring.predates) ?? own.first(where: setup.keyring.lacksKey)
        else { return }
        throw KeyRefusal(
            .wrongState, "the key ring lacks version \(key.version) of \(key.masterKey): restore its newest copy")
    }

    /// Like `checkNewKey`, for a rotation on request. As for an automatic one, the backups count too.
    func checkRotation(emit: (AdminReply) -> Bool) throws {
        let used: [WrappedKey]
        do { used = try waitingForObjectStore { try backups.keysInUse() } } catch {
            throw KeyRefusal(.wrongState, "cannot check the key ring against the backups: \(error)")
        }
        try checkNewKey(beside: used)
        // The store may have hung. A client that has given up would not know to back up the key ring again.
        guard emit(.progress("the key ring is up to date")) else { throw RegionError.disconnected }
    }

    /// Waits until no successor could lack a key that was just made. `isInCharge` takes seconds to notice a partition.
    func awaitKeyringCopy() throws {
        guard canHaveSuccessor else { return }
        try? setup.saveCopies()
        waitUntil(timeout: Self.copyPatience) { isMetadataCopied }
        guard isMetadataCopied else {
            throw KeyRefusal(
                .wrongState,
                "the key or version was made, but no other machine has confirmed it, so a takeover would lose it: once "
                    + "`borealis status` shows the hosts again, check the keys and back up the key ring")
        }
    }

    func answer(_ command: KeyCommand, emit: (AdminReply) -> Bool) throws -> KeyAnswer {
        switch command {
        case .create: try checkNewKey()
        case .rotate: try checkRotation(emit: emit)
        case .change, .describe, .use, .setAlias, .removeAlias, .seal, .open: break
        }
        let answer = try setup.keyring.answer(command)
        switch command {
        case .rotate:
            // The new version exists, and reporting a failure would make the caller rotate again. `watchKeys` retries.
            do { try rewrapKeys() } catch {
                logger.error("cannot re-encrypt secrets with the new master key", metadata: ["error": "\(error)"])
            }
            try awaitKeyringCopy()
        case .create: try awaitKeyringCopy()
        case .change:
            // Key state determines which instances may start. An unlocked instance is found missing and then started.
            try setup.writeRoles()
            clusterNews.signal()
        case .describe, .use, .setAlias, .removeAlias, .seal, .open: break
        }
        return answer
    }

    /// Deletes keys whose waiting period is over. Deletion is deferred while it would lose data.
    func removeExpiredKeys() {
        let expired = setup.keyring.expired(at: Date(microseconds: ExpiryClock.now))
        guard !expired.isEmpty else { return }
        do {
            let gone = try expired.subtracting(backups.keysInUseOnceFound().map(\.masterKey))
            guard !gone.isEmpty else { return }
            try setup.keyring.remove(gone)
            logger.notice("permanently deleted master keys", metadata: ["keys": "\(gone.sorted())"])
        } catch { logger.warning("cannot delete expired master keys yet", metadata: ["error": "\(error)"]) }
    }
}
