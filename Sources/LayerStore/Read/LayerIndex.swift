// SPDX-License-Identifier: Apache-2.0

internal import Synchronization

/// A layer's sparse index: a row for each chunk, in file order. It is what a node's memory grows with.
///
/// The nodes of a process mostly hold the same layers, and so do a volume and its clones. Equal indexes are kept once.
final class LayerIndex: Sendable {
    private struct Entry { weak var index: LayerIndex? }

    /// The indexes in use, by the hash of their rows.
    private static let interned = Mutex<[Int: Entry]>([:])

    let rows: [LayerFormat.Row]
    private let hash: Int

    /// O(rows).
    static func interning(_ rows: [LayerFormat.Row]) -> LayerIndex {
        let hash = rows.hashValue
        if let known = interned.withLock({ $0[hash] })?.index, known.rows == rows { return known }
        let made = LayerIndex(rows, hash: hash)
        interned.withLock { $0[hash] = Entry(index: made) }
        return made
    }

    private init(_ rows: [LayerFormat.Row], hash: Int) {
        // An array that has grown row by row has up to twice the room that it needs.
        self.rows = rows.withUnsafeBufferPointer { Array($0) }
        self.hash = hash
    }

    /// This may remove a newer index's entry, which only prevents that index from being shared.
    deinit { Self.interned.withLock { $0[hash] = nil } }
}
