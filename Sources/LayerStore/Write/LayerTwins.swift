// SPDX-License-Identifier: Apache-2.0

internal import LayerCore
internal import VolumeModel

/// Stores that hold the same layers, each under numbers of its own: the nodes of one host, as a rule.
///
/// Layers are read, merged and compressed once; each store seals and writes it, and lists it in its own manifest. The
/// stores stay independent: one that fails is left unchanged, and the others continue.
struct LayerTwins {
    private struct Member {
        let store: LayerStore
        /// Maps the first store's layer numbers to this store's.
        let numbers: [UInt32: UInt32]
    }

    private let members: [Member]
    private let pins: () -> [LSN]
    private let mayUse: ((UInt64) -> Bool)?

    /// - Parameters:
    ///   - set: the first store's
    ///   - others: those whose layers differ are left out
    ///   - end: deltas after it do not matter; they may be cut at any time
    ///   - pins: the LSNs that are currently pinned, in any of the stores
    ///   - mayUse: as in `LayerWriter`
    init(
        _ first: LayerStore, _ set: LayerSet, _ others: [LayerStore], through end: LSN, pins: @escaping () -> [LSN],
        mayUse: ((UInt64) -> Bool)?
    ) {
        self.pins = pins
        self.mayUse = mayUse
        let own = Dictionary(uniqueKeysWithValues: set.all.map { ($0.layer.number, $0.layer.number) })
        members =
            [Member(store: first, numbers: own)]
            + others.compactMap { store in
                store.current.numbers(asIn: set, through: end).map { Member(store: store, numbers: $0) }
            }
    }

    /// - Throws: if the first store cannot write
    func newWriter() throws -> TwinWriter {
        let writers = try [members[0].store.newWriter()] + members.dropFirst().map { try? $0.store.newWriter() }
        for writer in writers { writer?.mayUse = mayUse }
        return TwinWriter(writers)
    }

    /// Commits the new layers in every store that wrote all of them. A failure of the first store is thrown; any other
    /// store that fails is skipped.
    ///
    /// - Parameters:
    ///   - made: for each layer, one per store; nil for a store that could not write it
    ///   - change: receives the new layers and a mapping from the first store's layer numbers to this store's
    func commit(
        _ made: [[LiveLayer?]], _ change: (inout LayerSet, [LiveLayer], ([UInt32]) -> Set<UInt32>) throws -> Void
    ) throws {
        for (place, member) in members.enumerated() {
            let own = made.compactMap { $0[place] }
            guard own.count == made.count else {
                member.store.discard(own)
                continue
            }
            do {
                if !own.isEmpty { try member.store.syncDirectory() }
                try member.store.commit(keeping: pins) { set in
                    try change(&set, own) { numbers in Set(numbers.compactMap { member.numbers[$0] }) }
                }
            } catch {
                guard place > 0 else {
                    discard(made)
                    throw error
                }
                member.store.discard(own)
            }
        }
    }

    func discard(_ made: [[LiveLayer?]]) {
        for (place, member) in members.enumerated() { member.store.discard(made.compactMap { $0[place] }) }
    }
}

/// Writes one layer to several stores. A failure of the first store is thrown; any other store that fails is dropped.
final class TwinWriter {
    private var writers: [LayerWriter?]

    fileprivate init(_ writers: [LayerWriter?]) { self.writers = writers }

    /// Bytes of one file so far: they are all of the same length.
    var bytes: UInt64 { writers[0]?.bytes ?? 0 }

    func append(_ chunk: PlainChunk) throws {
        let stored = StoredChunk(chunk)
        _ = try each { try $0.append(stored) }
    }

    /// Ends the layer: one for each store, nil for those that have failed.
    func finish(_ layer: LayerDescriptor) throws -> [LiveLayer?] { try each { try $0.finish(layer) } }

    private func each<Made>(_ body: (LayerWriter) throws -> Made) throws -> [Made?] {
        try writers.indices.map { place -> Made? in
            do { return try writers[place].map(body) } catch {
                guard place > 0 else { throw error }
                writers[place] = nil
                return nil
            }
        }
    }
}

extension LayerSet {
    /// Maps the layer numbers of `other` to this set's. Nil unless the sets have the same layers up to `end`.
    fileprivate func numbers(asIn other: LayerSet, through end: LSN) -> [UInt32: UInt32]? {
        let (ours, theirs) = (all(through: end), other.all(through: end))
        guard ours.count == theirs.count, layeredLSN >= end, retiredLSN == other.retiredLSN else { return nil }
        var numbers: [UInt32: UInt32] = [:]
        for (our, their) in zip(ours, theirs) {
            var renumbered = our.layer
            renumbered.number = their.layer.number
            guard renumbered == their.layer, our.file.damage == nil else { return nil }
            numbers[their.layer.number] = our.layer.number
        }
        return numbers
    }
}
