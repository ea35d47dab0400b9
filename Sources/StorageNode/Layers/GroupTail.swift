// SPDX-License-Identifier: Apache-2.0

package import LayerCore
internal import Locks
package import NIOCore
internal import SegmentCore
internal import Synchronization
package import VolumeModel

/// The payloads of one protection group that are not in layers yet, shared by the host's nodes of the group.
///
/// Each node has its own copy in the journal and keeps its own account of what it holds (`SegmentMachine`); in memory
/// one copy of the bytes serves them all. Sealed payloads are kept as received, opened ones from the first time that a
/// read or a layer needs them. Thread-safe.
package final class GroupTail: Sendable {
    private struct State {
        /// Sealed payloads by the end of their part.
        var sealed: [UInt64: (header: BatchHeader, payload: ByteBuffer, weight: Int)] = [:]
        var opened: [UInt64: ByteBuffer] = [:]
        /// The index covers (`indexedFrom`, `indexed`].
        var indexedFrom = LSN.zero
        var indexed = LSN.zero
        var index = TailIndex()
        var bytes = 0
        var dropped = LSN.zero
    }

    /// About what a part's bookkeeping takes.
    private static let partBytesMin = 384

    private let state = UnfairMutex(State())
    /// Held while the payloads are cut into layers, and taken before the host's locks.
    let cutting = Mutex<Void>(())
    private let sealer: PartSealer
    let volume: VolumeID
    let group: GroupID

    package init(volume: VolumeID, group: GroupID, sealer: PartSealer) {
        self.volume = volume
        self.group = group
        self.sealer = sealer
    }

    /// About how much memory its parts take once they are opened, bytes.
    var bytes: Int { state.withLock { $0.bytes } }

    /// Payloads up to here were dropped. A node whose layers end earlier may have them only in the journal.
    var dropped: LSN { state.withLock { $0.dropped } }

    /// - Returns: whether the tail was empty before
    @discardableResult
    package func add(_ header: BatchHeader, _ payload: ByteBuffer) -> Bool {
        let opened = header.isEstimateSure ? nil : sealer.openedBytes(of: payload, header)
        let weight = opened.map { max($0, Self.partBytesMin) } ?? header.estimate
        return state.withLock { state in
            let before = state.bytes
            let replaced = state.sealed.updateValue((header, payload, weight), forKey: header.end.value)
            state.bytes += weight - (replaced?.weight ?? 0)
            return before == 0 && state.bytes > 0
        }
    }

    /// About how long a part's records are, in bytes.
    package func weight(of header: BatchHeader) -> Int {
        header.isEstimateSure
            ? header.estimate : state.withLock { $0.sealed[header.end.value]?.weight } ?? header.estimate
    }

    package func payload(_ header: BatchHeader) -> ByteBuffer? {
        state.withLock { state in
            guard let found = state.sealed[header.end.value], found.header == header else { return nil }
            return found.payload
        }
    }

    /// Forgets a part that was refused or annulled.
    package func discard(_ header: BatchHeader) {
        state.withLock { state in
            guard let found = state.sealed[header.end.value], found.header == header else { return }
            state.sealed[header.end.value] = nil
            state.opened[header.end.value] = nil
            state.bytes -= found.weight
            guard header.end > state.indexedFrom, header.end <= state.indexed else { return }
            // The next read rebuilds the index.
            state.index = TailIndex()
            (state.indexedFrom, state.indexed) = (LSN(.max), .zero)
        }
    }

    /// Forgets all parts except `held`.
    package func keep(only held: Set<BatchHeader>) {
        let all = state.withLock { $0.sealed.values.map(\.header) }
        for header in all where !held.contains(header) { discard(header) }
    }

    /// Forgets what the nodes of the host have in layers.
    /// - Returns: frees the memory. That takes tens of milliseconds, so call it without the host's lock.
    package func drop(upTo lsn: LSN) -> @Sendable () -> Void {
        state.withLock { state in
            state.dropped = max(state.dropped, lsn)
            // A node that was down may come back with a floor below this; it starts the index over.
            state.indexedFrom = max(state.indexedFrom, lsn)
            guard state.sealed.keys.contains(where: { $0 <= lsn.value }) else { return {} }
            let (sealed, opened, index) = (state.sealed, state.opened, state.index)
            state.sealed = sealed.filter { $0.key > lsn.value }
            state.opened = opened.filter { $0.key > lsn.value }
            state.bytes = state.sealed.values.reduce(0) { $0 + $1.weight }
            return { withExtendedLifetime((sealed, opened)) { index.drop(through: lsn) } }
        }
    }

    /// The records of a part, or nil if its payload is missing or does not open.
    func open(_ header: BatchHeader) -> ByteBuffer? {
        let (found, known) = state.withLock { ($0.sealed[header.end.value], $0.opened[header.end.value]) }
        guard let found, found.header == header else { return nil }
        if let known { return known }
        guard let plain = sealer.open(found.payload, header) else { return nil }
        state.withLock { if $0.sealed[header.end.value] != nil { $0.opened[header.end.value] = plain } }
        return plain
    }

    /// The records of a part whose payload comes from elsewhere.
    func open(_ payload: ByteBuffer, _ header: BatchHeader) -> ByteBuffer? { sealer.open(payload, header) }

    /// An index of at least all the durable parts of one node. It may include later parts, so readers pass an LSN
    /// limit.
    ///
    /// The nodes of a host share the index though their layers reach to different LSNs. It has no gap, so it is rebuilt
    /// for a node whose parts are not contiguous with the indexed range.
    ///
    /// - Parameter history: given the end of the indexed range, returns the node's floor and its later durable parts in
    ///   order, both as of the same moment
    /// - Throws: if a part cannot be opened, or what `history` throws
    package func index(_ history: (LSN) throws -> (floor: LSN, parts: [BatchHeader])) throws -> TailIndex {
        while true {
            let (index, indexed) = state.withLock { ($0.index, $0.indexed) }
            let (floor, parts) = try history(indexed)
            var isCurrent = state.withLock { state in
                guard state.index === index else { return false }
                guard floor < state.indexedFrom || floor > state.indexed else { return true }
                state.index = TailIndex()
                state.indexedFrom = floor
                state.indexed = floor
                return false
            }
            for header in parts where isCurrent {
                guard let plain = open(header) else {
                    throw CallFailure("cannot decrypt the part of \(volume) \(group) that ends at \(header.end)")
                }
                // Not under the lock that commits take: the index's may be held while a whole layer is dropped.
                index.append(header, plain)
                isCurrent = state.withLock { state in
                    // Another reader may have started over from a lower floor.
                    guard state.index === index else { return false }
                    state.indexed = max(state.indexed, header.end)
                    return true
                }
            }
            if isCurrent { return index }
        }
    }
}

extension BatchHeader {
    fileprivate var batchBytes: Int { Int(clamping: end.value &- start.value) }

    /// About how long the part's records are, in bytes. The batch's length bounds it, and most payloads expand less
    /// than 16-fold.
    fileprivate var estimate: Int { max(Int(payloadBytes), min(batchBytes, 16 * Int(payloadBytes))) }

    /// False if the records may be much longer, since LZ4 reaches 255-fold, or much shorter, since they are one group's
    /// share of the batch. The length must then be read from the payload.
    fileprivate var isEstimateSure: Bool {
        let isAlone = group == .namespace && participants.isEmpty
        return batchBytes <= max((isAlone ? 16 : 3) * Int(payloadBytes), PartSealer.least)
    }
}
