// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import LayerStore
internal import Locks
internal import NIOCore
internal import SegmentCore
internal import StorageWire
internal import VolumeModel

/// Serving a segment's layers to a peer or a backup that copies them.
extension StorageHost {
    private static let exportsMax = 16
    private static let exportIdleNanoseconds: Int64 = 120_000_000_000

    /// Reads a range of a layer for a copy in progress.
    func readExport(_ copy: UInt64, layer: UInt32, offset: UInt64, count: UInt32) throws -> ByteBuffer {
        let export = state.withLock { state in
            state.exports[copy]?.used = bx_monotonic_ns()
            return state.exports[copy]
        }
        guard let export else { throw CallFailure("segment copy \(copy) has expired") }
        return try blaming(export.id, export.layers) {
            try export.content.read(layer: layer, offset: offset, count: Int(min(count, 8 << 20)))
        }
    }

    /// An export holds its layers' files open, also those that have been compacted since.
    func endIdleExports() {
        let limit = bx_monotonic_ns() - Self.exportIdleNanoseconds
        releasingExports { state in state.exports = state.exports.filter { $0.value.used > limit } }
    }

    /// Runs `body` under the state lock, and releases the exports that it removes only afterwards. Closing their
    /// unlinked files can free gigabytes, and commits must not wait for that.
    func releasingExports<Result: Sendable>(_ body: (inout State) -> Result) -> Result {
        let (exports, result) = state.withLock { state in (state.exports, body(&state)) }
        return withExtendedLifetime(exports) { result }
    }

    /// A segment that awaits repair. Its peers may be damaged too, and need its sound chunks.
    private func damagedSegment(_ id: SegmentID) -> HostedSegment? {
        state.withLock { $0.isReady(id.node) && $0.unrepaired.contains(id) ? $0.segments[id] : nil }
    }

    func beginExport(_ id: SegmentID, atLeast: LSN) throws -> ByteBuffer {
        for attempt in 0..<10 {
            // On a slow disk, one node after another would outlast the caller's patience on every attempt.
            let hasAdvanced = cutLayers(id.groupKey, inParallel: true)
            // The last parts may not be known to be durable yet.
            if attempt > 0, !hasAdvanced { rest(milliseconds: 20) }
            guard let segment = servingSegment(id) ?? damagedSegment(id) else { continue }
            let export = segment.layers.export()
            let begun = releasingExports { state -> (UInt64, Floor)? in
                // Layers are cut before the machine hears of it: only a moment when both agree will do.
                guard state.segments[id] === segment, export.description.layeredLSN == segment.machine.floor.lsn,
                    segment.machine.floor.lsn >= atLeast
                else { return nil }
                // Not a counter: a reader may outlive this process, and would get another segment from the next one.
                let copy = UInt64.random(in: 1...UInt64.max)
                state.exports[copy] = (id, segment.layers, export, bx_monotonic_ns())
                // Finished copies are not marked as such, but they receive no more requests.
                while state.exports.count > Self.exportsMax,
                    let idlest = state.exports.min(by: { $0.value.used < $1.value.used })?.key
                {
                    state.exports[idlest] = nil
                }
                return (copy, segment.machine.floor)
            }
            guard let (copy, floor) = begun else { continue }
            var answer = ByteBuffer()
            answer.writeLittle(copy)
            floor.write(to: &answer)
            export.description.encode(into: &answer)
            return answer
        }
        throw CallFailure("\(id) does not have layers up to \(atLeast)")
    }
}
