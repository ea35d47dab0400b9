// SPDX-License-Identifier: Apache-2.0

internal import LayerCore
internal import LogWire
package import NIOCore
package import VolumeModel

/// Delta layers before they are sealed and written.
///
/// A host's nodes at the same log position share a draft, since the work is the same. Each seals it under its own key.
package struct LayerDraft {
    fileprivate struct Layer {
        var descriptor: LayerDescriptor
        var chunks: [StoredChunk]
    }

    /// The position that a store must be at to use the draft.
    fileprivate let layeredLSN: LSN
    fileprivate let previousEnd: LSN
    fileprivate let layers: [Layer]
    /// The store's position afterwards.
    package let end: LSN
    fileprivate let lastEnd: LSN
}

extension LayerStore {
    /// Makes layers of the next batches; on return they are durable, and what the journal and the tail hold of them may
    /// go.
    ///
    /// Batches must be final: at or below what a write quorum is known to hold, never something a recovery could annul.
    /// - Parameters:
    ///   - batches: the group's parts in order, opened; those that the layers have already are skipped
    ///   - upTo: the LSN that the group is complete to; it may lie above the last batch's end, since other groups
    ///     advance the log too. Ignored if it is below what is layered.
    /// - Throws: `brokenChain`, `badRecord`, `system`; nothing changed then, and no file is left.
    package func cut(batches: [(BatchHeader, ByteBuffer)], upTo: LSN) throws {
        try cut(draft(batches: batches, upTo: upTo))
    }

    /// Sorts the batches into layers; see `cut(batches:upTo:)`. Writes nothing.
    package func draft(batches: [(BatchHeader, ByteBuffer)], upTo: LSN) throws -> LayerDraft {
        let now = current
        var layers: [LayerDraft.Layer] = []
        var chunks: [StoredChunk] = []
        do {
            let (end, lastEnd) = try now.writeDeltas(
                of: batches, upTo: upTo, deltaBytes: limits.deltaBytes, emit: { chunks.append(StoredChunk($0)) },
                finish: { layers.append(.init(descriptor: $0, chunks: exchange(&chunks, with: []))) })
            return LayerDraft(
                layeredLSN: now.layeredLSN, previousEnd: now.previousEnd, layers: layers, end: end, lastEnd: lastEnd)
        } catch LayerCoreError.brokenChain(let expected, let found) {
            throw LayerStoreError.brokenChain(expected: expected, found: found)
        } catch LayerCoreError.badRecord(let trouble) {
            throw LayerStoreError.badRecord(trouble)
        }
    }

    /// Writes the layers of a draft; durable on return.
    /// - Throws: `brokenChain` if the store is at another position, `system`; nothing changed then, and no file is
    ///   left.
    package func cut(_ draft: LayerDraft) throws {
        var made: [LiveLayer] = []
        do {
            for layer in draft.layers { made.append(try write(layer)) }
            guard draft.end > draft.layeredLSN else { return }
            if !made.isEmpty { try syncDirectory() }
            try commit { set in
                guard set.previousEnd == draft.previousEnd, set.layeredLSN == draft.layeredLSN else {
                    throw LayerStoreError.brokenChain(expected: set.previousEnd, found: draft.previousEnd)
                }
                set.deltas += made
                set.layeredLSN = draft.end
                set.previousEnd = draft.lastEnd
            }
        } catch {
            discard(made)
            throw error
        }
    }

    private func write(_ draft: LayerDraft.Layer) throws -> LiveLayer {
        let writer = try newWriter()
        for chunk in draft.chunks { try writer.append(chunk) }
        return try writer.finish(draft.descriptor)
    }
}
