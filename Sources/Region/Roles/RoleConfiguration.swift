// SPDX-License-Identifier: Apache-2.0

package import Backup
package import Engines
internal import Foundation
package import Keyring
package import StorageNode
package import VolumeModel

/// The settings of one process: a JSON file that the supervisor writes, or for another machine its host.
///
/// Identifiers are written as text (`a1`, `vol-…`), paths are absolute.
package struct RoleConfiguration: Codable, Sendable {
    package static let format = 1

    /// Where the storage nodes of this process keep their journal and segments, and how they are reached.
    package struct Storage: Codable, Hashable, Sendable {
        package var directory: String
        package var nodes: [String]
        /// Nodes that keep their segments elsewhere, and where: absolute paths.
        package var nodeDirectories: [String: String]?
        package var listenHost: String
        package var listenPort: Int
        /// Commits wait once this many bytes of log are not yet in layers. Nil uses the node's default.
        package var journalBytes: Int?
    }

    /// A DB instance whose driver and engine this process runs.
    package struct Instance: Codable, Sendable {
        package var id: String
        package var cluster: String
        package var volume: String
        /// Holds `volume/` and `engine/`.
        package var directory: String
        package var groupBytes: UInt64
        package var chunkBytes: UInt64
        package var cacheBytesMax: UInt64?
        /// Nil: `DriverConfiguration.prefetchBytes`.
        package var prefetchBytes: UInt64?
        /// The six nodes on which the volume is created.
        package var nodes: [String]
        package var engine: EngineSettings
        /// Nil for the writer. Otherwise the LSN of a copy-on-write mount, where 0 means the newest durable LSN. A
        /// reader is a mount whose engine has a replication source.
        package var localAt: UInt64?
        /// Whether the volume may still have to be filled.
        package var mayCreate: Bool
        /// Whether the volume has cloned data that the engine may have yet to take over. Nil means false.
        package var isCloned: Bool?
        /// Whether that data is the cluster's own, up to its last commit. Nil means false.
        package var isUpgrading: Bool?
        /// Whether it is so because an upgrade has failed. Nil means false.
        package var isRollingBack: Bool?
        /// The backup to fill the volume from. Nil for a new database.
        package var origin: RestoreSource?
        /// Incremented to request an engine restart. Nil means 0.
        package var generation: Int?
        /// Whether an unusable master key prevents the instance's start. Nil means false. A running instance continues.
        package var isLocked: Bool?
        /// `ClusterRecord.account`, which another machine maps to a local account. Nil in files from older versions.
        package var account: Int32?
    }

    package enum Part: String, Codable, Sendable { case writer, reader, mount }

    package struct Peer: Codable, Hashable, Sendable {
        package var nodes: [String]
        package var host: String
        package var port: Int
    }

    package struct Key: Codable, Sendable {
        package var volume: String
        package var wrapped: WrappedKey
    }

    package var format = Self.format
    /// The process's name: `storage`, `storage-a`, `instance-demo-1`.
    package var role: String
    package var storage: Storage?
    package var instances: [Instance]
    /// Every storage process of the region.
    package var peers: [Peer]
    package var tls: LocalAuthority.Identity
    package var keyring: String
    package var keys: [Key]
    package var adminSocket: String
    package var lock: String
    package var failureFile: String
    package var shim: String
    package var logLevel: String

    /// Reads a file, refusing one of a newer format.
    package static func load(_ path: String) throws -> RoleConfiguration {
        let configuration: RoleConfiguration = try ConfigurationFile.load(path)
        guard configuration.format == format else {
            throw RegionError(
                "the configuration \(path) has format \(configuration.format), but this version supports \(format)",
                remedy: "use the borealis version it was written for")
        }
        return configuration
    }
}

extension RoleConfiguration.Instance {
    package var part: RoleConfiguration.Part {
        guard localAt != nil else { return .writer }
        return engine.replication?.source == nil ? .mount : .reader
    }
}

extension RoleConfiguration {
    package func peerAddresses() throws -> [PeerAddress] {
        try peers.map { PeerAddress(nodes: try $0.nodes.map(Self.node), host: $0.host, port: $0.port) }
    }

    package var security: TransportSecurity {
        .mutual(certificateFile: tls.certificate, keyFile: tls.key, authorityFile: tls.authority)
    }

    /// - Parameter file: the settings file, reread for unknown volumes because a starting process misses notifications
    package func volumeKeys(keptIn file: String) throws -> VolumeKeys {
        let ring = try LocalKeyring(path: keyring, create: false)
        let pairs = try keys.map { (try Self.volume($0.volume), $0.wrapped) }
        return VolumeKeys(provider: ring, wrapped: Dictionary(pairs) { $1 }) { volume in
            (try? Self.load(file))?.keys.first { $0.volume == "\(volume)" }?.wrapped
        }
    }

    package static func node(_ text: String) throws -> NodeID {
        guard let node = NodeID(text) else {
            throw RegionError("`\(text)` is not a storage node", remedy: "use a zone letter and a number, such as a1")
        }
        return node
    }

    package static func volume(_ text: String) throws -> VolumeID {
        guard let volume = VolumeID(text: text) else {
            throw RegionError("`\(text)` is not a volume ID", remedy: "use vol- followed by 16 hexadecimal digits")
        }
        return volume
    }
}

extension DecodingError {
    /// What is wrong, and where, in one line.
    var readable: String {
        let context: Context
        switch self {
        case .typeMismatch(_, let found), .valueNotFound(_, let found), .dataCorrupted(let found): context = found
        case .keyNotFound(let key, let found): return "\(key.stringValue) is missing at \(Self.place(found))"
        @unknown default: return "\(self)"
        }
        return "\(context.debugDescription) at \(Self.place(context))"
    }

    private static func place(_ context: Context) -> String {
        context.codingPath.isEmpty ? "the top level" : context.codingPath.map(\.stringValue).joined(separator: ".")
    }
}
