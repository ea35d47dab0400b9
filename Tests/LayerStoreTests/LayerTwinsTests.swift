// SPDX-License-Identifier: Apache-2.0

import LayerCore
import LayerStore
import NIOCore
import Synchronization
import Testing
import VolumeModel

/// Stores that are compacted along with another that holds the same layers.
@Suite struct LayerTwinsTests {
    private struct Injected: Error {}

    private static func layers(_ store: LayerStore) -> [LayerDescriptor] {
        store.layers.map { layer in
            var layer = layer
            layer.number = 0
            return layer
        }
    }

    /// The stores of three nodes receive the same log. Any of them may be reopened, fail to write or diverge for a
    /// while.
    @Test(arguments: [1, 2, 3, 4, 5, 6] as [UInt64])
    func `each store reads correctly on its own, whichever stores were compacted together`(seed: UInt64) throws {
        print("seed \(seed)")
        var random = Random(seed)
        let scratches = [Scratch(), Scratch(), Scratch()]
        let broken = Mutex<Int?>(nil)
        func open(_ place: Int) throws -> LayerStore {
            try openStore(scratches[place].path, identity: .test(node: ["a1", "a2", "b1"][place])) { step in
                if step == .layerSynced, broken.withLock({ $0 == place }) { throw Injected() }
            }
        }
        var stores = try (0..<3).map(open)
        let tail = TailIndex()
        var log = TestLog()
        var together = 0
        for round in 0..<40 {
            for _ in 0...random.below(8) {
                for _ in 0...random.below(12) { LayerStoreModelTests.step(&log, &random) }
                let (header, payload) = log.ship()
                tail.append(header, payload)
            }
            broken.withLock { $0 = random.below(10) == 0 ? random.below(3) : nil }
            for store in stores where random.below(60) > 0 {
                try? store.cut(
                    batches: tail.batches(after: store.previousEnd, through: log.position), upTo: log.position)
            }
            let horizon = stores.map(\.layeredLSN).min() ?? .zero
            let first = random.below(3)
            let others = stores.indices.filter { $0 != first && random.below(5) > 0 }
            let force = random.below(5) == 0
            let before = others.filter { Self.layers(stores[$0]) == Self.layers(stores[first]) }
            let work = try? stores[first].compact(
                horizon: horizon, pins: [], force: force, with: others.map { stores[$0] })
            if work?.hasMore == true {
                for other in before where broken.withLock({ $0 == nil }) {
                    #expect(Self.layers(stores[other]) == Self.layers(stores[first]), "seed \(seed) round \(round)")
                    together += 1
                }
            }
            if random.below(6) == 0 {
                let place = random.below(3)
                stores[place] = try open(place)
            }
            broken.withLock { $0 = nil }
            for store in stores {
                #expect(try store.scrub().isEmpty)
                for _ in 0..<3 {
                    let readable = log.recordEnds.filter { $0 >= horizon }
                    let lsn = readable[random.below(readable.count)]
                    try LayerStoreModelTests.check(store, tail, log, at: lsn, &random, "seed \(seed) round \(round)")
                }
            }
        }
        #expect(together > 0)
        for (place, scratch) in scratches.enumerated() {
            #expect(scratch.files.count == stores[place].layers.count + 1, "no file is left over")
        }
    }

    /// The second store's disk is full for a while.
    @Test func `a store that cannot write does not hold back the others, and catches up later`() throws {
        let scratches = [Scratch(), Scratch(), Scratch()]
        let isFull = Mutex(false)
        let stores = try zip(scratches, ["a1", "a2", "b1"]).map { scratch, node in
            try openStore(scratch.path, identity: .test(node: node)) { step in
                if step == .layerWritten, node == "a2", isFull.withLock({ $0 }) { throw Injected() }
            }
        }
        var log = TestLog()
        for value: UInt8 in 1...7 {
            log.write(1, [(0, [value])])
            let (header, payload) = log.ship()
            for store in stores { try store.cut(batches: [(header, payload)], upTo: header.end) }
        }
        let before = Self.layers(stores[1])
        isFull.withLock { $0 = true }
        while try stores[0].compact(horizon: log.position, pins: [], with: Array(stores[1...])).hasMore {}
        #expect(Self.layers(stores[0]) != before && Self.layers(stores[0]) == Self.layers(stores[2]))
        #expect(Self.layers(stores[1]) == before)
        isFull.withLock { $0 = false }
        while try stores[1].compact(horizon: log.position, pins: [], with: [stores[2]]).hasMore {}
        #expect(Self.layers(stores[1]) == Self.layers(stores[2]))
        for (scratch, store) in zip(scratches, stores) {
            #expect(scratch.files.count == store.layers.count + 1, "no file is left over")
        }
    }

    /// ahead:  | seven layers | gets another |                    |
    /// behind: | seven layers |              | both are compacted | gets it too |
    /// The last cut makes a layer, or only says that there is nothing to make one of.
    @Test(arguments: [0, 1], [false, true])
    func `stores stay identical when compacted while only one has the latest cut`(ahead: Int, isEmpty: Bool) throws {
        let scratches = [Scratch(), Scratch()]
        let stores = [
            try openStore(scratches[0].path, identity: .test(node: "a1")),
            try openStore(scratches[1].path, identity: .test(node: "a2")),
        ]
        var log = TestLog()
        func cut(_ stores: [LayerStore]) throws {
            let (header, payload) = log.batches[log.batches.count - 1]
            for store in stores { try store.cut(batches: [(header, payload)], upTo: header.end) }
        }
        func write(_ value: UInt8) {
            log.write(1, [(0, [value])])
            log.ship()
        }
        for value: UInt8 in 1...7 {
            write(value)
            try cut(stores)
        }
        let horizon = log.position
        if !isEmpty { write(8) }
        func cutLast(_ store: LayerStore) throws {
            if isEmpty { try store.cut(batches: [], upTo: horizon.advanced(by: 100)) } else { try cut([store]) }
        }
        try cutLast(stores[ahead])
        var steps = 0
        while try stores[0].compact(horizon: horizon, pins: [], with: [stores[1]]).hasMore { steps += 1 }
        #expect(steps > 0)
        try cutLast(stores[1 - ahead])
        #expect(Self.layers(stores[0]) == Self.layers(stores[1]))
        for store in stores {
            #expect(store.statistics.deltas == (isEmpty ? 0 : 1))
            let block = try store.block(BlockKey(file: FileID(1), block: 0), at: log.position, tail: TailIndex())
            #expect(block?.getInteger(at: 0, as: UInt8.self) == (isEmpty ? 7 : 8))
        }
        withExtendedLifetime(scratches) {}
    }
}
