// SPDX-License-Identifier: Apache-2.0

package import Keyring

/// The metadata needed to create a cluster from a volume. Every secret in it is sealed by the region's key ring.
package struct ClusterNote: Codable, Sendable, Equatable {
    package var cluster: String
    /// Its name in the API, if that differs. It never selects what is restored, so `sealed` leaves it out, and older
    /// versions can still open the note.
    package var apiName: String?
    package var engine: String
    /// The major version that wrote the files. Nil if the engine has one version, and in older backups.
    package var majorVersion: Int?
    package var port: Int
    package var superuser: String
    package var password: WrappedKey
    package var dataKey: WrappedKey
    package var chunkBytes: UInt64
    package var settings: [String: String]
    /// Identifies the region that backs the volume up. Changes at each start of the region.
    package var region: String
    /// Whether `dataKey` is bound to the other members: see `sealed`. Nil in memory, and in older backups.
    package var isSealed: Bool?
    /// Whether all backups of the volume are signed: see ``BackupKey``. Nil if an older version created the volume.
    package var isSigned: Bool?

    package init(
        region: String, cluster: String, engine: String, port: Int, superuser: String, password: WrappedKey,
        dataKey: WrappedKey, chunkBytes: UInt64, settings: [String: String]
    ) {
        self.region = region
        self.cluster = cluster
        self.engine = engine
        self.port = port
        self.superuser = superuser
        self.password = password
        self.dataKey = dataKey
        self.chunkBytes = chunkBytes
        self.settings = settings
    }
}
