// SPDX-License-Identifier: Apache-2.0

internal import LayerCore
internal import VolumeModel

/// Stores that hold the same layers, each under numbers of its own: the nodes of one host, as a rule.
///
/// What is merged is read, merged and compressed once; each store seals and writes it, and lists it in its own manifest. A
/// store stands by itself all the while: one that fails has made nothing, and the others go on without it.
struct LayerTwins {
    private struct Member {
        let store: LayerStore
        /// Number of a layer of the first store, and of the same one here.
        let numbers: [UInt32: UInt32]
    }

    private let members: [Member]
    private let pins: () -> [LSN]

    /// - Parameters:
    ///   - set: the first store's
    ///   - others: those whose layers differ are left out
    ///   - end: deltas after it do not matter; they may be cut at any time
    ///   - pins: the LSNs that somebody reads at now, in any of the stores
    init(
        _ first: LayerStore, _ set: LayerSet, _ others: [LayerStore], through end: LSN, pins: @escaping () -> [LSN]
    ) {
        self.pins = pins
        let own = Dictionary(uniqueKeysWithValues: set.all.map { ($0.layer.number, $0.layer.number) })
        members =
            [Member(store: first, numbers: own)]
            + others.compactMap { store in
                store.current.numbers(asIn: set, through: end).map { Member(store: store, numbers: $0) }
            }
    }

    /// - Throws: what keeps the first store from writing
    func newWriter() throws -> TwinWriter {
        try TwinWriter([members[0].store.newWriter()] + members.dropFirst().map { try? $0.store.newWriter() })
    }

    /// Lists what was made in every store that has all of it. The first store's failure is thrown, another's only keeps that one back.
    ///
    /// - Parameters:
    ///   - made: for each layer, one a store; nil for a store that could not write it
    ///   - change: told the new layers, and how the store numbers what the first one calls by a number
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

/// The same layer on its way into several stores. One that cannot write it is left behind, but for the first one, whose failure is
/// thrown.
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
    /// For the number of each layer of another set, the number of the same layer here; nil unless all are the same, up to `end`.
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
