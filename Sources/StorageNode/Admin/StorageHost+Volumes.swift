// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Foundation
internal import Glibc
internal import LayerCore
internal import LayerStore
internal import Locks
internal import Logging
internal import NIOCore
internal import Synchronization
package import VolumeModel

/// Permanent removal of volumes, which frees their space.
///
/// A volume's name is durably added to the list of removed volumes before any of its data is deleted. From then on, its
/// journal entries are not replayed and no message creates a segment for it. Directories left by a crash or an
/// unavailable disk are deleted when the host or node restarts. Names are never reused, so the list only grows, by 21
/// bytes per volume.
extension StorageHost {
    /// Reads the list, a text file with one volume per line.
    ///
    /// - Throws: if the list exists but is unreadable; treating it as empty would let replay resurrect its volumes
    static func removedVolumes(in path: String) throws(StorageFailure) -> Set<VolumeID> {
        guard let text = try DeviceRead.fresh(path, count: .max, patching: .never) else { return [] }
        let lines = String(buffer: text).split(separator: "\n")
        return Set(lines.compactMap { VolumeID(text: String($0)) })
    }

    var removedVolumesFile: String { "\(configuration.directory)/removed-volumes" }

    /// Deletes a volume from all of this host's nodes, including those that are down. Idempotent.
    ///
    /// - Throws: if some data could not be deleted; the volume stays removed, and the caller should retry
    package func removeVolume(_ volume: VolumeID) throws {
        try noteRemoval(of: volume)
        // Returned so that their memory is freed after the lock, which other volumes' commits take.
        _ = releasingExports { state in
            let segments = state.segments.filter { $0.key.volume == volume }
            for id in segments.keys { state.removeSegment(id) }
            for key in state.tails.keys where key.volume == volume { state.tails[key] = nil }
            // These hold files open.
            for node in state.abandoned.keys {
                state.abandoned[node]?.removeAll { $0.identity.volume == volume }
            }
            for (copy, export) in state.exports where export.id.volume == volume { state.exports[copy] = nil }
            state.queue.removeAll { $0.segment.volume == volume }
            state.pins.release(volume)
            state.locked.remove(volume)
            return segments
        }
        recycleJournal()
        for node in nodes { disk(of: node).removeTree(volumeDirectory(volume, of: node)) }
        for node in nodes {
            let path = volumeDirectory(volume, of: node)
            guard disk(of: node).lacks(path) else {
                throw StorageFailure("remove \(node)'s copy of \(volume)", path: path, errno: ENOTEMPTY)
            }
        }
    }

    private func noteRemoval(of volume: VolumeID) throws {
        try creating.withLock { _ in
            let known = state.withLock { $0.removed }
            guard !known.contains(volume) else { return }
            let text = known.union([volume]).sorted().map { "\($0)\n" }.joined()
            try PrivateFile.write(Data(text.utf8), to: removedVolumesFile)
            state.withLock { _ = $0.removed.insert(volume) }
            logger.notice("volume removed", metadata: ["volume": "\(volume)"])
        }
    }

    /// Removes what is left of volumes that are gone.
    func sweep(_ nodes: [NodeID]) {
        for volume in state.withLock({ $0.removed }) {
            for node in nodes { disk(of: node).removeTree(volumeDirectory(volume, of: node)) }
        }
    }

    func isRemoved(_ volume: VolumeID) -> Bool { state.withLock { $0.removed.contains(volume) } }

    private func volumeDirectory(_ volume: VolumeID, of node: NodeID) -> String { "\(nodeDirectory(node))/\(volume)" }
}
