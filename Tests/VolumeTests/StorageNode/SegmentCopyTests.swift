// SPDX-License-Identifier: Apache-2.0

import Foundation
import LayerCore
import LayerStore
import NIOCore
import SegmentCore
import StorageNode
import StorageWire
import Synchronization
import Testing
import Threads
import VolumeModel

private typealias F = HostFixture

/// Rebuilding one node's segment from another node's layers.
@Suite struct SegmentCopyTests {
    /// a1: | part 1 | part 2 | its floor is at the VDL, between the two | part 2 is annulled | is damaged, copies a2's
    /// a2: | part 1 | is cut off .......................................................... | floor at part 1's end
    ///
    /// - Parameter isEarly: part 2 is annulled when a1's layer is there, and a1 has not noted that yet
    @Test(arguments: [false, true])
    func `a floor between two parts is restored from a peer whose layers end at the first`(isEarly: Bool) throws {
        let (isCut, mayGoOn) = (Latch(), Latch())
        @Sendable func pause(_ step: StoreStep) {
            guard step == .manifestDurable, F.isOnThread("layers") else { return }
            isCut.open()
            _ = mayGoOn.wait(.seconds(60))
        }
        try F.run(onLayerStep: pause) { fixture in
            defer { mayGoOn.open() }
            let host = fixture.host
            for node in F.both { fixture.install(F.both, on: node) }
            let end = try fixture.append(after: .zero, to: F.both)
            try host.inject(.isolate([F.a2]))
            let vdl = end.advanced(by: 100)
            let second = try fixture.append(after: end, from: vdl, vdl: .zero, to: [F.a1])
            try fixture.wait { fixture.segment(of: F.a1)?.scl == second.value }
            fixture.tell(F.a1, .vdl(vdl, epoch: .none))
            try #require(isCut.wait(.seconds(30)))
            let takeover = Truncation(epoch: VolumeEpoch(1), from: vdl, bound: vdl.advanced(by: 1000))
            if isEarly { fixture.install(F.both, truncations: [takeover], on: F.a1) }
            mayGoOn.open()
            // Peers can copy the layer once a1 has recorded it.
            let copy = ServiceCall.layers(volume: F.volume, group: fixture.group, node: F.a1, atLeast: vdl)
            try fixture.wait { (try? host.answer(copy)) != nil }
            if !isEarly { fixture.install(F.both, truncations: [takeover], on: F.a1) }
            try host.inject(.heal)

            try fixture.damageLayer(of: F.a1)
            let scrub = ServiceCall.scrub(volume: F.volume, group: fixture.group, node: F.a1, layer: 0, chunk: 0)
            try fixture.wait {
                // Detects the damage again after each failed copy.
                _ = try? host.answer(scrub)
                return host.status()[0].repaired > 0
            }
            #expect(fixture.segment(of: F.a1)?.layered == vdl.value, "the journal counts on layers up to there")
        }
    }

    @Test func `a copy survives other copies, and a stale one does not mark a restarted node damaged`()
        throws
    {
        try F.run { fixture in
            let host = fixture.host
            fixture.install([F.a1], on: F.a1)
            let end = try fixture.append(1, after: .zero, to: [F.a1])
            try fixture.wait { fixture.segment(of: F.a1)?.layered == end.value }
            func begin() throws -> (copy: UInt64, layer: UInt32) {
                var answer = try host.answer(
                    .layers(volume: F.volume, group: fixture.group, node: F.a1, atLeast: end))
                let copy = answer.readInteger(endianness: .little, as: UInt64.self)
                let floor = Floor(readingFrom: &answer)
                #expect(floor?.lsn == end)
                let layers = try SegmentDescription(decoding: &answer).layers
                return (try #require(copy), try #require(layers.first).number)
            }
            let (copy, layer) = try begin()
            for _ in 0..<20 {
                _ = try begin()
                let bytes = try host.answer(.layerContent(copy: copy, layer: layer, offset: 0, count: 100))
                #expect(bytes.readableBytes > 0)
            }
            try host.inject(.killNode(F.a1))
            try host.inject(.startNode(F.a1))
            _ = try fixture.append(30, after: end, to: [F.a1])
            try fixture.wait {
                (try? host.answer(.layerContent(copy: copy, layer: layer, offset: 0, count: 1 << 20))) == nil
            }
            #expect(host.status()[0].damaged == 0)
        }
    }

    @Test func `a copy's number means nothing to another process`() throws {
        var numbers: Set<UInt64?> = []
        for _ in 1...2 {
            try F.run { fixture in
                fixture.install([F.a1], on: F.a1)
                let end = try fixture.append(1, after: .zero, to: [F.a1])
                try fixture.wait { fixture.segment(of: F.a1)?.layered == end.value }
                var answer = try fixture.host.answer(
                    .layers(volume: F.volume, group: fixture.group, node: F.a1, atLeast: end))
                numbers.insert(answer.readInteger(endianness: .little))
            }
        }
        #expect(numbers.count == 2)
    }

    @Test func `stopping a host waits for a copy that is writing a layer`() throws {
        let hasBegun = Latch()
        let isWriting = Mutex(false)
        @Sendable func pause(_ step: StoreStep) {
            guard step == .layerCreated, F.isOnThread("copy") else { return }
            isWriting.withLock { $0 = true }
            hasBegun.open()
            // A slow disk: longer than the other threads take to stop.
            usleep(700_000)
            isWriting.withLock { $0 = false }
        }
        try F.run(onLayerStep: pause) { fixture in
            fixture.install(F.both, on: F.a1)
            let end = try fixture.append(5, after: .zero, to: [F.a1])
            try fixture.wait { fixture.segment(of: F.a1)?.layered == end.value }
            fixture.install(F.both, on: F.a2)
            try #require(hasBegun.wait(.seconds(30)))
            fixture.host.stop()
            let isStillWriting = isWriting.withLock { $0 }
            #expect(!isStillWriting)
        }
    }

    // MARK: - Memory

    /// a1: | parts 1 to 5, in layers | parts 6 to 25, in layers; or is out |
    /// a2:                           | copies layers, gets the parts ..... | puts them into layers from its journal
    @Test(arguments: [(false, nil), (true, nil), (true, 1)] as [(Bool, Int?)])
    func `a segment being copied holds no parts in memory, yet ends up complete`(isAlone: Bool, memory: Int?) throws {
        let (begun, goesOn) = (DispatchSemaphore(value: 0), DispatchSemaphore(value: 0))
        let isAwaited = Mutex(false)
        @Sendable func pause(_ step: StoreStep) {
            guard step == .layerCreated,
                isAwaited.withLock({ isAwaited in
                    defer { isAwaited = false }
                    return isAwaited
                })
            else { return }
            begun.signal()
            goesOn.wait()
        }
        try F.run(tailBytesMax: memory, onLayerStep: pause) { fixture in
            let host = fixture.host
            fixture.install(F.both, on: F.a1)
            let copied = try fixture.append(5, after: .zero, to: [F.a1])
            try fixture.wait { fixture.segment(of: F.a1)?.layered == copied.value && host.bytesHeld == 0 }

            isAwaited.withLock { $0 = true }
            fixture.install(F.both, on: F.a2)
            begun.wait()
            if isAlone { try host.inject(.killNode(F.a1)) }
            var end = copied
            for _ in 1...2 {
                end = try fixture.append(10, after: end, to: isAlone ? [F.a2] : F.both)
                try fixture.wait { host.bytesHeld == 0 }
            }
            goesOn.signal()

            _ = try content(of: F.a2, at: end, in: fixture)
            if isAlone { try host.inject(.startNode(F.a1)) }
            #expect(try content(of: F.a1, at: end, in: fixture) == content(of: F.a2, at: end, in: fixture))
            #expect(host.status()[1].repaired == 1, "copied once")
        }
    }

    /// a1: | parts 1 to 5 | is out | reads its journal, as far as part 5 ..... | puts them into layers, copies the others
    /// a2: | parts 1 to 5 |                | parts 6 to 25, all are in layers |
    @Test func `a node replaying its journal holds no parts in memory, yet ends up complete`() throws {
        let slow = SlowSegment()
        try F.run(onLayerStep: slow.onStep) { fixture in
            defer { slow.mayGoOn.open() }
            let host = fixture.host
            for node in F.both { fixture.install(F.both, on: node) }
            var read = LSN.zero
            for _ in 0..<5 { read = try fixture.append(after: read, vdl: .zero, to: F.both) }
            let other = fixture.about(group: 2)
            other.install([F.a1], on: F.a1)
            try host.inject(.killNode(F.a1))
            try FileManager.default.removeItem(atPath: slow.prepare(other, on: F.a1))
            Thread.detachNewThread {
                slow.makeHere()
                try? host.inject(.startNode(F.a1))
            }
            try #require(slow.isAwaited.wait(.seconds(30)))
            let end = try fixture.append(20, after: read, to: [F.a2])
            try fixture.wait { host.bytesHeld == 0 }
            slow.mayGoOn.open()
            #expect(try content(of: F.a1, at: end, in: fixture) == content(of: F.a2, at: end, in: fixture))
        }
    }

    /// a2, groups 1 to 4: | are being copied ....................... |
    /// a2, group 5:         | waits, and is sent fifty parts ......... | is copied, with all of them
    @Test func `a segment waiting for its copy does not fill the journal, yet ends up complete`() throws {
        let begun = Atomic(0)
        let mayGoOn = Latch()
        @Sendable func pause(_ step: StoreStep) {
            // Each of a1's parts is a layer by then, so this is a2's.
            guard step == .layerCreated, F.isOnThread("copy") else { return }
            begun.add(1, ordering: .relaxed)
            _ = mayGoOn.wait(.seconds(60))
        }
        try F.run(onLayerStep: pause) { fixture in
            defer { mayGoOn.open() }
            let (host, last) = (fixture.host, fixture.about(group: 5))
            var end = LSN.zero
            for group in (1...5).map(fixture.about(group:)) {
                group.install(F.both, on: F.a1)
                end = try group.append(2, after: .zero, to: [F.a1])
                try group.wait { group.segment(of: F.a1)?.layered == end.value }
                group.install(F.both, on: F.a2)
                try group.wait { begun.load(ordering: .relaxed) == min(4, Int(group.group.value)) }
            }
            try last.wait { (try? host.answer(question(to: F.a2, at: .zero, in: last))) == nil }

            let newest = try last.append(50, after: end, to: [F.a1])
            try last.wait { last.segment(of: F.a1)?.layered == newest.value }
            let before = host.journalStatistics().flushes
            _ = try last.append(50, after: end, to: [F.a2])
            #expect(host.journalStatistics().flushes - before < 10)
            mayGoOn.open()
            #expect(try content(of: F.a1, at: newest, in: last) == content(of: F.a2, at: newest, in: last))
            try last.wait { host.status()[1].repaired == 5 }
        }
    }

    /// a2: | copies, and journals parts | its disk is full | rejoins | copies again, and skips parts | is complete
    @Test func `a copy that is repeated after filling the disk does not add to the journal`() throws {
        let attempts = Atomic(0)
        let path = Mutex("")
        let (mayFail, maySucceed) = (Latch(), Latch())
        @Sendable func failOnce(_ step: StoreStep) throws {
            guard step == .layerCreated, F.isOnThread("copy") else { return }
            let isFirst = attempts.add(1, ordering: .relaxed).oldValue == 0
            _ = (isFirst ? mayFail : maySucceed).wait(.seconds(60))
            if isFirst { throw StorageFailure("write", path: path.withLock { $0 }, errno: ENOSPC) }
        }
        try F.run(onLayerStep: failOnce) { fixture in
            defer { for latch in [mayFail, maySucceed] { latch.open() } }
            path.withLock { $0 = fixture.layers(of: F.a2) }
            var end = LSN.zero
            /// Returns the flushes that a2 needed.
            func append(_ count: Int) throws -> UInt64 {
                let start = end
                end = try fixture.append(count, after: start, to: [F.a1])
                try fixture.wait { fixture.segment(of: F.a1)?.layered == end.value }
                let before = fixture.host.journalStatistics().flushes
                _ = try fixture.append(count, after: start, to: [F.a2])
                return fixture.host.journalStatistics().flushes - before
            }
            fixture.install(F.both, on: F.a1)
            _ = try append(2)
            fixture.install(F.both, on: F.a2)
            try fixture.wait { attempts.load(ordering: .relaxed) == 1 }
            #expect(try append(20) >= 20)
            mayFail.open()
            try fixture.wait { attempts.load(ordering: .relaxed) == 2 }
            #expect(try append(20) < 10)
            maySucceed.open()
            #expect(try content(of: F.a1, at: end, in: fixture) == content(of: F.a2, at: end, in: fixture))
        }
    }

    /// a2: | copies, and journals parts ...... | the journal's disk is full | skips parts ... | copies again
    @Test func `a copy that fills the journal's disk holds up no other node`() throws {
        let (hasBegun, mayGoOn) = (Latch(), Latch())
        let layers = Atomic(0)
        @Sendable func pause(_ step: StoreStep) {
            // The first layer is of a2's own part.
            guard step == .layerCreated, F.isOnThread("copy"), layers.add(1, ordering: .relaxed).oldValue > 0 else {
                return
            }
            hasBegun.open()
            _ = mayGoOn.wait(.seconds(120))
        }
        try F.run(layerBytes: 1 << 10, journalFilesMax: 2, onLayerStep: pause) { fixture in
            defer { mayGoOn.open() }
            var end = try fallBehind(in: fixture)
            try #require(hasBegun.wait(.seconds(30)))
            while fixture.host.journalStatistics().files < 6 { end = try commit(after: end, in: fixture) }
            // No further file can be made.
            try FileManager.default.createDirectory(
                atPath: fixture.directory + "/journal/spare-ahead.new", withIntermediateDirectories: false)
            let full = fixture.host.journalStatistics().bytes + (8 << 20)
            while fixture.host.journalStatistics().bytes < full { end = try commit(after: end, in: fixture) }
            mayGoOn.open()
            fixture.tell(F.a1, .vdl(end, epoch: .none))
            #expect(try content(of: F.a1, at: end, in: fixture) == content(of: F.a2, at: end, in: fixture))
        }
    }

    /// merge: | a1's first step .................................................................. |
    /// a1:    | one layer too many |                 | is cut off
    /// a2:    | is down .......... | copies them all |            | cuts another
    @Test func `the layers that a node gains by catching up do not delay it`() throws {
        let (isMerging, mayGoOn) = (Latch(), Latch())
        @Sendable func hold(_ step: StoreStep) {
            guard step == .layerCreated, F.isOnThread("merge") else { return }
            isMerging.open()
            _ = mayGoOn.wait(.seconds(300))
        }
        let most = 60
        try F.run(deltasMax: most, delayMillisecondsPerDelta: 300_000, onLayerStep: hold) { fixture in
            defer { mayGoOn.open() }
            for node in F.both { fixture.install(F.both, on: node) }
            try fixture.host.inject(.killNode(F.a2))
            var end = try fixture.append(most + 1, after: .zero, to: [F.a1])
            try #require(isMerging.wait(.seconds(30)))
            try fixture.wait { fixture.segment(of: F.a1)?.layered == end.value && fixture.host.bytesHeld == 0 }
            try fixture.host.inject(.startNode(F.a2))
            _ = try content(of: F.a2, at: end, in: fixture)
            try #require(fixture.segment(of: F.a2)?.layers == most + 1)
            try fixture.host.inject(.isolate([F.a1]))
            end = try fixture.append(1, after: end, to: [F.a2])
            try fixture.wait { fixture.segment(of: F.a2)?.layered == end.value }
        }
    }

    @Test func `copies that keep failing at the peer do not pin the journal`() throws {
        let isFailing = Atomic(true)
        @Sendable func fail(_ step: StoreStep) throws {
            if step == .layerCreated, F.isOnThread("copy"), isFailing.load(ordering: .relaxed) {
                throw CancellationError()
            }
        }
        try F.run(layerBytes: 1 << 10, onLayerStep: fail) { fixture in
            var end = try fallBehind(in: fixture)
            while fixture.host.journalStatistics().bytes < 4 << 20 { end = try commit(after: end, in: fixture) }
            try fixture.wait { fixture.host.journalStatistics().files <= 2 }
            isFailing.store(false, ordering: .relaxed)
            fixture.tell(F.a1, .vdl(end, epoch: .none))
            #expect(try content(of: F.a1, at: end, in: fixture) == content(of: F.a2, at: end, in: fixture))
        }
    }

    /// a1: | parts 1 and 2, in layers | parts 3 to 8, which it has no time to cut ... | cuts them
    /// a2:                                            | part 8 | copies a1's layers .............. |
    @Test func `a copy reaches the first part that its node has, however much its peer has yet to cut`() throws {
        let isBusy = Atomic(false)
        let (isCutting, mayCut, isCopying, mayCopy) = (Latch(), Latch(), Latch(), Latch())
        @Sendable func pause(_ step: StoreStep) {
            guard step == .layerCreated else { return }
            if F.isOnThread("copy") {
                isCopying.open()
                _ = mayCopy.wait(.seconds(60))
            } else if isBusy.exchange(false, ordering: .relaxed) {
                isCutting.open()
                _ = mayCut.wait(.seconds(60))
            }
        }
        try F.run(onLayerStep: pause) { fixture in
            defer { for latch in [mayCut, mayCopy] { latch.open() } }
            let (host, other) = (fixture.host, fixture.about(group: 2))
            fixture.install(F.both, on: F.a1)
            let layered = try fixture.append(2, after: .zero, to: [F.a1])
            try fixture.wait { fixture.segment(of: F.a1)?.layered == layered.value }
            other.install([F.a1], on: F.a1)
            isBusy.store(true, ordering: .relaxed)
            _ = try other.append(1, after: .zero, to: [F.a1])
            try #require(isCutting.wait(.seconds(30)))

            let missed = try fixture.append(5, after: layered, to: [F.a1])
            let end = try fixture.append(1, after: missed, to: [F.a1])
            try host.inject(.isolate([F.a1]))
            fixture.install(F.both, on: F.a2)
            _ = try fixture.append(1, after: missed, to: [F.a2])
            try host.inject(.heal)
            try #require(isCopying.wait(.seconds(30)))
            #expect(fixture.segment(of: F.a2)?.isBehind == true)
            mayCut.open()
            try fixture.wait { fixture.segment(of: F.a1)?.layered == end.value }
            mayCopy.open()
            #expect(try content(of: F.a1, at: end, in: fixture) == content(of: F.a2, at: end, in: fixture))
            #expect(host.status()[1].repaired == 1, "copied once")
        }
    }

    /// Leaves a2 with one part that is in no layer, and in need of a copy. Returns the end of the log.
    private func fallBehind(in fixture: HostFixture) throws -> LSN {
        for node in F.both { fixture.install(F.both, on: node) }
        let first = try fixture.append(after: .zero, to: F.both)
        try fixture.host.inject(.killNode(F.a2))
        let end = try fixture.append(100, after: first, to: [F.a1])
        try fixture.wait { fixture.segment(of: F.a1)?.layered ?? 0 > first.value }
        try fixture.host.inject(.startNode(F.a2))
        return end
    }

    /// Sends both nodes a part until a1 has it, as a writer would.
    private func commit(after previous: LSN, in fixture: HostFixture) throws -> LSN {
        var end = previous
        try fixture.wait {
            end = try fixture.append(after: previous, to: F.both)
            return fixture.segment(of: F.a1)?.scl == end.value
        }
        return end
    }

    @Test func `a repair that fails is repeated without another read of the damage`() throws {
        let hasFailed = Atomic(false)
        @Sendable func failOnce(_ step: StoreStep) throws {
            guard step == .layerCreated, F.isOnThread("copy") else { return }
            if !hasFailed.exchange(true, ordering: .relaxed) { throw CancellationError() }
        }
        try F.run(onLayerStep: failOnce) { fixture in
            for node in F.both { fixture.install(F.both, on: node) }
            let end = try fixture.append(1, after: .zero, to: F.both)
            try fixture.wait { F.both.allSatisfy { fixture.segment(of: $0)?.layered == end.value } }
            try fixture.damageLayer(of: F.a2)
            _ = try fixture.host.answer(.scrub(volume: F.volume, group: fixture.group, node: F.a2, layer: 0, chunk: 0))
            try fixture.wait { fixture.host.status()[1].repaired == 1 }
        }
    }

    @Test func `a segment that has left its group holds no parts in memory`() throws {
        try F.run { fixture in
            for node in F.both { fixture.install(F.both, on: node) }
            let end = try fixture.append(after: .zero, to: F.both)
            for node in F.both { fixture.install([F.a1], membership: 2, on: node) }
            _ = try fixture.append(5, after: end, membership: 2, to: [F.a1])
            try fixture.wait { fixture.host.bytesHeld == 0 }
        }
    }

    private func question(to node: NodeID, at lsn: LSN, in fixture: HostFixture) -> ServiceCall {
        .blocks(
            volume: F.volume, group: fixture.group, node: node, file: FileID(1), first: 0, count: 1, at: lsn,
            complete: lsn)
    }

    /// Reads a block from a node, retrying until it answers.
    private func content(of node: NodeID, at lsn: LSN, in fixture: HostFixture) throws -> ByteBuffer {
        var answer: ByteBuffer?
        try fixture.wait {
            answer = try? fixture.host.answer(question(to: node, at: lsn, in: fixture))
            return answer != nil
        }
        return try #require(answer)
    }
}
