// SPDX-License-Identifier: Apache-2.0

internal import Files
package import LayerCore
package import VolumeModel

/// What a layer store throws. Bytes that do not authenticate are never returned.
package enum LayerStoreError: Error, Hashable, Sendable, CustomStringConvertible {
    /// A layer, or one chunk of it, is not what was written: repair from peers.
    case damaged(layer: UInt32, chunk: UInt32?, what: String)
    /// The manifest is unreadable, and with it the layer numbers that were used: the node is to be replaced.
    case badManifest(String)
    /// The block can no longer be read at this LSN, or the namespace cannot: it was collected.
    case notRetained(LSN)
    /// The batch does not follow what is in the layers.
    case brokenChain(expected: LSN, found: LSN)
    /// A batch's records do not decode.
    case badRecord(RecordTrouble)
    /// A system call failed; nothing changed.
    case system(call: String, path: String, errno: Int32)
    /// The process lacks descriptors or memory to open a layer with: that says nothing of the layer, nor of its disk.
    case shortage(errno: Int32)
    /// What a peer sent is not a layer.
    case badImport(String)
    /// Layer numbers are used up: import the segment into a new directory.
    case numbersExhausted
    /// The store was closed: its directory may be another store's now.
    case closed

    /// The errno, if a call failed for lack of descriptors or memory.
    var shortageErrno: Int32? {
        if case .system(_, _, let errno) = self, Errno.isShortage(errno) { errno } else { nil }
    }

    /// Whether a peer's error, which arrives as text, is `damaged`.
    package static func isDamage(_ description: String) -> Bool { description.contains(damageMark) }

    /// Part of the wire format: see `isDamage`.
    private static let damageMark = " is damaged: "

    package var description: String {
        switch self {
        case .damaged(let layer, let chunk, let what):
            "layer \(layer)\(chunk.map { ", chunk \($0)" } ?? "")\(Self.damageMark)\(what)"
        case .badManifest(let what): "read manifest: \(what)"
        case .notRetained(let lsn): "LSN \(lsn) is no longer readable"
        case .brokenChain(let expected, let found): "batch follows \(found), the layers end at \(expected)"
        case .badRecord(let trouble): "batch ending at \(trouble.batchEnd): \(trouble.what)"
        case .system(let call, let path, let errno): "\(call) \(path): \(Errno.text(errno))"
        case .shortage(let errno): "no layer can be opened now: \(Errno.text(errno))"
        case .badImport(let what): "import layer: \(what)"
        case .numbersExhausted: "layer numbers are used up"
        case .closed: "the layers were closed"
        }
    }
}
