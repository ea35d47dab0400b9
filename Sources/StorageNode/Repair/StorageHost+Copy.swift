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

    /// Queues a copy of a segment. The caller has set `isWithdrawn`, which is cleared when the copy succeeds or fails.
    func startCopy(_ id: SegmentID, from node: NodeID, isRepair: Bool = false) {
        state.withLock { $0.copies.add(id, from: node, isRepair: isRepair) }
        copyNext()
    }

    /// Copies on a thread of its own, and goes on with the next segment.
    private func copyNext() {
        guard !isStopping, let (id, node) = state.withLock({ $0.copies.next() }) else {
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
        guard let segment = state.withLock({ $0.segments[id].flatMap { $0.isWithdrawn ? $0 : nil } }) else { return }
        do {
            try copySegment(segment, from: node)
            logger.notice("segment copied", metadata: ["segment": "\(id)", "from": "\(node)"])
        } catch {
            guard !isStopping else { return }
            logger.error("cannot copy segment", metadata: ["segment": "\(id)", "from": "\(node)", "error": "\(error)"])
            state.withLock { state in
                if state.segments[id] === segment, segment.machine.hasBacklog(over: configuration.layerBytes) {
                    forgetBacklog(of: segment, in: &state)
                }
            }
            // A segment that was in service serves reads again, including of parts dropped from memory meanwhile.
            do { try returnToService(segment, patience: 1) } catch {
                state.withLock { _ in segment.isWithdrawn = false }
            }
            noteTrouble(id, segment.layers, error)
        }
    }

    private func ask(_ call: ServiceCall, of node: NodeID) throws -> ByteBuffer {
        if nodes.contains(node) { return try answer(call) }
        return try links.call(call, node: node)
    }

    private func copySegment(_ segment: HostedSegment, from node: NodeID) throws {
        let id = segment.id
        let (missed, isRepair) = state.withLock { state in
            segment.awaitsCopy = false
            let missed = max(exchange(&segment.passedOver, with: .zero), segment.machine.lastHoleEnd ?? .zero)
            return (missed, state.unrepaired.contains(id) || segment.lacksLayers)
        }
        awaitMergeStep(of: id)
        // The parts before the hole would pin the journal for the whole copy. A failure here is no reason not to copy.
        if !isRepair {
            var reader = PayloadReader(of: id)
            while (try? cutAlone(segment, &reader)) == true {}
        }
        let own = state.withLock { _ in segment.machine.floor }
        func layers(upTo lsn: LSN) throws -> ByteBuffer {
            try ask(.layers(volume: id.volume, group: id.group, node: node, atLeast: lsn), of: node)
        }
        // Prefer layers that include all missing parts. Otherwise peers may cut those during the copy, forcing another
        // copy. The request can fail, since the parts may never become history.
        let whole = missed > own.previous ? try? layers(upTo: missed) : nil
        // A floor may lie beyond its last part, where the VDL was. A peer with a lower floor may never get there: if a
        // takeover has annulled the next part, it has no more to put into layers until the group is written to again.
        var answer = try whole ?? layers(upTo: own.previous)
        guard let copy: UInt64 = answer.readLittle(), let floor = Floor(readingFrom: &answer) else {
            throw CallFailure("the peer's answer is malformed")
        }
        var description = try SegmentDescription(decoding: &answer)
        description.layeredLSN = max(description.layeredLSN, own.lsn)
        let importer = try segment.layers.importer(description, mayUse: leavesRoomForCuts)
        while let (layer, offset) = importer.wanted {
            guard !isStopping else { throw CallFailure("the process is stopping") }
            do {
                let bytes = try ask(
                    .layerContent(copy: copy, layer: layer, offset: offset, count: Self.copyBytes), of: node)
                guard bytes.readableBytes > 0 else { throw CallFailure("the peer's layer \(layer) is too short") }
                try importer.append(bytes)
            } catch let failure as CallFailure where LayerStoreError.isDamage(failure.description) {
                guard try importer.appendOwn(count: Int(Self.copyBytes)) else { throw failure }
            }
        }
        try importer.finish()
        state.withLock { state in
            state.unrepaired.remove(id)
            // A node that has been restarted meanwhile has seen the layers that were exchanged.
            guard state.segments[id] === segment else { return }
            state.repaired[id.node, default: 0] += 1
            (segment.suspects, segment.cleared) = ([], [])
            segment.isBacklogged = false
            withMachine(id, in: &state) { machine, actions in
                if floor.lsn > machine.complete {
                    _ = machine.installSnapshot(floor, into: &actions)
                } else {
                    _ = machine.layered(upTo: floor.lsn, into: &actions)
                }
            }
        }
        try returnToService(segment)
    }

    /// Returns a segment to service, after cutting layers of the parts that were dropped from memory meanwhile and are
    /// only in its journal.
    ///
    /// - Parameter patience: how many times to wait for missing parts or a VDL update, which may still be in flight
    private func returnToService(_ segment: HostedSegment, patience: Int = 20) throws {
        var (patience, reader) = (patience, PayloadReader(of: segment.id))
        while true {
            settle()
            // This waits for a flush under way as well: the new floor is in force only after it.
            recycleJournal()
            let excess = excessDeltas(of: segment)
            let isBehind = state.withLock { _ in
                segment.excusedDeltas = excess
                // The floor may stay below the tail's drop point forever, if there is no part in between.
                segment.isWithdrawn = patience > 0 && !segment.isReleased && segment.mayLackPayloads
                return segment.isWithdrawn
            }
            guard isBehind, !isStopping else { return }
            if try cutAlone(segment, &reader) { continue }
            patience -= 1
            usleep(100_000)
        }
    }

    /// For segments whose parts were dropped from memory during replay. The caller has set `isWithdrawn`.
    func returnToService(inBackground segments: [HostedSegment]) {
        guard !segments.isEmpty else { return }
        startWork("copy") { [self] in
            for segment in segments where !isStopping {
                do { try returnToService(segment) } catch {
                    logger.error(
                        "segment cannot catch up", metadata: ["segment": "\(segment.id)", "error": "\(error)"])
                    state.withLock { _ in segment.isWithdrawn = false }
                    noteTrouble(segment.id, segment.layers, error)
                }
            }
        }
    }
}
