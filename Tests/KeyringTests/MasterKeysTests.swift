// SPDX-License-Identifier: Apache-2.0

import Foundation
import Keyring
import Testing

/// The life cycle of customer keys, on a simulated clock.
@Suite struct MasterKeysTests {
    private static let start = Date(timeIntervalSince1970: 1_800_000_000)
    private static func day(_ number: Int) -> Date { start + Double(number) * 86400 }

    private final class Ring { var keys = MasterKeys(now: MasterKeysTests.start) }

    private let ring = Ring()
    private let id: String

    init() throws {
        id = try ring.keys.answer(.create(description: "shop", tags: [:], policy: nil), now: Self.start).keys[0].id
    }

    private func perform(_ order: KeyCommand, day: Int = 0) throws -> KeyAnswer {
        try ring.keys.answer(order, now: Self.day(day))
    }

    /// The reason an order is refused. Leaves the keys unchanged.
    private func refusal(_ order: KeyCommand) -> KeyRefusal.Kind? {
        var copy = ring.keys
        do { _ = try copy.answer(order, now: Self.start) } catch { return (error as? KeyRefusal)?.kind }
        return nil
    }

    private var state: KeyFacts.State? { try? perform(.describe(id)).keys[0].state }

    private func rotated(day: Int) -> [String] { ring.keys.rotateDue(now: Self.day(day)) }
    private func expired(day: Int) -> Set<String> { ring.keys.expired(now: Self.day(day)) }
    private func remove(day: Int) { ring.keys.remove([id], now: Self.day(day)) }

    private var sealing: KeyCommand { .seal(Data("x".utf8), under: id, context: [:]) }

    @Test func `a disabled key seals nothing and opens nothing`() throws {
        let sealed = try #require(try perform(sealing).data)
        _ = try perform(.change(id, .disable))
        #expect(state == .disabled)
        for order in [sealing, .use(id), .open(sealed, under: nil, context: [:]), .rotate(id)] {
            #expect(refusal(order) == .disabled)
        }
        _ = try perform(.change(id, .enable))
        #expect(try perform(.open(sealed, under: id, context: [:])).data == Data("x".utf8))
    }

    @Test func `ciphertext opens after a rotation, but only with the right context and key`() throws {
        let order = KeyCommand.seal(Data("x".utf8), under: id, context: ["a": "1", "b": "2"])
        let sealed = try #require(try perform(order).data)
        #expect(try perform(.rotate(id)).keys[0].rotations.map(\.isOnDemand) == [true])
        let other = try perform(.create(description: "", tags: [:], policy: nil)).keys[0].id
        #expect(try perform(.open(sealed, under: nil, context: ["b": "2", "a": "1"])).data == Data("x".utf8))
        #expect(refusal(.open(sealed, under: nil, context: ["a": "1"])) == .wrongText)
        #expect(refusal(.open(sealed, under: other, context: ["a": "1", "b": "2"])) == .wrongKey)
        let alias = "alias/" + String(repeating: "a", count: id.count - 6)
        _ = try perform(.setAlias(alias, of: id, isNew: true))
        let aliased = sealed.replacing(Data(id.utf8), with: Data(alias.utf8))
        #expect(refusal(.open(aliased, under: nil, context: ["a": "1", "b": "2"])) == .wrongText)
        #expect(refusal(.open(sealed.dropLast(), under: nil, context: ["a": "1", "b": "2"])) == .wrongText)
        #expect(refusal(.open(Data("no ciphertext".utf8), under: nil, context: [:])) == .wrongText)
    }

    @Test func `a key's scheduled deletion can be cancelled until it is removed`() throws {
        _ = try perform(.change(id, .delete(afterDays: 7)))
        #expect(state == .pendingDeletion)
        for order in [sealing, .change(id, .enable), .change(id, .delete(afterDays: 7)), .use(id)] {
            #expect(refusal(order) == .wrongState)
        }
        #expect(expired(day: 6) == [] && expired(day: 7) == [id])
        _ = try perform(.change(id, .keep), day: 8)
        #expect(state == .disabled && refusal(.change(id, .keep)) == .wrongState)
        // A removal based on the earlier expiry now has no effect.
        remove(day: 9)
        _ = try perform(.change(id, .delete(afterDays: 7)), day: 9)
        remove(day: 15)
        #expect(state == .pendingDeletion)
        remove(day: 16)
        #expect(refusal(.describe(id)) == .notFound)
    }

    @Test func `a key is rotated when due, or once re-enabled if it was disabled`() throws {
        _ = try perform(.change(id, .rotate(everyDays: 365)))
        // Asking again does not put it off, nor does a rotation in between.
        _ = try perform(.change(id, .rotate(everyDays: 365)), day: 100)
        _ = try perform(.rotate(id), day: 200)
        #expect(rotated(day: 364) == [])
        #expect(rotated(day: 365) == [id])
        #expect(rotated(day: 365) == [])
        _ = try perform(.change(id, .disable))
        #expect(rotated(day: 800) == [])
        _ = try perform(.change(id, .enable))
        #expect(rotated(day: 800) == [id])
        _ = try perform(.change(id, .rotate(everyDays: nil)))
        #expect(rotated(day: 9999) == [])
        #expect(try perform(.describe(id)).keys[0].rotations.map(\.isOnDemand) == [true, false, false])
    }

    @Test func `an alias refers to one key and can be reassigned`() throws {
        let other = try perform(.create(description: "", tags: [:], policy: nil)).keys[0].id
        #expect(refusal(.setAlias("alias/a", of: id, isNew: false)) == .notFound)
        _ = try perform(.setAlias("alias/a", of: id, isNew: true))
        #expect(refusal(.setAlias("alias/a", of: other, isNew: true)) == .exists)
        #expect(try perform(.describe("alias/a")).keys[0].id == id)
        _ = try perform(.setAlias("alias/a", of: other, isNew: false))
        #expect(try perform(.describe("alias/a")).keys[0].id == other)
        _ = try perform(.removeAlias("alias/a"))
        #expect(refusal(.describe("alias/a")) == .notFound && refusal(.removeAlias("alias/a")) == .notFound)
    }

    @Test func `the region's own key is usable but cannot be managed`() throws {
        let own = try perform(.describe("alias/aws/rds")).keys[0]
        #expect(own.terms == nil && own.state == .enabled)
        _ = try perform(.use(own.id))
        for order in [
            .change(own.id, .disable), .change("alias/aws/rds", .delete(afterDays: 7)), .rotate(own.id),
            .setAlias("alias/a", of: own.id, isNew: true), .seal(Data("x".utf8), under: own.id, context: [:]),
        ] as [KeyCommand] {
            #expect(refusal(order) == .denied)
        }
    }

    @Test func `keys, tags and rotations are limited in number`() throws {
        for _ in 1..<100 { _ = try perform(.create(description: "", tags: [:], policy: nil)) }
        #expect(refusal(.create(description: "", tags: [:], policy: nil)) == .tooMany)
        _ = try perform(.change(id, .tag(Dictionary(uniqueKeysWithValues: (0..<50).map { ("\($0)", "") }))))
        #expect(refusal(.change(id, .tag(["more": ""]))) == .tooMany)
        for _ in 0..<25 { _ = try perform(.rotate(id)) }
        #expect(refusal(.rotate(id)) == .tooMany)
    }
}
