// SPDX-License-Identifier: Apache-2.0

import CBorealis
import Crypto
import Keyring
import Logging
import StorageNode
import Testing
import VolumeDriver
import VolumeModel

/// What a reader fetches after its read point has passed changes that its engine did not replay.
@Suite struct ReadPointTests {
    @Test func `a file that regrew in another group is fetched from there`() throws {
        let text = try fetch(from: 1) { ring, writer in
            ring.enter(Int(BX_OP_SIZE), file: 1, offset: 1 << 20)
            try until { writer.status().groups == 2 }
            ring.enter(Int(BX_OP_SIZE), file: 1, offset: 0)
            ring.enter(Int(BX_OP_SIZE), file: 1, offset: 4)
            ring.write("rows", to: 1)
        }
        #expect(text == "rows")
    }

    @Test func `fetching from a removed file fails instead of returning zeros`() throws {
        let text = try fetch(from: 1) { ring, _ in ring.enter(Int(BX_OP_UNLINK), file: 1, body: Array("table".utf8)) }
        #expect(text == nil)
    }

    @Test func `a reader's own file does not get the content of the writer's file with the same id`() throws {
        let text = try fetch(from: 2) { ring, _ in ring.create("other", as: 2, "else") }
        #expect(text == nil)
    }

    /// Mounts a volume whose file 1 is `table`, lets the writer change it, moves the read point, and fetches four bytes.
    private func fetch(from file: UInt64, after change: (inout EngineRing, VolumeDriver) throws -> Void) throws
        -> String?
    {
        let key = SymmetricKey(size: .bits256)
        var text: String?
        try VolumeCreationTests().withDriver(groupBytes: 1 << 20, dataKey: key) { writer, host in
            #expect(try writer.createVolume())
            var ring = try EngineRing(mapping: writer.attach { _ in }.ringPath)
            defer { ring.unmap() }
            func durableEnd() throws -> LSN {
                try until { ring.isDrained && writer.status().vdl == writer.status().end }
                let end = writer.status().vdl
                try until { host.status().flatMap(\.segments).allSatisfy { $0.vdl >= end } }
                return LSN(end)
            }
            ring.create("table", as: 1, "rows")

            var configuration = writer.configuration
            configuration.directory += "/reader"
            configuration.mode = .local(at: nil)
            let reader = try VolumeDriver(
                configuration, storage: .inProcess(host), keys: FixedVolumeKey(key), logger: Logger(label: "test"))
            defer { reader.detach() }
            let mount = try EngineRing(mapping: reader.attach(at: durableEnd()) { _ in }.ringPath)
            defer { mount.unmap() }

            try change(&ring, writer)
            try reader.moveReadPoint(to: durableEnd(), createdBelow: .none)
            text = try mount.fetch(4, from: file)
        }
        return text
    }
}
