// SPDX-License-Identifier: Apache-2.0

import Foundation
import LayerStore
import StorageNode
import StorageWire
import Synchronization
import Testing
import Threads
import VolumeModel

private typealias F = HostFixture

/// Layers are cut on one thread and merged on another.
@Suite struct LayeringTests {
    /// Blocks merging until released.
    private struct Hold {
        let isMerging = Latch()
        let mayGoOn = Latch()

        var onStep: LayerStore.StepHook {
            { step in
                guard step == .layerCreated, F.isOnThread("merge") else { return }
                isMerging.open()
                _ = mayGoOn.wait(.seconds(60))
            }
        }
    }

    /// Each signal of `steps` lets merging write one layer.
    private static func stepwise(_ isMerging: Latch, _ steps: DispatchSemaphore) -> LayerStore.StepHook {
        { step in
            guard step == .layerCreated, F.isOnThread("merge") else { return }
            isMerging.open()
            _ = steps.wait(timeout: .now() + 60)
        }
    }

    private static func hangingCut(_ isCutting: Latch, until mayGoOn: Latch) -> LayerStore.StepHook {
        { step in
            guard step == .layerCreated, F.isOnThread("layers") else { return }
            isCutting.open()
            _ = mayGoOn.wait(.seconds(60))
        }
    }

    /// Enough to trigger a merge.
    private static let parts = 30

    /// merge:  | begins ............................ ends |
    /// layers:          | cuts what has come meanwhile |
    @Test func `layers are cut while a merge is in progress`() throws {
        let hold = Hold()
        try F.run(onLayerStep: hold.onStep) { fixture in
            defer { hold.mayGoOn.open() }
            fixture.install([F.a1], on: F.a1)
            let first = try fixture.append(Self.parts, after: .zero, to: [F.a1])
            try #require(hold.isMerging.wait(.seconds(30)))
            let end = try fixture.append(5, after: first, to: [F.a1])
            try fixture.wait { fixture.segment(of: F.a1)?.layered == end.value && fixture.host.bytesHeld == 0 }
        }
    }

    @Test func `a merge that fills the disk leaves the node online, and is repeated`() throws {
        let path = Mutex("")
        let attempts = Atomic(0)
        let isFull = Atomic(true)
        @Sendable func fail(_ step: StoreStep) throws {
            guard step == .layerCreated, F.isOnThread("merge"), isFull.load(ordering: .relaxed) else { return }
            attempts.add(1, ordering: .relaxed)
            throw StorageFailure("write", path: path.withLock { $0 }, errno: ENOSPC)
        }
        try F.run(onLayerStep: fail) { fixture in
            path.withLock { $0 = fixture.layers(of: F.a1) }
            fixture.install([F.a1], on: F.a1)
            let end = try fixture.append(Self.parts, after: .zero, to: [F.a1])
            try fixture.wait {
                try #require(fixture.host.status()[0].state == .up)
                return attempts.load(ordering: .relaxed) >= 2 && fixture.segment(of: F.a1)?.layered == end.value
            }
            let unmerged = try #require(fixture.segment(of: F.a1)?.layers)
            isFull.store(false, ordering: .relaxed)
            try fixture.wait { fixture.segment(of: F.a1)?.layers ?? .max < unmerged }
        }
    }

    @Test func `merging resumes after a full disk has left the manifest in doubt`() throws {
        let path = Mutex("")
        let (isQuiet, hasFailed) = (Latch(), Latch())
        @Sendable func fail(_ step: StoreStep) throws {
            guard F.isOnThread("merge"), !hasFailed.wait(.zero) else { return }
            // A later cut would notice the failure too.
            if step == .layerCreated { _ = isQuiet.wait(.seconds(60)) }
            guard step == .manifestRenamed, isQuiet.wait(.zero) else { return }
            hasFailed.open()
            throw LayerStoreError.system(call: "fsync", path: path.withLock { $0 }, errno: ENOSPC)
        }
        try F.run(onLayerStep: fail) { fixture in
            path.withLock { $0 = fixture.layers(of: F.a1) }
            fixture.install([F.a1], on: F.a1)
            let end = try fixture.append(Self.parts, after: .zero, to: [F.a1])
            try fixture.wait { fixture.segment(of: F.a1)?.layered == end.value }
            let unmerged = try #require(fixture.segment(of: F.a1)?.layers)
            isQuiet.open()
            try #require(hasFailed.wait(.seconds(30)))
            try fixture.wait { fixture.segment(of: F.a1)?.layers ?? .max < unmerged }
        }
    }

    @Test func `a part that every node refuses is not kept in memory`() throws {
        try F.run { fixture in
            for node in F.both {
                fixture.install(F.both, on: node)
                fixture.tell(node, .claim(VolumeEpoch(1), claimant: 1))
            }
            try fixture.append(after: .zero, to: F.both)
            #expect(fixture.host.bytesHeld == 0)
        }
    }

    @Test func `a node that is cut off keeps no payloads in memory, and catches up afterwards`() throws {
        try F.run { fixture in
            for node in F.both { fixture.install(F.both, on: node) }
            // Node a2 has this part, but does not learn that it is durable.
            let first = try fixture.append(after: .zero, to: F.both)
            try fixture.host.inject(.isolate([F.a2]))
            let end = try fixture.append(5, after: first, to: F.both)
            try fixture.wait { fixture.segment(of: F.a1)?.layered == end.value && fixture.host.bytesHeld == 0 }
            try fixture.host.inject(.heal)
            let last = try fixture.append(1, after: end, to: F.both)
            try fixture.wait { fixture.segment(of: F.a2)?.layered == last.value }
        }
    }

    /// merge:  | begins ........................................ ends |
    /// layers:          | cuts until there are many | waits ........ | goes on |
    @Test(arguments: [false, true])
    func `cutting pauses at the delta limit while a merge is in progress`(hasIsolatedPeer: Bool) throws {
        let hold = Hold()
        let most = Self.parts + 5
        try F.run(deltasMax: most, delayMillisecondsPerDelta: 60_000, onLayerStep: hold.onStep) { fixture in
            defer { hold.mayGoOn.open() }
            fixture.install([F.a1], on: F.a1)
            if hasIsolatedPeer {
                fixture.install([F.a2], on: F.a2)
                try fixture.host.inject(.isolate([F.a2]))
            }
            let first = try fixture.append(Self.parts, after: .zero, to: [F.a1])
            try #require(hold.isMerging.wait(.seconds(30)))
            let end = try fixture.append(Self.parts, after: first, to: [F.a1])
            try fixture.wait { fixture.segment(of: F.a1)?.layers == most + 1 }
            // There is no event to wait for, so sleep much longer than the few milliseconds that a cut takes.
            usleep(500_000)
            #expect(fixture.segment(of: F.a1)?.layers == most + 1)
            hold.mayGoOn.open()
            try fixture.wait { fixture.segment(of: F.a1)?.layered == end.value }
        }
    }

    @Test func `cutting does not wait for the end of a long merge`() throws {
        let hold = Hold()
        try F.run(deltasMax: Self.parts, onLayerStep: hold.onStep) { fixture in
            defer { hold.mayGoOn.open() }
            fixture.install([F.a1], on: F.a1)
            let first = try fixture.append(Self.parts, after: .zero, to: [F.a1])
            try #require(hold.isMerging.wait(.seconds(30)))
            let end = try fixture.append(5, after: first, to: [F.a1])
            try fixture.wait { fixture.segment(of: F.a1)?.layered == end.value }
            #expect(fixture.segment(of: F.a1)?.layers == Self.parts + 5)
        }
    }

    /// merge:  | group 1 ............................... | group 2 | 1 again
    /// layers:      | many of group 1 | too many of 2: waits |
    @Test func `a group with too many layers is merged before the others are done`() throws {
        let (isMerging, steps) = (Latch(), DispatchSemaphore(value: 0))
        let most = 100
        try F.run(deltasMax: most, delayMillisecondsPerDelta: 60_000, onLayerStep: Self.stepwise(isMerging, steps)) {
            first in
            defer { for _ in 0..<most { steps.signal() } }
            let second = first.about(group: 2)
            for fixture in [first, second] { fixture.install([F.a1], on: F.a1) }
            let end = try first.append(most, after: .zero, to: [F.a1])
            try #require(isMerging.wait(.seconds(30)))
            try first.wait { first.segment(of: F.a1)?.layered == end.value }
            _ = try second.append(most + 2, after: .zero, to: [F.a1])
            try second.wait { second.segment(of: F.a1)?.layers == most + 1 }
            // The first group alone needs seven merge steps.
            for _ in 0..<3 { steps.signal() }
            try second.wait { second.segment(of: F.a1)?.layers ?? most < most }
        }
    }

    /// merge:  | a1 ............................ | a2 ... | a1 again
    /// layers:     | many on a1 | even more on a2 |
    @Test func `the node with the most layers is merged first, and delays no cuts`() throws {
        let (isMerging, steps) = (Latch(), DispatchSemaphore(value: 0))
        let most = 100
        try F.run(deltasMax: most, delayMillisecondsPerDelta: 60_000, onLayerStep: Self.stepwise(isMerging, steps)) {
            fixture in
            defer { for _ in 0..<2 * most { steps.signal() } }
            for node in F.both { fixture.install([node], on: node) }
            let end = try fixture.append(most, after: .zero, to: [F.a1])
            try #require(isMerging.wait(.seconds(30)))
            try fixture.wait { fixture.segment(of: F.a1)?.layered == end.value }
            _ = try fixture.append(most + 20, after: .zero, to: [F.a2])
            try fixture.wait { fixture.segment(of: F.a2)?.layers == most + 20 }
            for _ in 0..<3 { steps.signal() }
            try fixture.wait { fixture.segment(of: F.a2)?.layers ?? most < most }
        }
    }

    @Test func `a hole that nobody fills does not fill the memory`() throws {
        try F.run(tailBytesMax: 16 << 10) { fixture in
            fixture.install([F.a1], on: F.a1)
            var end = try fixture.append(after: .zero, to: [])
            try fixture.wait {
                let held = fixture.host.bytesHeld
                end = try fixture.append(20, after: end, to: [F.a1])
                return fixture.host.bytesHeld == held
            }
        }
    }

    @Test func `appends wait when a cut hangs and memory is full`() throws {
        let (isCutting, mayGoOn) = (Latch(), Latch())
        try F.run(tailBytesMax: 16 << 10, onLayerStep: Self.hangingCut(isCutting, until: mayGoOn)) { fixture in
            defer { mayGoOn.open() }
            fixture.install([F.a1], on: F.a1)
            let first = try fixture.append(1, after: .zero, to: [F.a1])
            try #require(isCutting.wait(.seconds(30)))
            let (appended, mayStop, hasStopped) = (DispatchSemaphore(value: 0), Latch(), Latch())
            Thread.detachNewThread {
                var end = first
                while !mayStop.wait(.milliseconds(1)), let next = try? fixture.append(after: end, to: [F.a1]) {
                    end = next
                    appended.signal()
                }
                hasStopped.open()
            }
            let unbounded = 1 << 20
            while fixture.host.bytesHeld < unbounded, appended.wait(timeout: .now() + 1) == .success {}
            #expect(fixture.host.bytesHeld < unbounded)
            mayStop.open()
            mayGoOn.open()
            #expect(hasStopped.wait(.seconds(30)))
        }
    }

    @Test func `a volume that holds little does not wait for another's layers`() throws {
        let (isCutting, mayGoOn) = (Latch(), Latch())
        let most = 64 << 10
        try F.run(tailBytesMax: most, onLayerStep: Self.hangingCut(isCutting, until: mayGoOn)) { busy in
            defer { mayGoOn.open() }
            let quiet = busy.about(volume: 2)
            for fixture in [busy, quiet] { fixture.install([F.a1], on: F.a1) }
            var end = try busy.append(1, after: .zero, to: [F.a1])
            try #require(isCutting.wait(.seconds(30)))
            while busy.host.bytesHeld <= most { end = try busy.append(after: end, to: [F.a1]) }
            let isDone = Latch()
            Thread.detachNewThread {
                // Long enough for several ticks, which tell appenders that memory is full.
                var end = LSN.zero
                for _ in 0..<10 where !mayGoOn.wait(.milliseconds(50)) {
                    end = (try? quiet.append(after: end, to: [F.a1])) ?? end
                }
                isDone.open()
            }
            #expect(isDone.wait(.seconds(30)))
        }
    }

    @Test func `under memory pressure the longest tail is cut, and short ones are not`() throws {
        try F.run(layerBytes: 1 << 20, tailBytesMax: 16 << 10) { fixture in
            let (short, long) = ((1...10).map(fixture.about(group:)), fixture.about(group: 11))
            for group in short + [long] {
                group.install([F.a1], on: F.a1)
                _ = try group.append(group.group == long.group ? 300 : 1, after: .zero, to: [F.a1])
            }
            try long.wait { long.segment(of: F.a1)?.layers ?? 0 > 0 }
            #expect(short.allSatisfy { $0.segment(of: F.a1)?.layers == 0 })
        }
    }

    @Test func `under memory pressure the nodes write their layers at the same time`() throws {
        let writers = Atomic(0)
        let haveMet = Latch()
        @Sendable func meet(_ step: StoreStep) {
            guard step == .layerCreated, F.isOnThread("layers") else { return }
            if writers.add(1, ordering: .relaxed).newValue == F.both.count { haveMet.open() }
            // A node that learns the VDL first may cut alone.
            _ = haveMet.wait(.milliseconds(200))
            writers.subtract(1, ordering: .relaxed)
        }
        try F.run(tailBytesMax: 1, onLayerStep: meet) { fixture in
            for node in F.both { fixture.install(F.both, on: node) }
            var end = LSN.zero
            try fixture.wait {
                end = try fixture.append(1, after: end, to: F.both)
                return haveMet.wait(.zero)
            }
            try fixture.wait { F.both.allSatisfy { fixture.segment(of: $0)?.layered == end.value } }
        }
    }

    @Test func `idle layers hold no file descriptors`() throws {
        try F.run { fixture in
            fixture.install([F.a1], on: F.a1)
            let end = try fixture.append(10, after: .zero, to: [F.a1])
            try fixture.wait { fixture.segment(of: F.a1)?.layered == end.value }
            func openLayers() throws -> Int {
                let files = FileManager.default
                let open = try files.contentsOfDirectory(atPath: "/proc/self/fd").compactMap {
                    try? files.destinationOfSymbolicLink(atPath: "/proc/self/fd/\($0)")
                }
                return open.count { $0.hasPrefix(fixture.layers(of: F.a1) + "/layer-") }
            }
            // The last one may not be closed yet.
            #expect(try openLayers() <= 1)
            _ = try fixture.host.answer(
                .blocks(
                    volume: F.volume, group: fixture.group, node: F.a1, file: FileID(1), first: 0, count: 1, at: end,
                    complete: end))
            try fixture.wait { try openLayers() == 0 }
        }
    }

    /// merge: | merges a1's and a2's layers ............ ends |
    /// a2:            | is found to be damaged | waits ...... | is copied from a1 |
    @Test func `a segment found damaged during a merge is repaired after the merge`() throws {
        let hold = Hold()
        try F.run(onLayerStep: hold.onStep) { fixture in
            defer { hold.mayGoOn.open() }
            for node in F.both { fixture.install(F.both, on: node) }
            let end = try fixture.append(Self.parts, after: .zero, to: F.both)
            try #require(hold.isMerging.wait(.seconds(30)))
            try fixture.wait { F.both.allSatisfy { fixture.segment(of: $0)?.layered == end.value } }
            try fixture.damageLayer(of: F.a2)
            // The damage is reported only once.
            _ = try fixture.host.answer(
                .scrub(volume: F.volume, group: fixture.group, node: F.a2, layer: 0, chunk: 0))
            hold.mayGoOn.open()
            try fixture.wait { fixture.host.status()[1].repaired == 1 }
        }
    }
}
