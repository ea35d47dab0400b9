// SPDX-License-Identifier: Apache-2.0

internal import Locks

/// Values by key, least recently used first out. Bounded by bytes. Thread-safe.
final class LRUCache<Key: Hashable & Sendable, Value: Sendable>: Sendable {
    /// What an entry takes besides its value's bytes, roughly.
    private static var overheadBytes: Int { 160 }

    /// A link of a circular list, by indices. Slot 0 has no entry, and lies between the oldest one and the newest.
    private struct Slot {
        var entry: (key: Key, value: Value, bytes: Int)?
        var newer = 0
        var older = 0
    }

    private struct State {
        var places: [Key: Int] = [:]
        var slots = [Slot()]
        var free: [Int] = []
        var bytes = 0
        var misses = 0

        mutating func unlink(_ place: Int) {
            let (newer, older) = (slots[place].newer, slots[place].older)
            slots[newer].older = older
            slots[older].newer = newer
        }

        mutating func linkAsNewest(_ place: Int) {
            let newest = slots[0].older
            slots[place].newer = 0
            slots[place].older = newest
            slots[newest].newer = place
            slots[0].older = place
        }

        mutating func remove(_ place: Int) {
            guard let entry = slots[place].entry.take() else { return }
            unlink(place)
            free.append(place)
            places[entry.key] = nil
            bytes -= entry.bytes
        }
    }

    private let bytesMax: Int
    private let state = UnfairMutex(State())

    init(bytesMax: Int) { self.bytesMax = bytesMax }

    /// Lookups that found nothing.
    var misses: Int { state.withLock { $0.misses } }

    subscript(key: Key) -> Value? {
        state.withLock { state in
            guard let place = state.places[key] else {
                state.misses += 1
                return nil
            }
            state.unlink(place)
            state.linkAsNewest(place)
            return state.slots[place].entry?.value
        }
    }

    /// Does nothing if the key has a value already, or the value is larger than the cache.
    func insert(_ value: Value, for key: Key, bytes: Int) {
        let bytes = bytes + Self.overheadBytes
        guard bytes <= bytesMax else { return }
        state.withLock { state in
            guard state.places[key] == nil else { return }
            while state.bytes + bytes > bytesMax { state.remove(state.slots[0].newer) }
            let place = state.free.popLast() ?? state.slots.count
            if place == state.slots.count { state.slots.append(Slot()) }
            state.slots[place].entry = (key, value, bytes)
            state.places[key] = place
            state.bytes += bytes
            state.linkAsNewest(place)
        }
    }

    /// O(entries).
    func removeAll(where isMeant: (Key) -> Bool) {
        state.withLock { state in
            for (key, place) in state.places where isMeant(key) { state.remove(place) }
        }
    }
}
