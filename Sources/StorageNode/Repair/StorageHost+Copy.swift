// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Foundation
internal import LayerCore
internal import LayerStore
internal import Locks
internal import Logging
internal import NIOCore
internal import SegmentCore
internal import StorageWire
internal import Synchronization
internal import VolumeModel

/// Copying a segment's layers from a peer: for a node too far behind for gossip, and for damaged layers.
///
/// The peer's layers replace all of the segment's own. They must hold every part that those did, because what lies
/// below the segment's floor is in layers only.
extension StorageHost {
    private static let copyBytes: UInt32 = 1 << 20
    private static let copiesMax = 16
    private static let copyIdleNanoseconds: Int64 = 120_000_000_000

    /// Queues a copy of a segment. The caller has set `isCopying`, which is cleared when the copy succeeds or fails.
    func startCopy(_ id: SegmentID, from node: NodeID, isRepair: Bool = false) {
        state.withLock { $0.copies.add(id, from: node, isRepair: isRepair) }
        copyNext()
    }

    /// Copies on a thread of its own, and goes on with the next segment.
    private func copyNext() {
        guard !isStopping.load(ordering: .acquiring), let (id, node) = state.withLock({ $0.copies.next() }) else {
            return
        }
        startWork("copy") { [self] in
            copy(id, from: node)
            state.withLock { $0.copies.ended(id) }
            copyNext()
        }
    }

    private func copy(_ id: SegmentID, from node: NodeID) {
        // The segment may have been replaced by an instance that needs no copy.
        guard let segment = state.withLock({ $0.segments[id].flatMap { $0.isCopying ? $0 : nil } }) else { return }
        do {
            try copySegment(id, segment, from: node)
            logger.notice("segment copied", metadata: ["segment": "\(id)", "from": "\(node)"])
        } catch {
            guard !isStopping.load(ordering: .acquiring) else { return }
            logger.error("cannot copy segment", metadata: ["segment": "\(id)", "from": "\(node)", "error": "\(error)"])
            // A segment that was in service serves reads again, including of parts dropped from memory meanwhile.
            try? endCopy(of: id, segment, patience: 1)
            state.withLock { _ in segment.isCopying = false }
            noteTrouble(id, segment.layers, error)
        }
    }

    private func ask(_ call: ServiceCall, of node: NodeID) throws -> ByteBuffer {
        if nodes.contains(node) { return try answer(call) }
        return try links.call(call, node: node)
    }

    private func copySegment(_ id: SegmentID, _ segment: HostedSegment, from node: NodeID) throws {
        let passedOver = state.withLock { _ in
            segment.awaitsCopy = false
            return exchange(&segment.passedOver, with: .zero)
        }
        // Wait for the current merge step, which may include this segment. Later steps skip it.
        mergeStep.withLock { _ in }
        let own = state.withLock { _ in segment.machine.floor }
        func layers(upTo lsn: LSN) throws -> ByteBuffer {
            try ask(.layers(volume: id.volume, group: id.group, node: node, atLeast: lsn), of: node)
        }
        // Prefer layers that include the skipped parts. Otherwise peers may cut those during the copy, forcing another
        // copy. The request can fail, since the parts may never become history.
        let whole = passedOver > own.previous ? try? layers(upTo: passedOver) : nil
        // A floor may lie beyond its last part, where the VDL was. A peer with a lower floor may never get there: if a
        // takeover has annulled the next part, it has no more to put into layers until the group is written to again.
        var answer = try whole ?? layers(upTo: own.previous)
        guard let copy: UInt64 = answer.readLittle(), let floor = Floor(readingFrom: &answer) else {
            throw CallFailure("the peer's answer is malformed")
        }
        var description = try SegmentDescription(decoding: &answer)
        description.layeredLSN = max(description.layeredLSN, own.lsn)
        let importer = try segment.layers.importer(description)
        while let (layer, offset) = importer.wanted {
            guard !isStopping.load(ordering: .acquiring) else { throw CallFailure("the process is stopping") }
            let bytes = try ask(
                .layerContent(copy: copy, layer: layer, offset: offset, count: Self.copyBytes), of: node)
            guard bytes.readableBytes > 0 else { throw CallFailure("the peer's layer \(layer) is too short") }
            try importer.append(bytes)
        }
        try importer.finish()
        state.withLock { state in
            state.unrepaired.remove(id)
            // A node that has been restarted meanwhile has seen the layers that were exchanged.
            guard state.segments[id] === segment else { return }
            state.repaired[id.node, default: 0] += 1
            segment.isBacklogged = false
            withMachine(id, in: &state) { machine, actions in
                if floor.lsn > machine.complete {
                    _ = machine.installSnapshot(floor, into: &actions)
                } else {
                    _ = machine.layered(upTo: floor.lsn, into: &actions)
                }
            }
        }
        try endCopy(of: id, segment)
    }

    /// Returns a segment to service, after cutting layers of the parts that were dropped from memory meanwhile and are
    /// only in its journal.
    ///
    /// - Parameter patience: how many times to wait for missing parts or a VDL update, which may still be in flight
    private func endCopy(of id: SegmentID, _ segment: HostedSegment, patience: Int = 20) throws {
        var patience = patience
        while true {
            settle()
            // This waits for a flush under way as well: the new floor is in force only after it.
            recycleJournal()
            let isBehind = state.withLock { _ in
                // The floor may stay below the tail's drop point forever, if there is no part in between.
                segment.isCopying = patience > 0 && !segment.isReleased && segment.mayLackPayloads
                return segment.isCopying
            }
            guard isBehind, !isStopping.load(ordering: .acquiring) else { return }
            if let draft = try draftLayer(id, segment), try cutLayer(id, segment, draft) { continue }
            patience -= 1
            usleep(100_000)
        }
    }

    /// Runs `endCopy` for segments whose parts were dropped from memory during replay. The caller has set `isCopying`.
    func endCopies(of segments: [HostedSegment]) {
        guard !segments.isEmpty else { return }
        startWork("copy") { [self] in
            for segment in segments where !isStopping.load(ordering: .acquiring) {
                do { try endCopy(of: segment.id, segment) } catch {
                    logger.error(
                        "segment cannot catch up", metadata: ["segment": "\(segment.id)", "error": "\(error)"])
                    state.withLock { _ in segment.isCopying = false }
                    noteTrouble(segment.id, segment.layers, error)
                }
            }
        }
    }

    // MARK: - The peer's side

    /// Reads a range of a layer for a copy in progress.
    func readCopy(_ copy: UInt64, layer: UInt32, offset: UInt64, count: UInt32) throws -> ByteBuffer {
        let export = state.withLock { state in
            state.exports[copy]?.used = bx_monotonic_ns()
            return state.exports[copy]
        }
        guard let export else { throw CallFailure("segment copy \(copy) has expired") }
        return try blaming(export.id, export.layers) {
            try export.content.read(layer: layer, offset: offset, count: Int(min(count, 8 << 20)))
        }
    }

    /// Starts a repair of any damage that `body` finds. The damage is attributed to the segment being read, not to a
    /// copy's destination, which may also be on this host.
    ///
    /// - Parameter layers: pass these if they may predate a restart of the node, which may since have merged their
    ///   files away
    func blaming<T>(_ id: SegmentID, _ layers: LayerStore? = nil, _ body: () throws -> T) throws -> T {
        do { return try body() } catch let error as LayerStoreError {
            if let layers { noteTrouble(id, layers, error) } else { noteDamage(id, error) }
            throw CallFailure("\(id): \(error)")
        }
    }

    /// A copy holds its layers' files open, also those that have been compacted since.
    func endIdleCopies() {
        let limit = bx_monotonic_ns() - Self.copyIdleNanoseconds
        endingCopies { state in state.exports = state.exports.filter { $0.value.used > limit } }
    }

    /// Runs `body` under the state lock, and releases the exports that it removes only afterwards. Closing their
    /// unlinked files can free gigabytes, and commits must not wait for that.
    func endingCopies<Result: Sendable>(_ body: (inout State) -> Result) -> Result {
        let (exports, result) = state.withLock { state in (state.exports, body(&state)) }
        return withExtendedLifetime(exports) { result }
    }

    func beginCopy(_ id: SegmentID, atLeast: LSN) throws -> ByteBuffer {
        for _ in 0..<10 {
            cutLayers(GroupKey(volume: id.volume, group: id.group))
            guard let segment = settledSegment(id) else { continue }
            let export = try segment.layers.export()
            let begun = endingCopies { state -> (UInt64, Floor)? in
                // Layers are cut before the machine hears of it: only a moment when both agree will do.
                guard state.segments[id] === segment, export.description.layeredLSN == segment.machine.floor.lsn,
                    segment.machine.floor.lsn >= atLeast
                else { return nil }
                state.lastConnection += 1
                state.exports[state.lastConnection] = (id, segment.layers, export, bx_monotonic_ns())
                // Finished copies are not marked as such, but they receive no more requests.
                while state.exports.count > Self.copiesMax,
                    let idlest = state.exports.min(by: { $0.value.used < $1.value.used })?.key
                {
                    state.exports[idlest] = nil
                }
                return (state.lastConnection, segment.machine.floor)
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
