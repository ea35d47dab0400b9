// SPDX-License-Identifier: Apache-2.0

internal import Backup
internal import Engines
internal import Foundation
internal import StorageNode
internal import Synchronization
internal import VolumeDriver
internal import VolumeModel

/// A cluster's files as a tar archive. The supervisor locates them, and the client reads them from the storage nodes.
package final class VolumeExport: Sendable {
    /// The supervisor's response.
    package struct Place: Codable, Sendable {
        var volume: String
        var lsn: UInt64
        var chunkBytes: UInt64
        var engine: EngineKind
        /// The addresses of the storage processes, and a certificate for connecting to them.
        var configuration: RoleConfiguration
    }

    package let lsn: String
    private let reader: VolumeReader
    private let archive: Mutex<VolumeArchive>

    /// - Parameter command: names the cluster, and the LSN or that it is for a replica
    package init(_ command: VolumeCommand, from supervisor: AdminClient) throws {
        let place = try supervisor.send(AdminRequest(.export, volume: command)).required(\.export, "export")
        let reader = try place.configuration.reader(of: RoleConfiguration.volume(place.volume))
        do {
            let view = try VolumeView(reader, at: LSN(place.lsn), chunkBytes: place.chunkBytes)
            let archive = VolumeArchive(view, directory: place.engine.dataDirectory, time: UInt64(time(nil)))
            guard !archive.isEmpty else { throw DriverError("the cluster had no files yet at \(view.lsn)") }
            self.archive = Mutex(archive)
            lsn = "\(view.lsn)"
        } catch {
            reader.close()
            throw RegionError("\(error)", remedy: "see `borealis status`, or choose another LSN")
        }
        self.reader = reader
    }

    deinit { reader.close() }

    /// As `VolumeArchive.next`.
    package func next() throws -> [UInt8]? { try archive.withLock { try $0.next() } }
}

extension RoleConfiguration {
    /// A reader that queries the storage nodes from outside their processes.
    func reader(of volume: VolumeID) throws -> VolumeReader { try VolumeReader(volume: volume, access: remoteAccess()) }

    func remoteAccess() throws -> StorageAccess { .remote(PeerDirectory(try peerAddresses()), security) }
}
