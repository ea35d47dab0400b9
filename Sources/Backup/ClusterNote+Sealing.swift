// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Crypto
internal import Foundation
package import Keyring
internal import ObjectStore
package import VolumeModel

/// Authenticating a note. A restored cluster gets the note's settings and password, so whoever could change them in the
/// object store could run commands there, or log in.
///
/// In the store, the data key is therefore wrapped with a digest of the note as part of its context. Unlike a
/// signature, this cannot be stripped to make the note look like one from an older version.
extension ClusterNote {
    /// The note for the object store.
    /// - Parameter masterKey: the key to wrap the data key under; nil keeps the current one
    package func sealed(
        for volume: VolumeID, _ keys: any KeyProvider, under masterKey: String? = nil
    ) throws -> ClusterNote {
        var note = self
        note.isSealed = true
        note.dataKey = try keys.wrap(
            plainDataKey(of: volume, keys), context: note.context(volume), under: masterKey ?? dataKey.masterKey)
        return note
    }

    /// The inverse of `sealed`.
    /// - Throws: if the note was changed in the store or is invalid, or its master key is unusable
    package func opened(for volume: VolumeID, _ keys: any KeyProvider) throws -> ClusterNote {
        var note = self
        note.isSealed = nil
        note.dataKey = try keys.wrap(
            plainDataKey(of: volume, keys), context: note.context(volume), under: dataKey.masterKey)
        return note
    }

    /// Throws like `opened`.
    package func backupKey(of volume: VolumeID, _ keys: any KeyProvider) throws -> BackupKey {
        BackupKey(try plainDataKey(of: volume, keys), requiresSignatures: isSigned == true)
    }

    /// Throws like `opened`.
    package func plainDataKey(of volume: VolumeID, _ keys: any KeyProvider) throws -> DataKey {
        let key: DataKey
        do {
            key = try keys.unwrap(dataKey, context: context(volume))
        } catch let error as KeyringError where error.isMismatch {
            throw ObjectStoreError(
                "the backup of \(volume) was changed in the store, or made with another key ring",
                remedy: "choose another backup, and check who can write to the store")
        }
        // Nothing vouches for a note that is not sealed, and a restore divides by the number of blocks in a chunk.
        guard chunkBytes >= UInt64(BX_BLOCK) else {
            throw ObjectStoreError(
                "the backup of \(volume) is damaged: its `chunkBytes` is \(chunkBytes), which is less than a block",
                remedy: "choose another backup, and check who can write to the store")
        }
        return key
    }

    private func context(_ volume: VolumeID) -> String {
        guard isSealed == true else { return VolumeKeys.context(volume) }
        let sorted = settings.sorted { $0.key.utf8.lexicographicallyPrecedes($1.key.utf8) }
        let members =
            [cluster, engine, "\(majorVersion ?? 0)", "\(port)", superuser, password.sealed.base64EncodedString()]
            + ["\(chunkBytes)"] + sorted.flatMap { [$0.key, $0.value] } + (isSigned == true ? ["signed"] : [])
        let digest = SHA256.hash(data: Data(members.map { "\($0.utf8.count):\($0)" }.joined().utf8))
        return "\(VolumeKeys.context(volume)) note \(Data(digest).base64EncodedString())"
    }
}
