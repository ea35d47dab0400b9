// SPDX-License-Identifier: Apache-2.0

internal import Backup
internal import Engines
internal import VolumeDriver
internal import VolumeModel

/// Choosing the volume and the LSN of a ``VolumeExport``.
extension Supervisor {
    func place(of command: VolumeCommand) throws -> VolumeExport.Place {
        // Only the control plane exports for a replica.
        let id = try command.isForReplica == true ? clusterID(command.cluster) : clusterID(typed: command.cluster)
        let cluster = try cluster(id)
        try cluster.checkIsFilled()
        let volume = try setup.metadata.volume(of: cluster)
        if let obstacle = setup.keyObstacle(to: cluster) { throw obstacle }
        let lsn = try command.at ?? (command.isForReplica == true ? startPoint(of: cluster) : newestPoint(of: cluster))
        return VolumeExport.Place(
            volume: "\(volume.id)", lsn: lsn, chunkBytes: volume.chunkBytes, engine: cluster.engine,
            configuration: try setup.base("backup"))
    }

    /// An LSN that covers all acknowledged commits.
    func newestPoint(of cluster: ClusterRecord) throws -> UInt64 {
        let reader = try setup.reader(of: cluster.volume)
        defer { reader.close() }
        return try reader.tail(reaching: backups.durableEnd(of: cluster.volume, told: durableEnd(of: cluster))).lsn
            .value
    }

    /// Finds the start LSN as a reader does, but fails if it is inexact: a reader is soon remounted, whereas a copy
    /// would stay wrong.
    private func startPoint(of cluster: ClusterRecord) throws -> UInt64 {
        guard let writer = try setup.metadata.instance(cluster.writer) else {
            throw RegionError("the cluster \(cluster.id) has no writer", remedy: "add an instance to it")
        }
        var replica = try setup.instance(writer).engine
        let source = ReplicationSource(host: replica.host, port: replica.port)
        replica.replication?.source = source
        let point = try replica.adapter.startPoint(mustBeExact: true) {
            let found = try client(forWriterOf: cluster.id).send(AdminRequest(.instances), timeoutSeconds: 2).process
            guard let vdl = found?.instances.first(where: { $0.id == writer.id })?.driver?.vdl else {
                throw RegionError("\(writer.id) did not report the end of its log", remedy: "this will be retried")
            }
            return vdl
        }
        return try point?.found ?? newestPoint(of: cluster)
    }
}
