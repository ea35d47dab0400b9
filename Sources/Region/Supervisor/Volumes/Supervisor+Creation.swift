// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Glibc
internal import Logging
internal import Synchronization
internal import VolumeModel

/// Following a new volume until its writer has filled it.
extension Supervisor {
    func watchCreation() {
        var retries = RetryPacer()
        var replaced: [String: ContinuousClock.Instant] = [:]
        while !isEnding {
            var isAwaited = false
            do {
                try eachCluster { cluster in
                    retell(cluster, &retries)
                    guard let writer = cluster.writer.flatMap({ heard(of: $0) })?.status else { return }
                    guard cluster.state != .available else {
                        replaced[cluster.id] = nil
                        if writer.phase == .available { try noteMajorVersion(of: cluster) }
                        return try writer.incompleteVolume.map { try repeatCopy(of: cluster, after: $0) } ?? ()
                    }
                    isAwaited = true
                    // A writer that is about to stop may report `created` for the volume that is being replaced.
                    if writer.created, writer.volume == "\(cluster.volume)" {
                        let end = durableEnd(of: cluster)
                        try exclusively { try noteCreation(of: cluster, end: end) }
                    } else if let volume = writer.incompleteVolume {
                        try repeatCreation(of: cluster, after: volume, &replaced[cluster.id])
                    } else if let reason = writer.upgradeFailure, writer.volume == "\(cluster.volume)" {
                        if retries.takeTurn("undo-\(cluster.volume)") { rollBackUpgrade(of: cluster, because: reason) }
                    }
                }
            } catch {
                logger.error("cannot monitor a cluster's creation", metadata: ["error": "\(error)"])
            }
            usleep(isAwaited ? 100_000 : 500_000)
        }
    }

    /// A cluster from before versions were recorded has proved to run on the default one.
    private func noteMajorVersion(of cluster: ClusterRecord) throws {
        guard cluster.majorVersion == nil, let version = try setup.installed(cluster.engine, nil).majorVersion
        else { return }
        try setup.metadata.noteMajorVersion(version, cluster: cluster.id)
        try setup.saveCopies()
    }

    /// Records in the metadata that the instance has filled the volume. The caller holds `commandLock`.
    private func noteCreation(of cluster: ClusterRecord, end: LSN) throws {
        // `setGlobalPart` may have replaced the volume since the record was read.
        guard try setup.metadata.cluster(cluster.id)?.volume == cluster.volume else { return }
        CrashPoint.pass("volume-filled")
        try setup.metadata.setState(.available, cluster: cluster.id, start: end)
        CrashPoint.pass("cluster-filled")
        try setup.saveRoles()
        for reader in try setup.metadata.instances(of: cluster.id) where reader.id != cluster.writer && reader.isRunning
        {
            try adopt(reader)
        }
    }

    /// Gives a cluster a fresh volume in place of one that is neither empty nor filled.
    ///
    /// - Parameter replaced: when it last got one
    private func repeatCreation(
        of cluster: ClusterRecord, after volume: String, _ replaced: inout ContinuousClock.Instant?
    ) throws {
        if "\(cluster.volume)" == volume {
            // Removed volumes pile up while a zone is down. Each of them delays the next, beyond the first few.
            let pause = Duration.seconds(10 * max(0, try setup.metadata.removedVolumes().count - 3))
            if let replaced, .now < replaced + pause { return }
            replaced = .now
            logger.notice("restarting cluster creation on a new volume", metadata: ["cluster": "\(cluster.id)"])
            try setup.replaceIncompleteVolume(of: cluster.id)
            try setup.saveRoles()
        }
        try exclusively {
            if let writer = try setup.metadata.instance(cluster.writer), writer.isRunning { try adopt(writer) }
        }
    }
}
