// SPDX-License-Identifier: Apache-2.0

internal import Keyring
internal import VolumeModel

extension RegionSetup {
    /// Reseals everything under the newest master key versions after a rotation. No data is rewritten.
    ///
    /// - Returns: whether any data key, password or global cluster role was resealed
    func rewrapKeys() throws -> Bool {
        let volumes = try metadata.volumes().filter { keyring.isOutdated($0.dataKey) }
        for volume in volumes {
            let wrapped = try keyring.rewrap(volume.dataKey, context: VolumeKeys.context(volume.id))
            try metadata.update(dataKey: wrapped, of: volume.id)
        }
        let clusters = try metadata.clusters().filter { keyring.isOutdated($0.password) }
        for cluster in clusters {
            let wrapped = try keyring.rewrap(cluster.password, context: WrapContext.password(of: cluster.id))
            try metadata.update(password: wrapped, of: cluster.id)
        }
        let members = try metadata.clusters().filter { $0.global.map(keyring.isOutdated) ?? false }
        for cluster in members {
            if let part = try globalPart(of: cluster) { try save(part, of: cluster.id) }
        }
        for cluster in try metadata.clusters() {
            guard let logins = cluster.logins, keyring.isOutdated(logins) else { continue }
            let wrapped = try keyring.rewrap(logins, context: WrapContext.logins(of: cluster.id))
            try metadata.set(logins: wrapped, of: cluster.id)
        }
        return !volumes.isEmpty || !clusters.isEmpty || !members.isEmpty
    }

    /// The key error that keeps a cluster's instances from starting, if any. Running ones have the data key and
    /// continue.
    func keyObstacle(to cluster: ClusterRecord) -> KeyringError? {
        guard let dataKey = try? metadata.volume(of: cluster).dataKey else { return nil }
        guard let key = [dataKey, cluster.password].first(where: keyring.predates) else {
            return keyring.obstacle(to: dataKey.masterKey)
        }
        return KeyringError(
            "the key ring lacks version \(key.version) of \(key.masterKey)", remedy: "restore its newest copy")
    }
}
