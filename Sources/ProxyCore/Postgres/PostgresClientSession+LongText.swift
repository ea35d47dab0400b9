// SPDX-License-Identifier: Apache-2.0

import NIOCore

/// A statement over `heldTextLimit` is forwarded in pieces and never classified. The audit afterwards finds what it
/// did, but needs the names of custom parameters, so each piece is searched for them.
extension PostgresClientSession {
    /// How much text after a `SET` or `set_config` is read.
    private static let lookahead = 512
    /// With more names than this, the session is pinned instead.
    private static let guessedNamesMax = 256

    /// Searches the piece of a long text that ends at `turn.index`. `bodyRemaining` must already exclude it.
    func skim(_ turn: Turn, from start: Int) {
        // The first byte only shows whether a word begins after it.
        var text = unskimmed.take() ?? [0]
        text += turn.input.getBytes(at: start, length: turn.index - start) ?? []
        let end = max(1, text.count - (bodyRemaining > 0 ? Self.lookahead : 2))
        text.withUnsafeBytes { bytes in
            for index in 1..<end where Self.beginsWithSet(bytes, at: index) && !pins.contains(.unknownSetting) {
                // The match may be in a constant or a comment.
                let found = classifier.setting(at: .init(rebasing: bytes[index...].prefix(Self.lookahead)))
                guessedNames.formUnion(found.customNames.filter { !$0.utf8.contains(0) })
                if found.pins.contains(.unknownSetting) || guessedNames.count > Self.guessedNamesMax {
                    pin(.unknownSetting, by: "a setting in a long statement")
                }
            }
        }
        if bodyRemaining > 0 { unskimmed = Array(text[(end - 1)...]) }
    }

    @inline(__always)
    private static func beginsWithSet(_ bytes: UnsafeRawBufferPointer, at index: Int) -> Bool {
        func lowercased(_ offset: Int) -> Unicode.Scalar { Unicode.Scalar(bytes[index + offset] | 0x20) }
        guard lowercased(0) == "s", lowercased(1) == "e", lowercased(2) == "t" else { return false }
        return !("a"..."z").contains(lowercased(-1)) && bytes[index - 1] != UInt8(ascii: "_")
    }
}
