// SPDX-License-Identifier: Apache-2.0

/// A password or key. Printing, interpolating or dumping one shows `<redacted>`.
public struct Secret: Sendable, Hashable, CustomStringConvertible, CustomDebugStringConvertible, CustomReflectable {
    private let text: String

    public init(_ text: String) { self.text = text }

    /// The plaintext. Call this only to build a message for a peer or to compute a digest.
    public func reveal() -> String { text }

    public var bytes: [UInt8] { Array(text.utf8) }
    public var description: String { "<redacted>" }
    public var debugDescription: String { "<redacted>" }
    public var customMirror: Mirror { Mirror(self, children: []) }
}
