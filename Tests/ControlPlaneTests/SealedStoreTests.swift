// SPDX-License-Identifier: Apache-2.0

import ControlPlane
import Foundation
import Keyring
import Testing

@Suite struct SealedStoreTests {
    private let keys = ServiceFixture.MemoryKeys()
    private let series = SealedStore.Series("s", of: "g")

    private func store(bytesMax: Int? = nil) throws -> SealedStore {
        try SealedStore(
            path: nil, bytesMax: bytesMax, keys: keys, box: SecretBox(key: Data(count: 32)),
            logger: ServiceFixture.logger)
    }

    private func values(_ store: SealedStore, of group: String = "g") async throws -> [String] {
        try await store.chunks(of: group, in: 0 ..< .max).map { try $0.value() }
    }

    @Test func `chunks are read in order from a given position, in either direction`() async throws {
        let store = try store()
        for text in ["a", "b", "c"] { try await store.append(text, to: series, under: nil) }
        let middle = try await store.chunks(of: "g", in: 0 ..< .max)[1].position
        for (isBackward, expected) in [(false, ["b", "c"]), (true, ["b", "a"])] {
            let found = try await store.chunks(
                of: "g", series: ["s"], in: 0 ..< .max, from: middle, isBackward: isBackward)
            #expect(try found.map { try $0.value() } == expected)
        }
        #expect(try await store.chunks(of: "g", series: [], in: 0 ..< .max).isEmpty)
    }

    @Test func `nothing is read or written under a key that is disabled`() async throws {
        let store = try store()
        let key = try #require(try await keys.answer(.create(description: "", tags: [:], policy: nil)).keys.first).id
        try await store.append("a", to: series, under: key)
        _ = try await keys.answer(.change(key, .disable))
        await #expect(throws: KeyRefusal.self) { try await values(store) }
        await #expect(throws: KeyRefusal.self) {
            try await store.append("b", to: series, under: key, note: ("place", Data([1])))
        }
        #expect(try await store.note("place") == nil)
        try await store.append("c", to: series, under: nil)
        #expect(try await store.chunks(of: "g", in: 0 ..< .max).last?.value() == "c")
        _ = try await keys.answer(.change(key, .enable))
        #expect(try await values(store) == ["a", "c"])
    }

    @Test func `a full store drops its oldest chunks`() async throws {
        let store = try store(bytesMax: 1 << 20)
        let texts = (0..<20).map { _ in (0..<5000).map { _ in UUID().uuidString }.joined() }
        for text in texts { try await store.append(text, to: series, under: nil) }
        let left = try await values(store)
        let isNewest = left == texts.suffix(left.count)
        #expect((5...15).contains(left.count) && isNewest)
    }

    @Test func `expired chunks and unlisted groups are removed`() async throws {
        let store = try store()
        for time: Int64 in [1, 2] { try await store.update(series, at: time, under: nil) { _ in "\(time)" } }
        try await store.append("x", to: SealedStore.Series("s", of: "other"), under: nil, note: ("place", Data([1])))
        try await store.keep(["g": 2])
        #expect(try await values(store) == ["2"])
        #expect(try await values(store, of: "other") == [])
        #expect(try await store.note("place") == nil)
    }

    @Test func `chunks keep their order if the clock is set back`() async throws {
        let store = try store()
        try await store.update(series, at: Int64(Date().timeIntervalSince1970 + 60) * 1000, under: nil) { _ in "a" }
        try await store.append("b", to: series, under: nil)
        #expect(try await values(store) == ["a", "b"])
    }
}
