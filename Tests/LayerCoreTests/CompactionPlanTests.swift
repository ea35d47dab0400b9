// SPDX-License-Identifier: Apache-2.0

import LayerCore
import Testing
import VolumeModel

@Suite struct CompactionPlanTests {
    private func delta(_ number: UInt32, _ end: UInt64, _ bytes: UInt64) -> LayerDescriptor {
        LayerDescriptor(number: number, kind: .delta, start: LSN(end - 10), end: LSN(end), bytes: bytes)
    }

    private func image(
        _ number: UInt32, _ end: UInt64, through: UInt64? = nil, _ keys: ClosedRange<UInt64>, bytes: UInt64 = 1 << 20
    ) -> LayerDescriptor {
        LayerDescriptor(
            number: number, kind: .image, start: LSN(end), end: LSN(end), through: through.map(LSN.init),
            first: BlockKey(file: FileID(keys.lowerBound), block: 0),
            last: BlockKey(file: FileID(keys.upperBound), block: .max), bytes: bytes)
    }

    private func plan(
        _ layers: [LayerDescriptor], horizon: UInt64 = 1000, pins: [UInt64] = [], force: Bool = false,
        isWriterBusy: Bool = false, excessReads: UInt64 = 0, gone: UInt64 = 0, touched: Set<UInt32> = [1, 2, 3]
    ) -> CompactionPlan {
        var limits = CompactionLimits()
        (limits.deltas, limits.deltasWhileBusy, limits.mergeWidth, limits.roundBytes) = (8, 16, 5, 256 << 20)
        return CompactionPlan.next(
            layers: layers, horizon: LSN(horizon), pins: pins.map(LSN.init), limits: limits, force: force,
            isWriterBusy: isWriterBusy, excessReads: excessReads, goneBytes: { _ in gone },
            isTouched: { image, _, _ in touched.contains(image.number) }, isMostlyOld: { $0.number == 2 })
    }

    @Test func `a small number of deltas is not compacted`() {
        #expect(plan([]).step == .none)
        #expect(plan([delta(10, 10, 1000)]).step == .none)
        #expect(plan((1...8).map { delta(10 + $0, UInt64($0) * 10, 1000) } + [image(1, 0, 0...(.max))]).step == .none)
    }

    @Test func `enough delta bytes trigger an image round, up to the last delta within the horizon`() {
        let layers = (1...9).map { delta(10 + $0, UInt64($0) * 10, 32 << 20) }
        #expect(plan(layers).step == .image(run: [.nothing], points: [LSN(90)]))
        #expect(plan(Array(layers.dropLast()), horizon: 85).step == .none)
        #expect(
            plan(layers, horizon: 85, pins: [85, 20, 20, 81, 7], force: true).step
                == .image(run: [.nothing], points: [LSN(7), LSN(20), LSN(80)]))
    }

    @Test func `an image round starts when enough data is deleted and the writer is not busy`() {
        for (bytes, enough) in [(UInt64(8 << 30), UInt64(3 << 30)), (64 << 20, 60 << 20)] {
            let layers = [image(1, 0, 0...(.max), bytes: bytes), delta(10, 10, 1000)]
            #expect(plan(layers, gone: enough).step == .image(run: [layers[0]], points: [LSN(10)]))
            #expect(plan(layers, gone: enough / 2).step == .none)
            #expect(plan(layers, horizon: 9, gone: enough).step == .none)
            #expect(plan(layers, isWriterBusy: true, gone: enough).step == .none)
        }
    }

    @Test func `small deltas over large images are merged, smallest neighbours first`() {
        var layers = (1...9).map { delta(10 + $0, UInt64($0) * 10, 5000) } + [image(1, 0, 0...(.max), bytes: 1 << 30)]
        layers[0].bytes = 100_000
        #expect(plan(layers, pins: [15]).step == .merge(Array(layers[1...5]), points: [LSN(15), LSN(1000)]))
    }

    @Test func `no delta becomes too large for S3`() {
        func layers(of bytes: UInt64) -> [LayerDescriptor] {
            (1...9).map { delta(10 + $0, UInt64($0) * 10, bytes) } + [image(1, 0, 0...(.max), bytes: 1 << 40)]
        }
        #expect(plan(layers(of: 2 << 30)).step == .merge(Array(layers(of: 2 << 30)[0...1]), points: [LSN(1000)]))
        #expect(plan(layers(of: 3 << 30)).step == .none)
    }

    @Test func `a busy writer raises the number of deltas that triggers compaction`() {
        func layers(_ count: UInt32) -> [LayerDescriptor] {
            (1...count).map { delta(10 + $0, UInt64($0) * 10, 32 << 20) }
        }
        #expect(plan(layers(16)).step != .none)
        #expect(plan(layers(16), isWriterBusy: true).step == .none)
        #expect(plan(layers(17), isWriterBusy: true).step == plan(layers(17)).step)
    }

    @Test(arguments: [false, true])
    func `a few deltas are merged once reads have paid for it`(isWriterBusy: Bool) {
        let layers = (1...4).map { delta(10 + $0, UInt64($0) * 10, 100 << 10) }
        func step(_ layers: [LayerDescriptor], reads: UInt64, horizon: UInt64 = 1000) -> CompactionPlan.Step {
            plan(layers, horizon: horizon, isWriterBusy: isWriterBusy, excessReads: reads).step
        }
        #expect(step(layers, reads: 399) == .none)
        #expect(step(layers, reads: 401) == .merge(layers, points: [LSN(1000)]))
        #expect(step(Array(layers.dropLast()), reads: .max) == .none)
        // The second delta has to fall behind the horizon before a round can drop it.
        #expect(step(layers, reads: .max, horizon: 15) == .merge(Array(layers[2...]), points: [LSN(15)]))
    }

    @Test func `with a busy writer, reads start and finish rounds instead of merging`() {
        func step(_ layers: [LayerDescriptor]) -> CompactionPlan.Step {
            #expect(plan(layers, isWriterBusy: true).step == .none)
            return plan(layers, isWriterBusy: true, excessReads: .max).step
        }
        let large = (1...4).map { delta(10 + $0, UInt64($0) * 10, 100 << 20) }
        #expect(step(large) == .image(run: [.nothing], points: [LSN(40)]))
        let small = (1...4).map { delta(10 + $0, UInt64($0) * 10, 1000) }
        let images = [image(1, 20, 0...9), image(2, 0, 10...(.max))]
        #expect(step(small + images) == .image(run: [images[1]], points: [LSN(20)]))
    }

    @Test func `a merge avoids spanning the horizon if other deltas can be merged`() {
        var layers = (1...9).map { delta(10 + $0, UInt64($0) * 10, 5000) } + [image(1, 0, 0...(.max), bytes: 1 << 30)]
        for index in 0..<4 { layers[index].bytes = 9000 }
        #expect(plan(layers, horizon: 60).step == .merge(Array(layers[1...5]), points: [LSN(60)]))
        #expect(plan(layers, horizon: 45).step == .merge(Array(layers[5...8]), points: [LSN(45)]))
        #expect(plan(layers, horizon: 50).step == .merge(Array(layers[5...8]), points: [LSN(50)]))
        for index in 5...8 { layers[index].bytes = 50_000 }
        #expect(plan(layers, horizon: 55).step == .merge(Array(layers[0...4]), points: [LSN(55)]))
    }

    @Test func `a delta merged for a later horizon is not merged with earlier deltas`() {
        var layers = (1...9).map { delta(10 + $0, UInt64($0) * 10, 5000) } + [image(1, 0, 0...(.max), bytes: 1 << 30)]
        layers[4].points = [LSN(45)]
        #expect(plan(layers, horizon: 40).step == .merge(Array(layers[4...8]), points: [LSN(40)]))
        #expect(plan(layers, horizon: 60).step == .merge(Array(layers[0...4]), points: [LSN(60)]))
    }

    @Test func `a merged delta is readable at read points and from the horizon on`() {
        let run = (1...3).map { delta($0, UInt64($0) * 10, 5000) }
        func answered(_ points: [LSN]) -> [UInt64] {
            var merged = run[2]
            merged.start = run[0].start
            merged.points = points
            return (0...30).filter { merged.answers(LSN($0)) }
        }
        #expect(answered(LayerDescriptor.points(merging: run, at: [LSN(0)])) == Array(0...30))
        let thinned = LayerDescriptor.points(merging: run, at: [LSN(7), LSN(28)])
        #expect(answered(thinned) == [0, 7, 28, 29, 30])
        #expect(answered(LayerDescriptor.points(merging: run, at: [LSN(99)])) == [0, 30])
        // Merge again with a later horizon and a new pin at an LSN that is no longer readable.
        var first = run[0]
        first.points = [LSN(3), LSN(8)]
        let again = LayerDescriptor.points(merging: [first] + run[1...], at: [LSN(3), LSN(5), LSN(15), LSN(20)])
        #expect(answered(again) == [0, 3, 15] + Array(20...30))
    }

    @Test(arguments: [UInt64(1), 4]) func `merges rewrite each byte about twice, even in a long log`(
        megabytes: UInt64
    ) {
        let limits = CompactionLimits()
        let cut = megabytes << 20
        let span: UInt64 = 16 << 20
        var layers: [LayerDescriptor] = []
        var rewritten: UInt64 = 0
        for number in 1...2000 as ClosedRange<UInt64> {
            layers.append(
                LayerDescriptor(
                    number: UInt32(number), kind: .delta, start: LSN((number - 1) * span), end: LSN(number * span),
                    bytes: cut))
            // The last GiB stays readable at every LSN.
            let horizon = LSN(number > 64 ? (number - 64) * span : 0)
            while true {
                let step = CompactionPlan.next(
                    layers: layers, horizon: horizon, pins: [], limits: limits, goneBytes: { _ in 0 },
                    isTouched: { _, _, _ in true }, isMostlyOld: { _ in false }
                ).step
                guard case .merge(let run, _) = step, let head = run.first, let tail = run.last else {
                    // A round of images would drop what is older.
                    if step != .none { layers.removeAll { $0.end <= horizon } }
                    break
                }
                var merged = tail
                merged.start = head.start
                merged.bytes = run.reduce(0) { $0 + $1.bytes }
                rewritten += merged.bytes
                layers.removeAll { layer in run.contains { $0.number == layer.number } }
                layers.append(merged)
            }
            #expect(layers.count <= limits.deltas)
        }
        #expect(rewritten < 2000 * cut * 5 / 2)
    }

    @Test func `a round continues with outdated images and skips unchanged ones`() {
        let layers =
            [image(1, 20, 0...9), image(2, 0, 10...19), image(3, 0, 20...29), image(4, 0, 30...(.max))]
            + [delta(10, 20, 1000)]
        let step = plan(layers)
        #expect(step.step == .image(run: [layers[1], layers[2]], points: [LSN(20)]))
        #expect(step.advanced == [4])
        #expect(plan(layers, horizon: 19).step == .none)
    }

    @Test func `deltas are retired once all images are up to date`() {
        let layers = [
            image(1, 20, 0...9), image(4, 0, through: 20, 10...(.max)), delta(10, 20, 1000), delta(11, 30, 1),
        ]
        #expect(plan(layers, pins: [3, 25]).step == .retire(target: LSN(20), points: [LSN(3), LSN(20)]))
    }

    @Test func `an image that is mostly old versions is rewritten once their pin has ended`() {
        var layers = [image(1, 20, 0...9, bytes: 1 << 27), image(2, 20, 10...(.max), bytes: 1 << 27)]
        for index in layers.indices { layers[index].points = [LSN(3), LSN(5)] }
        #expect(plan(layers, pins: [3, 5]).step == .none)
        #expect(plan(layers, pins: [5, 25]).step == .image(run: [layers[1]], points: [LSN(5), LSN(20)]))
        #expect(plan(layers, horizon: 0).step == .none)
    }

    @Test func `nearly empty neighbouring images are joined`() {
        let layers = [
            image(1, 20, 0...9), image(2, 20, 10...19, bytes: 1 << 27), image(3, 10, through: 20, 20...29),
            image(4, 20, 30...(.max)),
        ]
        #expect(plan(layers, pins: [15]).step == .image(run: [layers[2], layers[3]], points: [LSN(15), LSN(20)]))
        #expect(plan(Array(layers.dropLast())).step == .none)
    }
}
