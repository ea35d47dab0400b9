// SPDX-License-Identifier: Apache-2.0

package import LayerStore
package import VolumeModel

/// How processes prove who they are to each other.
package enum TransportSecurity: Sendable, Hashable {
    /// No TLS: for tests over loopback only.
    case plain
    /// Both sides present a client certificate issued by the authority. The values are paths of PEM files.
    case mutual(certificateFile: String, keyFile: String, authorityFile: String)
}

/// Where a storage process listens and which nodes it hosts.
package struct PeerAddress: Sendable, Hashable, Codable {
    package var nodes: [NodeID]
    package var host: String
    package var port: Int

    package init(nodes: [NodeID], host: String, port: Int) {
        self.nodes = nodes
        self.host = host
        self.port = port
    }
}

extension NodeID: Codable {
    package init(from decoder: any Decoder) throws {
        let text = try decoder.singleValueContainer().decode(String.self)
        guard let id = NodeID(text) else {
            throw DecodingError.dataCorrupted(
                .init(
                    codingPath: decoder.codingPath, debugDescription: "\(text) is not a node name such as a1 or b2"
                ))
        }
        self = id
    }

    package func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        try container.encode(description)
    }
}

package struct StorageHostConfiguration: Sendable {
    /// The host's journal and its nodes' segments live here.
    package var directory: String
    package var nodes: [NodeID]
    /// Every storage process of the region, this one included.
    package var peers: PeerDirectory
    /// Nodes whose segments do not live in `directory`, and where they do.
    package var nodeDirectories: [NodeID: String] = [:]
    package var listenHost: String
    package var listenPort: Int
    package var security: TransportSecurity
    /// Bytes of a group's tail that start a layer, as estimated after decompression.
    package var layerBytes = 16 << 20
    /// Such bytes of all tails beyond which appends wait for the layers.
    package var tailBytesMax = 64 << 20
    /// The same for volumes that hold little of it, which should not wait for another's bulk load.
    var tailBytesCeiling: Int { tailBytesMax / 2 * 3 }
    /// Delta layers of a segment beyond which a new one waits for merging.
    package var deltasMax = 192
    /// The longest such wait, for each delta too many.
    package var delayMillisecondsPerDelta = 20
    /// Everything on disk is authenticated once in this time, unless it is more than a TiB.
    package var scrubSeconds = 6 * 3600
    /// History older than this many log bytes is merged away, unless a mount reads there.
    package var historyBytes: UInt64 = 1 << 30
    /// Collect from the start on, without waiting for mounts of an earlier run: for tests.
    package var startsWithoutPins = false
    /// Ticks (100 ms) per round. In a round, each segment gossips at least once and is checked for garbage.
    package var roundTicks = 3000
    /// How often a directory that is written to begins a generation of its `Lineage`. A shorter rollback may go
    /// unnoticed.
    package var generationMilliseconds: Int32 = 10_000
    /// A node on a disk of its own is taken out if one file operation takes this long.
    package var diskTimeoutSeconds = 20
    /// Size of one journal file.
    package var journalFileBytes = Journal.fileBytes
    /// The most journal files retained for nodes that are out or for idle groups.
    package var journalFilesMax = 16
    /// For tests.
    package var onLayerStep: LayerStore.StepHook?

    package init(
        directory: String, nodes: [NodeID], peers: PeerDirectory, listenHost: String, listenPort: Int,
        security: TransportSecurity
    ) {
        self.directory = directory
        self.nodes = nodes
        self.peers = peers
        self.listenHost = listenHost
        self.listenPort = listenPort
        self.security = security
    }
}
