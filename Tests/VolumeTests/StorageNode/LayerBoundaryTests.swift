// SPDX-License-Identifier: Apache-2.0

import Dispatch
import LayerCore
import LayerStore
import NIOCore
import SegmentCore
import StorageNode
import StorageWire
import Synchronization
import Testing
import VolumeModel

private typealias F = HostFixture

/// The layers of a host's nodes end at the same LSNs. Here only backups cut them: the log is too short for a layer.
@Suite struct LayerBoundaryTests {
    @Test func `concurrent backups leave the nodes with the same layers`() throws {
        try F.run(layerBytes: 1 << 20) { first in
            // Each group stays below the number of layers that starts a merge.
            for fixture in (1...8).map(first.about(group:)) {
                for node in F.both { fixture.install(F.both, on: node) }
                let end = Mutex(LSN.zero)
                DispatchQueue.concurrentPerform(iterations: 16) { _ in
                    #expect(throws: Never.self) {
                        try end.withLock { $0 = try fixture.append(after: $0, to: F.both) }
                        try fixture.backUp(F.a1)
                    }
                }
                let ends = try F.both.map { try fixture.backUp($0) }
                #expect(ends[0] == ends[1])
            }
        }
    }

    @Test func `reads from one node make all nodes merge, although nothing is written`() throws {
        try F.run(layerBytes: 1 << 20) { fixture in
            for node in F.both { fixture.install(F.both, on: node) }
            var end = LSN.zero
            for _ in 0..<10 {
                end = try fixture.append(1, after: end, to: F.both)
                try fixture.backUp(F.a1)
            }
            let read = ServiceCall.blocks(
                volume: F.volume, group: fixture.group, node: F.a1, file: FileID(1), first: 0, count: 1, at: end,
                complete: end)
            let content = try fixture.host.answer(read)
            try fixture.wait {
                for _ in 0..<100 { #expect(try fixture.host.answer(read) == content) }
                return try F.both.allSatisfy { try fixture.backUp($0).count <= 3 }
            }
            #expect(try fixture.backUp(F.a1) == fixture.backUp(F.a2))
        }
    }

    /// a1: | parts 1, 2 | cuts both ........... | part 3 | ......... | cuts 3 |
    /// a2: | parts 1, 2 | has not heard the VDL | part 3 | cuts both | cuts 3 |
    @Test func `a node that misses a cut ends its next layer where its peer did`() throws {
        try F.run(layerBytes: 1 << 20) { fixture in
            for node in F.both { fixture.install(F.both, on: node) }
            let second = try fixture.append(after: fixture.append(after: .zero, to: F.both), to: F.both)
            fixture.tell(F.a1, .vdl(second, epoch: .none))
            #expect(try fixture.backUp(F.a1) == [second])
            let third = try fixture.append(1, after: second, to: F.both)
            #expect(try fixture.backUp(F.a1) == [second, third])
            #expect(try fixture.backUp(F.a2) == [second, third])
        }
    }

    /// a1: | part 1 | part 2 | cuts at the VDL, between the two | ....... | cuts 2 |
    /// a2: | part 1 | is cut off, and cuts at the end of part 1 | part 2 | cuts 2 |
    @Test func `a node gets past a peer's cut that has no part for it`() throws {
        try F.run(layerBytes: 1 << 20) { fixture in
            for node in F.both { fixture.install(F.both, on: node) }
            let first = try fixture.append(1, after: .zero, to: F.both)
            let vdl = first.advanced(by: 100)
            try fixture.host.inject(.isolate([F.a2]))
            let second = try fixture.append(after: first, from: vdl, vdl: .zero, to: [F.a1])
            fixture.tell(F.a1, .vdl(vdl, epoch: .none))
            #expect(try fixture.backUp(F.a1) == [vdl])
            #expect(try fixture.backUp(F.a2, atLeast: first) == [first])
            try fixture.host.inject(.heal)
            try fixture.append(after: first, from: vdl, to: [F.a2])
            for node in F.both { fixture.tell(node, .vdl(second, epoch: .none)) }
            #expect(try fixture.backUp(F.a2, atLeast: second) == [first, second])
        }
    }
}

extension HostFixture {
    /// Asks for a node's layers as a backup does, which cuts the log that they lack.
    /// - Returns: the LSN at which each layer ends
    @discardableResult
    fileprivate func backUp(_ node: NodeID, atLeast lsn: LSN = .zero) throws -> [LSN] {
        var answer = try host.answer(.layers(volume: Self.volume, group: group, node: node, atLeast: lsn))
        answer.moveReaderIndex(forwardBy: MemoryLayout<UInt64>.size)
        _ = Floor(readingFrom: &answer)
        return try SegmentDescription(decoding: &answer).layers.map(\.end)
    }
}
